// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/fresh_gossip.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/partner_exchange.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/health/partners_ahead.h"
#include "worker/exchange/messaging/units.h"

namespace gg {
namespace {

// Each bucket of a script costs it a few requests a step. With so many, the first one, which no
// computing hides, is a small part of the model.
constexpr int64_t kMaxBucketsOfBlock = 16;

// Cuts the arena of a replica that is a single block.
std::vector<Fragment> SplitBlock(size_t floats, int64_t bucket_bytes) {
  const auto bytes = static_cast<int64_t>(floats * sizeof(float));
  const int64_t wanted = std::min(kMaxBucketsOfBlock, bytes / std::max<int64_t>(1, bucket_bytes));
  const auto least = static_cast<int64_t>(floats / kMaxMessageValues + 1);
  return SplitIntoFragments(floats, std::max(wanted, least));
}

// Parcels 0 .. n - 1 hold the weights of the n buckets, and the next n their momentum.
class FreshGossip final : public ExchangeStrategy, public StepMixing {
 public:
  FreshGossip(ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule)
      : context_(std::move(context)), schedule_(std::move(schedule)) {}

  absl::Status Build() {
    if (is_one_block_) {
      buckets_ = SplitBlock(context_.arena->size(), context_.spec.bucket_bytes);
    } else {
      for (const ExchangeUnit& unit : layers_.units) buckets_.push_back({unit.offset, unit.count});
    }
    PartnerMessages messages = {.partners = static_cast<int>(plan_.partners),
                                .use = CodecUse::kAllAtOnce,
                                .by_difference = context_.make_codec != nullptr ||
                                                 context_.spec.encoding != "fp32" ||
                                                 context_.no_wait,
                                .open_rounds = 1};
    for (const Fragment& bucket : buckets_) messages.parcels.push_back({bucket, Content::kWeights});
    if (context_.make_codec != nullptr || !context_.arena->momentum().empty()) {
      for (const Fragment& bucket : buckets_) {
        messages.parcels.push_back({bucket, Content::kMomentum});
      }
    }
    transfers_.resize(messages.parcels.size());
    mixed_.resize(buckets_.size() * static_cast<size_t>(plan_.partners));
    GG_ASSIGN_OR_RETURN(link_, PartnerExchange::Create(context_, std::move(messages)));
    link_->rounds().OnStopWaiting([this] { average_.StopWaiting(); });
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(link_->BeginStep(step));
    step_ = step;
    ready_.assign(layers_.units.size(), 0);
    const uint64_t turn = link_->round() * static_cast<uint64_t>(plan_.partners);
    ShowRound(*context_.metrics, *schedule_, context_.spec.rotate, turn);
    // A job's first step has one partner, so that a slow link carries little before it is tuned.
    const int64_t count = context_.steps_before + step > 0 ? plan_.partners : 1;
    auto round = std::make_shared<Round>(Round{.number = link_->round(), .step = step});
    for (int64_t hop = 0; hop < count; ++hop) {
      round->partners.push_back(ahead_.Of(turn + static_cast<uint64_t>(hop)));
      link_->Meet(round->partners.back());
    }
    link_->stats().met = Meeting{round->number, round->partners.front()};
    round_ = std::move(round);
    for (int parcel = 0; parcel < parcels(); ++parcel) {
      if (!transfers_[parcel].is_open()) ExpectNext(parcel);
    }
    return absl::OkStatus();
  }

  absl::Status BlockNeeded(BlockIndex block) override {
    if (is_one_block_) return Finish(0, bucket_count());
    return WeightsNeeded(layers_.unit_of_block[block]);
  }

