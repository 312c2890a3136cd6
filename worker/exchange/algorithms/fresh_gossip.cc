// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/fresh_gossip.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/partner_exchange.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/fresh/codec.h"
#include "worker/exchange/health/partners_ahead.h"
#include "worker/exchange/messaging/units.h"

namespace gg {
namespace {

using FreshKind = fresh::Kind;

std::shared_ptr<fresh::Replica> ReplicaOf(const ExchangeContext& context) {
  if (context.fresh_replica != nullptr) return context.fresh_replica;
  ParamArena& arena = *context.arena;
  const Flat second = arena.state_count() > 1 ? arena.state(1) : Flat();
  return fresh::MakeHostReplica(*context.device, *context.stream,
                                {arena.weights(), arena.momentum(), second});
}

class FreshGossip final : public ExchangeStrategy, public StepMixing {
 public:
  FreshGossip(ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule)
      : context_(std::move(context)), schedule_(std::move(schedule)) {}

  absl::Status Build() {
    std::vector<Fragment> ranges;
    if (is_one_block_) {
      ranges = fresh::SplitBlock(*context_.arena, context_.spec.bucket_bytes);
    } else {
      for (const ExchangeUnit& unit : layers_.units) ranges.push_back({unit.offset, unit.count});
    }
    std::shared_ptr<fresh::Replica> replica = ReplicaOf(context_);
    const fresh::Format format = fresh::FormatOf(
        context_.spec.encoding, replica->has_first_moments(), replica->has_second_moments());
    if (format.has_moments()) early_kinds_.push_back(FreshKind::kMoments);

    const auto hops = static_cast<int>(plan_.partners);
    PartnerMessages messages = {.kinds = fresh::kKinds * hops, .is_within_step = true};
    std::vector<fresh::Layout> layouts;
    for (const Fragment& range : ranges) {
      const size_t note_bytes = layouts.empty() ? context_.note_bytes : 0;
      layouts.push_back(fresh::LayOut(*context_.arena, range, format, note_bytes));
      messages.parcels.push_back({range});
    }
    buckets_.resize(ranges.size());
    GG_ASSIGN_OR_RETURN(codec_, fresh::Codec::Create(std::move(replica), std::move(layouts), hops));
    GG_ASSIGN_OR_RETURN(link_, PartnerExchange::Create(context_, std::move(messages), codec_));
    link_->rounds().OnStopWaiting([this] { average_.StopWaiting(); });
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(link_->BeginStep(step));
    step_ = step;
    MeetPartners();
    codec_->BeginStep();
    std::ranges::fill(buckets_, Bucket());
    for (int bucket = 0; bucket < bucket_count(); ++bucket) {
      for (const FreshKind kind : early_kinds_) Expect(kind, bucket);
      Expect(FreshKind::kUpdate, bucket);
    }
    for (int bucket = 0; bucket < bucket_count(); ++bucket) {
      for (const FreshKind kind : early_kinds_) GG_RETURN_IF_ERROR(SendNext(kind, bucket));
    }
    return absl::OkStatus();
  }

  absl::Status BlockNeeded(BlockIndex /*block*/) override { return PassOnArrivals(); }

  absl::Status GradientReady(BlockIndex block) override {
    if (is_one_block_) {
      GG_RETURN_IF_ERROR(BeforeUpdate());
      return context_.update(block, step_);
    }
    const int bucket = layers_.unit_of_block[block];
    GG_RETURN_IF_ERROR(Prepare(bucket, bucket + 1));
    GG_RETURN_IF_ERROR(context_.update(block, step_));
    if (++buckets_[bucket].updated_blocks < layers_.units[bucket].blocks) return absl::OkStatus();
    GG_RETURN_IF_ERROR(SendNext(FreshKind::kUpdate, bucket));
    return PassOnArrivals();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    GG_RETURN_IF_ERROR(AfterUpdate(/*mixes=*/true));
    // The skipped rounds count, so that a worker that was away meets the others at later averages.
    if (const uint64_t paced = steps_done_ + link_->rounds().skipped_rounds();
        average_.Due(paced)) {
      link_->watch().ResetBudget();
      GG_RETURN_IF_ERROR(average_.RunPeriodic(paced, link_->watch(), link_->stats()));
    }
    link_->EndStep();
    return link_->TakeStats();
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(link_->aborted());
    link_->Settle();
    return link_->TakeStats();
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    // Scripts that were stopped by one of them have done different numbers of steps.
    return average_.Run(link_->rounds().alone() ? 0 : steps_done_, deadline, std::nullopt,
                        ReplicaAverage::When::kClosing);
  }

