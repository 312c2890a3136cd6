// SPDX-License-Identifier: Apache-2.0
#include "worker/hybrid/hybrid_exchange.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/finite.h"
#include "worker/exchange/messaging/units.h"
#include "worker/hybrid/group_link.h"
#include "worker/hybrid/slice_gather.h"
#include "worker/hybrid/split_linear.h"
#include "worker/transport/member_name.h"
#include "worker/transport/sub_group.h"

namespace gg {
namespace {

constexpr Tag kLeavingTag{Channel::kExchange, kLeavingNotice, 0};
// Times spec.deadline_seconds: a member may have to finish a kernel, and its link what was queued.
constexpr int kLeavingDeadlines = 3;

// Gradients of one bucket that the same workers hold.
struct GradientShare {
  std::vector<Range> ranges;
  std::vector<ConstFlat> gradients;  // by range
  Averager* averager = nullptr;      // null: no other worker holds them
  int lane = 0;
  bool open = false;  // the gradient is there and not applied

  void Add(Range range) {
    if (ranges.empty() || ranges.back().end != range.begin) return ranges.push_back(range);
    ranges.back().end = range.end;
  }
};

class Hybrid final : public NeedsAll {
 public:
  Hybrid(ExchangeContext context, HybridLayout layout, Network& network)
      : NeedsAll(std::move(context)),
        layout_(std::move(layout)),
        network_(network),
        plan_(PlanUnits(*context_.arena, 1, context_.spec.bucket_bytes)),
        timeout_(absl::Seconds(context_.spec.collective_seconds)),
        shares_(plan_.units.size()),
        ready_(plan_.units.size()) {}

  ~Hybrid() override {
    for (const LinearLayer& layer : layout_.split) network_.TrainWith(layer, nullptr);
    if (listener_ == nullptr) return;
    {
      MutexLock lock(&listener_->mu);
      listener_->exchange = nullptr;
    }
    ForOthers([this](Rank rank) { context_.group->CancelRecv(rank, kLeavingTag); });
  }

  absl::Status Build(PhaseTimer& phases) {
    size_t floats = GatherFloatsOf(layout_);
    for (const LinearLayer& layer : layout_.split) {
      floats = std::max(floats, SwapFloatsOf(layer, layout_.group_size));
    }
    GG_ASSIGN_OR_RETURN(link_,
                        GroupLink::Create(context_, layout_.group_size, floats, kFirstStepSwap));
    for (const LinearLayer& layer : layout_.split) {
      GG_ASSIGN_OR_RETURN(kernels_.emplace_back(),
                          MakeSplitLinear(layer, {.device = context_.device,
                                                  .arena = context_.arena,
                                                  .link = link_.get(),
                                                  .timeout = timeout_,
                                                  .stats = &stats_,
                                                  .phases = &phases}));
      network_.TrainWith(layer, kernels_.back().get());
    }
    DivideGradients();
    std::vector<AverageLane> lanes = LanesOf(kWhole);
    buffer_lane_ = static_cast<int>(lanes.size());
    // Also without buffers, so that no worker finishes unless all can.
    lanes.push_back({.floats = context_.arena->buffers().size() + 1, .exact = true});
    GG_ASSIGN_OR_RETURN(averager_, Averager::Create(context_, lanes));
    const std::vector<AverageLane> slice_lanes = LanesOf(kSlices);
    if (layout_.group_size < context_.size) GG_RETURN_IF_ERROR(JoinOtherGroups(slice_lanes));
    for (auto& shares : shares_) {
      shares[kWhole].averager = averager_.get();
      shares[kSlices].averager = slice_averager_.get();
    }
    // Nothing writes the gradients of other slices, and the norm that is reported includes them.
    return context_.device->Fill(*context_.stream, 0, context_.arena->gradients());
  }

  absl::Status BeginStep(uint64_t step) override {
    if (listener_ == nullptr) Listen();
    ready_.assign(ready_.size(), 0);
    return NeedsAll::BeginStep(step);
  }

  absl::Status BlockNeeded(BlockIndex block) override {
    GG_RETURN_IF_ERROR(link_->status());
    return Close(plan_.unit_of_block[block]);
  }

