// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/view_entry.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/status.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/average/outer_optimizer.h"
#include "worker/exchange/average/piecewise_mean.h"
#include "worker/exchange/finite.h"

namespace gg {
namespace {

// Part of the protocol. Up to this size of a view, members serve all joining workers themselves.
constexpr int kMaxDirectView = 64;
// Above it, nobody serves more than this many.
constexpr size_t kHandoverFanOut = 4;
// With extra state, in any view: all members are of one release, and the models are large.
constexpr size_t kExtraStateFanOut = 2;

}  // namespace

double WeightInView(const Standing& standing, Rank rank) {
  int64_t sum = 0;
  for (size_t r = 0; r < standing.batches.size(); ++r) {
    if (standing.has_model[r]) sum += standing.batches[r];
  }
  const auto own = static_cast<size_t>(rank);
  if (!standing.has_model[own]) return 0;
  const auto size = static_cast<double>(standing.batches.size());
  return size * static_cast<double>(standing.batches[own]) / static_cast<double>(sum);
}

ViewEntry::ViewEntry(ExchangeContext context, const Standing& standing, ExtraState extra)
    : context_(std::move(context)),
      extra_(std::move(extra)),
      average_first_((standing.broken_off || standing.PartedAt().has_value() ||
                      context_.plan().waits_for_all || context_.plan().algorithm->has_centre) &&
                     // One replica is its own average, and can go with its extra state bit for bit.
                     !(extra_.set && std::ranges::count(standing.has_model, true) == 1)),
      joining_(!standing.has_model[static_cast<size_t>(context_.rank)]),
      average_(context_),
      offer_(*context_.group),
      fetch_(*context_.device, *context_.stream, *context_.group, *context_.clock,
             extra_.spill_directories) {
  context_.weight = WeightInView(standing, context_.rank);
  if (standing.PartedAt().has_value()) {
    // Somebody has to count. Instead of by batches, not beside them.
    share_ = joining_ ? 0 : (standing.SamplesSinceParting(context_.rank) + 1) / context_.weight;
  }
  std::vector<Rank> members, joining;
  const bool one_source =
      extra_.replicated && (standing.broken_off || standing.PartedAt().has_value());
  for (Rank r = 0; r < context_.size; ++r) {
    const bool serves =
        standing.has_model[static_cast<size_t>(r)] && (!one_source || members.empty());
    (serves ? members : joining).push_back(r);
  }
  // The members serve the first `direct`; each joining worker serves the next few that are left.
  const bool relays = extra_.set || context_.size > kMaxDirectView;
  const size_t fan_out = extra_.set ? kExtraStateFanOut : kHandoverFanOut;
  const size_t direct = relays ? members.size() * fan_out : joining.size();
  const auto relay_of = [&](size_t i) { return (i - direct) / fan_out; };
  for (size_t i = 0; i < joining.size() && !members.empty(); ++i) {
    const Rank source = i < direct ? members[i % members.size()] : joining[relay_of(i)];
    if (source == context_.rank) served_.push_back(joining[i]);
    if (joining[i] != context_.rank) continue;
    source_ = source;
    for (size_t at = i; at >= direct; at = relay_of(at)) ++hops_;
  }
}

absl::Status ViewEntry::Run() {
  // So that members and newcomers have the same parts.
  GG_RETURN_IF_ERROR(OuterOptimizer(context_).Begin());
  std::vector<Flat> parts = ReplicaParts(*context_.arena);
  if (joining_ && average_first_ && !AveragesInPieces(*context_.device, *context_.arena)) {
    // What is there may not be finite, and 0 times that would spoil the average.
    // Finite weights stay: a run may still have to begin with them (WorkloadFacts::starts_unequal).
    for (const Flat part : parts) {
      if (part.empty()) continue;
      GG_RETURN_IF_ERROR(MakeCurrent(*context_.device, part));
      GG_ASSIGN_OR_RETURN(const bool finite, AllFinite(*context_.device, *context_.stream, part));
      if (!finite) GG_RETURN_IF_ERROR(context_.device->Fill(*context_.stream, 0, part));
    }
  }
  using Weights = ExtraState::Weights;
  std::shared_ptr<SpillFile> extra;
  if (extra_.get && source_ < 0 && !served_.empty()) {
    GG_ASSIGN_OR_RETURN(extra, extra_.get(!average_first_ && extra_.weights == Weights::kInState));
  }
  const absl::Duration timeout = absl::Seconds(context_.spec.collective_seconds);
  if (average_first_) {
    GG_ASSIGN_OR_RETURN(const double distance,
                        average_.Run(0, context_.clock->Now() + timeout + extra_.get_timeout,
                                     share_, ReplicaAverage::When::kOpening));
    if (share_.value_or(0) > 0) merged_distance_ = distance;
    if (!extra_.set) return absl::OkStatus();
  }
  if (average_first_ || extra_.weights == Weights::kHasThem) {
    parts.clear();  // only the extra state is left to hand over
  } else if (extra_.weights == Weights::kInState) {
    parts = {context_.arena->slow_weights(), context_.arena->outer_momentum()};
  }
  if (source_ < 0)
    return offer_.Begin(*context_.device, *context_.stream, parts, served_, std::move(extra));
  if (hops_ > 1) fetch_.AwaitRelay();
  GG_RETURN_IF_ERROR(fetch_.Run(source_, hops_ * timeout + extra_.get_timeout, parts,
                                extra_.set ? &extra : nullptr));
  GG_RETURN_IF_ERROR(offer_.Begin(*context_.device, *context_.stream, parts, served_, extra));
  return extra_.set ? extra_.set(*extra) : absl::OkStatus();
}

void ViewEntry::Abort(const absl::Status& why) {
  average_.Abort(why);
  fetch_.Abort(why);
}

}  // namespace gg