  StragglerControl& stragglers() override { return link_->rounds(); }
  StepMixing* step_mixing() override { return is_one_block_ ? this : nullptr; }

  void Abort(absl::Status why) override {
    average_.Abort(why);
    link_->Abort(std::move(why));
  }

  void SetNotes(absl::string_view notes) override { codec_->SetNotes(notes); }
  absl::string_view notes() override { return codec_->notes(); }

  bool HasMoreToPassOn() const override {
    return std::ranges::any_of(buckets_, [&](const Bucket& bucket) {
      return std::ranges::any_of(early_kinds_,
                                 [&](FreshKind kind) { return bucket.of(kind).sent < hops(); });
    });
  }

  absl::Status PassOnArrivals() override {
    for (int bucket = 0; bucket < bucket_count(); ++bucket) {
      for (const FreshKind kind : {FreshKind::kWeights, FreshKind::kMoments, FreshKind::kUpdate}) {
        const Progress& progress = buckets_[bucket].of(kind);
        while (progress.is_open() && progress.sent < hops() &&
               link_->HasEnded(codec_->ParcelOf(kind, progress.received, bucket))) {
          GG_RETURN_IF_ERROR(Advance(kind, bucket));
        }
      }
    }
    return absl::OkStatus();
  }

  absl::Status BeforeUpdate() override { return Prepare(0, bucket_count()); }

  absl::Status AfterUpdate(bool mixes) override {
    GG_RETURN_IF_ERROR(BeforeUpdate());
    if (!mixes) codec_->KeepWeights();
    for (int bucket = 0; bucket < bucket_count(); ++bucket) {
      if (buckets_[bucket].of(FreshKind::kUpdate).sent == 0) {
        GG_RETURN_IF_ERROR(SendNext(FreshKind::kUpdate, bucket));
      }
    }
    return Finish({FreshKind::kUpdate}, 0, bucket_count());
  }

  void WhileAway(absl::FunctionRef<void()> action) override {
    const bool owes_update = buckets_.back().of(FreshKind::kUpdate).sent == 0;
    if (owes_update) link_->rounds().MarkIdle();
    action();
    if (owes_update) link_->rounds().Resume();
  }

 private:
  // How many partners of the step one kind of message has been exchanged with.
  struct Progress {
    int sent = 0;
    int received = 0;  // or given up

    bool is_open() const { return received < sent; }
  };

  struct Bucket {
    std::array<Progress, fresh::kKinds> kinds = {};
    bool has_mixed_moments = false;
    int updated_blocks = 0;

    Progress& of(FreshKind kind) { return kinds[static_cast<size_t>(kind)]; }
    const Progress& of(FreshKind kind) const { return kinds[static_cast<size_t>(kind)]; }
  };

  int bucket_count() const { return static_cast<int>(buckets_.size()); }
  int hops() const { return static_cast<int>(partners_.size()); }

  Partners PartnersOf(FreshKind kind, int hop) const {
    return kind == FreshKind::kMoments ? moment_partners_[hop] : partners_[hop];
  }

  void MeetPartners() {
    const auto count = static_cast<uint64_t>(plan_.partners);
    const uint64_t round = link_->round();
    ShowRound(*context_.metrics, *schedule_, context_.spec.rotate, round * count);
    partners_.clear();
    moment_partners_.clear();
    // A job's first step has one partner, so that a slow link carries little before it is tuned.
    for (uint64_t hop = 0; hop < (context_.steps_before + step_ > 0 ? count : 1); ++hop) {
      partners_.push_back(ahead_.Of(round * count + hop));
      link_->Meet(partners_.back());
      if (early_kinds_.back() != FreshKind::kMoments) continue;
      const uint64_t before = round > 0 ? round - 1 : 0;
      moment_partners_.push_back(schedule_->At(context_.rank, before * count + hop));
      link_->Meet(moment_partners_.back());
    }
    link_->stats().met = Meeting{round, partners_.front()};
  }