  absl::Status GradientReady(BlockIndex block) override {
    GG_RETURN_IF_ERROR(link_->status());
    const int unit = plan_.unit_of_block[block];
    if (++ready_[unit] < plan_.units[unit].blocks) return absl::OkStatus();
    open_step_ = step_;
    for (const Kind kind : {kWhole, kSlices}) {
      GradientShare& share = shares_[unit][kind];
      share.open = !share.ranges.empty();
      if (!share.open || share.averager == nullptr) continue;
      GG_RETURN_IF_ERROR(
          share.averager->Start(share.lane, NumberOf(step_, kind), share.gradients, stats_));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    context_.group->Expire(Channel::kCollective, NumberOf(step, kWhole) * kCollectivesPerStep);
    return std::exchange(stats_, ExchangeStats());
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(average_.aborted());
    for (int unit = 0; unit < static_cast<int>(shares_.size()); ++unit) {
      GG_RETURN_IF_ERROR(Close(unit));
    }
    if (!weights_whole_) {
      GG_RETURN_IF_ERROR(
          Annotate(GatherSlices(layout_, *link_, context_.arena->weights(), timeout_, stats_),
                   "gathering the slices of the weights"));
      weights_whole_ = true;
    }
    return NeedsAll::Settle();
  }

  absl::Status GatherState() override {
    if (state_whole_) return absl::OkStatus();
    return Annotate(GatherStateOver(*link_), "gathering the slices of the optimizer's state");
  }

  // Settle() has left the weights equal everywhere; only the buffers belong to the replicas.
  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    const Flat buffers = context_.arena->buffers();
    ExchangeStats not_of_a_step;
    const ConstFlat own = buffers;
    GG_RETURN_IF_ERROR(
        averager_->Start(buffer_lane_, NumberOf(steps_done_, kWhole), {&own, 1}, not_of_a_step));
    GG_ASSIGN_OR_RETURN(const Flat mean, averager_->Await(buffer_lane_, deadline, not_of_a_step));
    GG_RETURN_IF_ERROR(CheckMean(context_, mean, {&own, 1}, "buffers"));
    GG_RETURN_IF_ERROR(
        context_.device->Copy(*context_.stream, mean.first(buffers.size()), buffers));
    return 0;
  }

  WholeParts GatherOnLeaving(bool continues) override {
    // Before this worker's first step, no member has updated anything.
    if (listener_ != nullptr) {
      ForOthers([this](Rank rank) {
        context_.group->Send(rank, kLeavingTag, {}, [](const absl::Status&) {});
      });
      // The failure of a member shows in what is not whole.
      MeetAndGather(continues && !(weights_whole_ && state_whole_)).IgnoreError();
      // A member that has diverged may have sent its slices.
      weights_whole_ = weights_whole_ && AllFinite(context_.arena->weights());
    }
    return {.weights = weights_whole_, .optimizer_state = state_whole_};
  }

  void Abort(absl::Status why) override {
    link_->Abort(why);
    if (slice_averager_ != nullptr) slice_averager_->Abort(why);
    NeedsAll::Abort(std::move(why));
  }

 private:
  enum Kind : uint8_t { kWhole, kSlices };

  // Outlives the exchange, as the transport's callbacks may.
  struct Listener {
    Mutex mu;
    Hybrid* exchange ABSL_GUARDED_BY(mu) = nullptr;
  };

  // Both averagers may talk to the same peer, so they take turns with the numbers.
  static uint64_t NumberOf(uint64_t step, Kind kind) { return 2 * step + kind; }

  template <typename Visit>
  void ForOthers(Visit visit) const {
    for (int member = 0; member < link_->size(); ++member) {
      if (member != link_->place()) visit(link_->RankOf(member));
    }
  }

  void DivideGradients() {
    std::map<size_t, Range> slices;  // by the offset of the parameter
    for (const LinearLayer& layer : layout_.split) {
      for (const TensorInfo& parameter : layer.parameters) {
        slices[parameter.offset] = SliceOf(layer, parameter, link_->size(), link_->place());
      }
    }
    for (BlockIndex b = 0; b < context_.arena->block_count(); ++b) {
      auto& shares = shares_[plan_.unit_of_block[b]];
      for (const TensorInfo& tensor : context_.arena->block(b).tensors) {
        if (const auto slice = slices.find(tensor.offset); slice != slices.end()) {
          shares[kSlices].Add(slice->second);
        } else {
          shares[kWhole].Add({tensor.offset, tensor.offset + tensor.count});
        }
      }
    }
  }

  // Gives each share of that kind its lane and its gradients.
  std::vector<AverageLane> LanesOf(Kind kind) {
    std::vector<AverageLane> lanes;
    for (auto& shares : shares_) {
      GradientShare& share = shares[kind];
      if (share.ranges.empty()) continue;
      share.lane = static_cast<int>(lanes.size());
      AverageLane& lane = lanes.emplace_back();
      for (const Range& range : share.ranges) {
        share.gradients.emplace_back(Gradients(range));
        lane.floats += range.size();
      }
      lane.kinds = KindsOf(*context_.arena, {share.gradients.begin(), share.gradients.end()});
    }
    return lanes;
  }

  absl::Status JoinOtherGroups(const std::vector<AverageLane>& lanes) {
    std::vector<Rank> holders;
    for (Rank rank = link_->place(); rank < context_.size; rank += link_->size()) {
      holders.push_back(rank);
    }
    GG_ASSIGN_OR_RETURN(holders_, SubGroup::Create(*context_.group, std::move(holders), {}));
    between_.spec = context_.spec;
    between_.seed = context_.seed;
    between_.device = context_.device;
    between_.stream = context_.stream;
    between_.group = holders_.get();
    between_.size = holders_->view().size();
    between_.rank = holders_->self();
    between_.clock = context_.clock;
    between_.metrics = context_.metrics;
    between_.transport = context_.transport;
    GG_ASSIGN_OR_RETURN(slice_averager_, Averager::Create(between_, lanes));
    return absl::OkStatus();
  }

  Flat Gradients(Range range) const {
    return context_.arena->gradients().subspan(range.begin, range.size());
  }