  absl::Status GradientReady(BlockIndex block) override {
    const int first = is_one_block_ ? 0 : layers_.unit_of_block[block];
    const int end = is_one_block_ ? bucket_count() : first + 1;
    // The owner of a single block may have updated it without asking for all.
    GG_RETURN_IF_ERROR(Finish(first, end));
    GG_RETURN_IF_ERROR(Finish(bucket_count() + first, bucket_count() + end));
    GG_RETURN_IF_ERROR(context_.update(block, step_));
    if (!is_one_block_ && ++ready_[first] < layers_.units[first].blocks) return absl::OkStatus();
    for (int bucket = first; bucket < end; ++bucket) GG_RETURN_IF_ERROR(Start(bucket));
    return is_one_block_ ? absl::OkStatus() : PassOnArrivals();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    for (int parcel = bucket_count(); parcel < parcels(); ++parcel) {
      GG_RETURN_IF_ERROR(Start(parcel));
    }
    if (plan_.overlap == OverlapMode::kNone) GG_RETURN_IF_ERROR(FinishAll());
    // The skipped rounds count, so that a worker that was away meets the others at later averages.
    if (const uint64_t paced = steps_done_ + link_->rounds().skipped_rounds();
        average_.Due(paced)) {
      link_->watch().ResetBudget();
      GG_RETURN_IF_ERROR(FinishAll());
      GG_RETURN_IF_ERROR(average_.RunPeriodic(paced, link_->watch(), link_->stats()));
    }
    link_->EndStep();
    return link_->TakeStats();
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(link_->aborted());
    link_->watch().ResetBudget();
    GG_RETURN_IF_ERROR(FinishAll());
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

  const std::vector<Fragment>& buckets() const override { return buckets_; }
  bool IsOpen() const override { return std::ranges::any_of(transfers_, &Transfer::is_open); }

  absl::Status WeightsNeeded(int bucket) override {
    GG_RETURN_IF_ERROR(PassOnArrivals());
    GG_RETURN_IF_ERROR(Finish(bucket, bucket + 1));
    return PassOnArrivals();
  }

  absl::Status PassOnMomentum() override { return PassOn(bucket_count(), parcels()); }
  absl::Status MomentumNeeded() override { return Finish(bucket_count(), parcels()); }

 private:
  struct Round {
    uint64_t number = 0;
    uint64_t step = 0;
    std::vector<Partners> partners = {};
  };

  // One parcel's way through the partners of a round.
  struct Transfer {
    std::shared_ptr<const Round> round;  // null: all are mixed
    int hop = 0;                         // the partner whose message it waits for

    bool is_open() const { return round != nullptr; }
    bool has_more_partners() const { return is_open() && hop + 1 < std::ssize(round->partners); }
  };

  int bucket_count() const { return static_cast<int>(buckets_.size()); }
  int parcels() const { return static_cast<int>(transfers_.size()); }
  int UnitOf(int parcel, int hop) const { return hop * parcels() + parcel; }

  void ExpectNext(int parcel) {
    for (int hop = 0; hop < std::ssize(round_->partners); ++hop) {
      link_->Expect(UnitOf(parcel, hop), round_->partners[hop]);
    }
  }

  absl::Status Start(int parcel) {
    transfers_[parcel] = {.round = round_};
    for (size_t hop = 1; hop < round_->partners.size(); ++hop) {
      link_->Promise(round_->partners[hop].send_to, round_->number);
    }
    return Send(parcel);
  }

  absl::Status Send(int parcel) {
    const auto& [round, hop] = transfers_[parcel];
    Partners partners = round->partners[hop];
    // Nobody waits for a message in a view that ends, or of a round that all have passed.
    if (link_->rounds().alone() || round->number + 1 < link_->round()) partners.send_to = -1;
    return link_->Share(UnitOf(parcel, hop), partners, round->number, round->step);
  }

  // Mixes the parcel with its present partner, and sends it to the next.
  absl::Status Advance(int parcel) {
    Transfer& transfer = transfers_[parcel];
    const int unit = UnitOf(parcel, transfer.hop);
    const int of_weights = transfer.hop * bucket_count() + parcel % bucket_count();
    if (parcel < bucket_count()) {
      GG_ASSIGN_OR_RETURN(mixed_[of_weights], link_->Close(unit));
    } else if (mixed_[of_weights]) {
      GG_RETURN_IF_ERROR(link_->Close(unit).status());
    } else {
      link_->Skip(unit);
    }
    if (transfer.has_more_partners()) {
      ++transfer.hop;
      GG_RETURN_IF_ERROR(Send(parcel));
      link_->Fulfil(transfer.round->partners[transfer.hop].send_to, transfer.round->number);
    } else if (std::exchange(transfer.round, nullptr) != round_) {
      ExpectNext(parcel);
    }
    return absl::OkStatus();
  }

  // Whether the weights that decide about this parcel's present partner have had their turn.
  bool MayAdvance(int parcel) const {
    if (parcel < bucket_count()) return true;
    const Transfer& weights = transfers_[parcel - bucket_count()];
    return weights.round != transfers_[parcel].round || weights.hop > transfers_[parcel].hop;
  }

  // Sends on what has come from all partners but the last, without waiting.
  absl::Status PassOnArrivals() {
    for (int parcel = 0; parcel < parcels(); ++parcel) {
      while (transfers_[parcel].has_more_partners() && MayAdvance(parcel) &&
             link_->HasEnded(UnitOf(parcel, transfers_[parcel].hop))) {
        GG_RETURN_IF_ERROR(Advance(parcel));
      }
    }
    return absl::OkStatus();
  }

  // Takes these parcels to their last partner, all through one partner before the next.
  absl::Status PassOn(int first, int end) {
    for (int64_t hop = 0; hop + 1 < plan_.partners; ++hop) {
      for (int parcel = first; parcel < std::min(end, parcels()); ++parcel) {
        const Transfer& transfer = transfers_[parcel];
        if (transfer.has_more_partners() && transfer.hop == hop) {
          GG_RETURN_IF_ERROR(Advance(parcel));
        }
      }
    }
    return absl::OkStatus();
  }

  absl::Status Finish(int first, int end) {
    GG_RETURN_IF_ERROR(PassOn(first, end));
    for (int parcel = first; parcel < std::min(end, parcels()); ++parcel) {
      if (transfers_[parcel].is_open()) GG_RETURN_IF_ERROR(Advance(parcel));
    }
    return absl::OkStatus();
  }

  // The order is that of a step, since a partner may be in one.
  absl::Status FinishAll() {
    for (int index = 0; index < bucket_count(); ++index) {
      GG_RETURN_IF_ERROR(WeightsNeeded(is_one_block_ ? index : bucket_count() - 1 - index));
    }
    return MomentumNeeded();
  }

  ExchangeContext context_;
  const std::unique_ptr<PartnerSchedule> schedule_;
  const ExchangePlan plan_ = context_.plan();
  const bool is_one_block_ = context_.arena->block_count() == 1;
  const UnitPlan layers_ = PlanUnits(*context_.arena, 1, context_.spec.bucket_bytes);
  PartnersAhead ahead_{*schedule_, context_.rank, *context_.group};
  ReplicaAverage average_{context_};
  std::vector<Fragment> buckets_;
  std::unique_ptr<PartnerExchange> link_;

  uint64_t step_ = 0;
  uint64_t steps_done_ = 0;
  std::shared_ptr<const Round> round_;  // of the present step
  std::vector<Transfer> transfers_;     // by parcel
  std::vector<uint8_t> mixed_;          // by hop and bucket: whether the last weights were
  std::vector<int> ready_;              // gradients of this step, for each of layers_.units
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeFreshGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
  auto gossip = std::make_unique<FreshGossip>(std::move(context), std::move(schedule));
  GG_RETURN_IF_ERROR(gossip->Build());
  return gossip;
}

}  // namespace gg
