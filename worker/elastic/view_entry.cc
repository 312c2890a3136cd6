// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/view_entry.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/status.h"

namespace gg {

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

ViewEntry::ViewEntry(ExchangeContext context, const Standing& standing)
    : context_(std::move(context)),
      average_first_(standing.broken_off || standing.PartedAt().has_value() ||
                     ViewNeedsOf(context_.spec).equal_replicas),
      average_(context_),
      offer_(*context_.group),
      fetch_(*context_.device, *context_.stream, *context_.arena, *context_.group,
             *context_.clock) {
  context_.weight = WeightInView(standing, context_.rank);
  if (standing.PartedAt().has_value()) {
    const bool counts = standing.has_model[static_cast<size_t>(context_.rank)];
    // Somebody has to count. Instead of by batches, not beside them.
    share_ = counts ? (standing.SamplesSinceParting(context_.rank) + 1) / context_.weight : 0;
  }
  for (Rank r = 0; r < context_.size; ++r) {
    (standing.has_model[static_cast<size_t>(r)] ? members_ : newcomers_).push_back(r);
  }
}

absl::Status ViewEntry::Run() {
  if (std::find(newcomers_.begin(), newcomers_.end(), context_.rank) != newcomers_.end()) {
    // What is there may not be finite, and 0 times that would spoil the average.
    for (const Flat part : ReplicaParts(*context_.arena)) {
      GG_RETURN_IF_ERROR(context_.device->Fill(*context_.stream, 0, part));
    }
  }
  const absl::Duration patience = absl::Seconds(context_.spec.collective_seconds);
  if (average_first_) {
    GG_ASSIGN_OR_RETURN(
        const double distance,
        average_.Run(0, context_.clock->Now() + patience, share_, ReplicaAverage::When::kOpening));
    if (share_.value_or(0) > 0) merged_distance_ = distance;
    return absl::OkStatus();
  }
  std::vector<Rank> from_us;
  for (size_t i = 0; i < newcomers_.size(); ++i) {
    const Rank source = members_[i % members_.size()];
    if (newcomers_[i] == context_.rank) return fetch_.Run(source, patience);
    if (source == context_.rank) from_us.push_back(newcomers_[i]);
  }
  return offer_.Begin(*context_.device, *context_.stream, *context_.arena, from_us);
}

void ViewEntry::Abort(const absl::Status& why) {
  average_.Abort(why);
  fetch_.Abort(why);
}

}  // namespace gg