  // Waits for the bucket's mean gradients and updates with them.
  absl::Status Close(int unit) {
    for (const Kind kind : {kWhole, kSlices}) {
      GradientShare& share = shares_[unit][kind];
      if (!std::exchange(share.open, false)) continue;
      if (const absl::Status mean = AwaitMean(share); !mean.ok()) {
        return Annotate(mean, absl::StrCat("hybrid of step ", open_step_));
      }
      weights_whole_ = state_whole_ = false;
      for (const Range& range : share.ranges) {
        GG_RETURN_IF_ERROR(context_.update_range(range.begin, range.size(), open_step_));
      }
    }
    return absl::OkStatus();
  }

  // Leaves it in the place of the own gradient.
  absl::Status AwaitMean(const GradientShare& share) {
    if (share.averager == nullptr) {
      for (const ConstFlat own : share.gradients) {
        GG_RETURN_IF_ERROR(CheckMean(context_, own, {&own, 1}, "gradients"));
      }
      return absl::OkStatus();
    }
    GG_ASSIGN_OR_RETURN(Flat mean, share.averager->Await(share.lane, Deadline(), stats_));
    GG_RETURN_IF_ERROR(CheckMean(context_, mean, share.gradients, "gradients"));
    for (const Range& range : share.ranges) {
      GG_RETURN_IF_ERROR(
          context_.device->Copy(*context_.stream, mean.first(range.size()), Gradients(range)));
      mean.remove_prefix(range.size());
    }
    return absl::OkStatus();
  }

  absl::Status GatherStateOver(GroupLink& link) {
    ExchangeStats not_of_a_step;
    for (int i = 0; i < context_.arena->state_count(); ++i) {
      GG_RETURN_IF_ERROR(
          GatherSlices(layout_, link, context_.arena->state(i), timeout_, not_of_a_step));
    }
    state_whole_ = true;
    return absl::OkStatus();
  }

  // A member that leaves needs the others at once, and the coordinator may not have told them yet.
  void Listen() {
    listener_ = std::make_shared<Listener>();
    {
      MutexLock lock(&listener_->mu);
      listener_->exchange = this;
    }
    ForOthers([this](Rank rank) {
      const auto why = absl::AbortedError(absl::StrCat(MemberName(context_.group->view(), rank),
                                                       " of this worker's group leaves the view"));
      context_.group->Recv(rank, kLeavingTag, {},
                           [listener = listener_, why](const absl::Status& ended) {
                             MutexLock lock(&listener->mu);
                             if (ended.ok() && listener->exchange != nullptr) {
                               listener->exchange->Abort(why);
                             }
                           });
    });
  }

  // Over a link of its own, since that of the steps may have failed.
  absl::Status MeetAndGather(bool needs_slices) {
    GG_ASSIGN_OR_RETURN(const std::shared_ptr<GroupLink> link,
                        GroupLink::Create(context_, layout_.group_size, GatherFloatsOf(layout_),
                                          kFirstLeavingSwap));
    ExchangeStats not_of_a_step;
    const auto meet = [&] {
      link->outgoing()[0] = needs_slices ? 1 : 0;
      return link->Swap(
          [](int) {
            return Range{0, 1};
          },
          [](int member) {
            const auto at = static_cast<size_t>(member);
            return Range{at, at + 1};
          },
          kLeavingDeadlines * absl::Seconds(context_.spec.deadline_seconds), not_of_a_step);
    };
    GG_RETURN_IF_ERROR(meet());
    const Flat needs = link->incoming().first(static_cast<size_t>(link->size()));
    if (std::ranges::count(needs, 1.0f) == 0) return absl::OkStatus();
    GG_RETURN_IF_ERROR(
        GatherSlices(layout_, *link, context_.arena->weights(), timeout_, not_of_a_step));
    weights_whole_ = true;
    GG_RETURN_IF_ERROR(GatherStateOver(*link));
    // A worker that stops must keep its links until the others have read what it sent.
    return meet();
  }

  const HybridLayout layout_;
  Network& network_;
  const UnitPlan plan_;
  const absl::Duration timeout_;
  std::shared_ptr<GroupLink> link_;
  std::vector<std::unique_ptr<Kernel>> kernels_;
  std::shared_ptr<SubGroup> holders_;  // of the same slices; null with one group
  ExchangeContext between_;            // among those
  std::unique_ptr<Averager> slice_averager_;
  std::vector<std::array<GradientShare, 2>> shares_;  // by bucket and Kind
  std::vector<int> ready_;                            // gradients of each bucket that are there
  int buffer_lane_ = 0;
  uint64_t open_step_ = 0;  // of the gradients that are not applied
  bool weights_whole_ = true, state_whole_ = true;
  std::shared_ptr<Listener> listener_;  // from the first step on
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeHybridExchange(ExchangeContext context,
                                                                     HybridLayout layout,
                                                                     Network& network,
                                                                     PhaseTimer& phases) {
  auto exchange = std::make_unique<Hybrid>(std::move(context), std::move(layout), network);
  GG_RETURN_IF_ERROR(exchange->Build(phases));
  return exchange;
}

}  // namespace gg