  void Expect(FreshKind kind, int bucket) {
    for (int hop = 0; hop < hops(); ++hop) {
      link_->Expect(codec_->ParcelOf(kind, hop, bucket), PartnersOf(kind, hop));
    }
  }

  absl::Status SendNext(FreshKind kind, int bucket) {
    const int hop = buckets_[bucket].of(kind).sent++;
    Partners partners = PartnersOf(kind, hop);
    // Nobody waits for a message in a view that ends.
    if (link_->rounds().alone()) partners.send_to = -1;
    return link_->Share(codec_->ParcelOf(kind, hop, bucket), partners);
  }

  // A worker that waits for a silent partner holds back its later messages. It gives up sooner than
  // those who wait for these, so that they do not blame it. The step's last wait has the whole
  // deadline.
  double WaitShare(FreshKind kind, int hop) const {
    constexpr double kFirstShare = 0.7;
    const int stage = kind == FreshKind::kUpdate ? hops() + hop : hop;
    return kFirstShare + (1 - kFirstShare) * stage / (2 * hops() - 1);
  }

  // Waits for the present partner's message, and sends ours to the next partner.
  absl::Status Advance(FreshKind kind, int bucket) {
    const int hop = buckets_[bucket].of(kind).received++;
    const int parcel = codec_->ParcelOf(kind, hop, bucket);
    if (kind != FreshKind::kUpdate ||
        codec_->HasArrived(codec_->ParcelOf(FreshKind::kWeights, hop, bucket))) {
      link_->watch().SetWaitShare(WaitShare(kind, hop));
      GG_RETURN_IF_ERROR(link_->Close(parcel).status());
      link_->watch().SetWaitShare(1);
    } else {
      link_->Skip(parcel);
    }
    return hop + 1 < hops() ? SendNext(kind, bucket) : absl::OkStatus();
  }

  // Takes these messages of the buckets through one partner before the next. Those of other buckets
  // are passed on too, since other members wait for them.
  absl::Status Finish(const std::vector<FreshKind>& kinds, int first, int end) {
    for (int hop = 0; hop < hops(); ++hop) {
      const bool is_last = hop + 1 == hops();
      for (int bucket = is_last ? first : 0; bucket < (is_last ? end : bucket_count()); ++bucket) {
        for (const FreshKind kind : kinds) {
          if (buckets_[bucket].of(kind).received == hop) GG_RETURN_IF_ERROR(Advance(kind, bucket));
        }
      }
    }
    return absl::OkStatus();
  }

  // Makes the buckets ready for their update. Idempotent.
  absl::Status Prepare(int first, int end) {
    GG_RETURN_IF_ERROR(Finish(early_kinds_, first, end));
    for (int bucket = first; bucket < end; ++bucket) {
      if (std::exchange(buckets_[bucket].has_mixed_moments, true)) continue;
      const absl::Time begin = context_.clock->Now();
      GG_RETURN_IF_ERROR(codec_->MixMoments(bucket));
      link_->stats().mixed += context_.clock->Now() - begin;
    }
    return absl::OkStatus();
  }

  ExchangeContext context_;
  const std::unique_ptr<PartnerSchedule> schedule_;
  const ExchangePlan plan_ = context_.plan();
  const bool is_one_block_ = context_.arena->block_count() == 1;
  const UnitPlan layers_ = PlanUnits(*context_.arena, 1, context_.spec.bucket_bytes);
  PartnersAhead ahead_{*schedule_, context_.rank, *context_.group};
  ReplicaAverage average_{context_};
  std::vector<FreshKind> early_kinds_ = {FreshKind::kWeights};  // those that leave at BeginStep
  std::shared_ptr<fresh::Codec> codec_;
  std::unique_ptr<PartnerExchange> link_;

  uint64_t step_ = 0;
  uint64_t steps_done_ = 0;
  // These three are of the present step.
  std::vector<Partners> partners_;
  std::vector<Partners> moment_partners_;
  std::vector<Bucket> buckets_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeFreshGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
  auto gossip = std::make_unique<FreshGossip>(std::move(context), std::move(schedule));
  GG_RETURN_IF_ERROR(gossip->Build());
  return gossip;
}

}  // namespace gg
