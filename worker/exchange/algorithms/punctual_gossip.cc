// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/punctual_gossip.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/fresh_gossip.h"
#include "worker/exchange/algorithms/no_wait_gossip.h"
#include "worker/exchange/schedule_of.h"

namespace gg {
namespace {

// A schedule among some members, in the ranks of the whole view. The others have no partners.
class ScheduleAmong final : public PartnerSchedule {
 public:
  // `members` ascend, and are as many as `inner` has.
  ScheduleAmong(std::unique_ptr<PartnerSchedule> inner, std::vector<Rank> members, int size)
      : inner_(std::move(inner)), members_(std::move(members)), size_(size) {}

  absl::string_view name() const override { return inner_->name(); }
  int size() const override { return size_; }
  int round_length() const override { return inner_->round_length(); }
  uint64_t RotationIndex(uint64_t step) const override { return inner_->RotationIndex(step); }

  std::vector<Rank> Rotation(uint64_t step) const override {
    std::vector<Rank> ranks = inner_->Rotation(step);
    for (Rank& rank : ranks) rank = InView(rank);
    return ranks;
  }

  Partners At(Rank self, uint64_t step) const override {
    const auto place = std::ranges::lower_bound(members_, self);
    if (place == members_.end() || *place != self) return {};
    const Partners partners = inner_->At(static_cast<Rank>(place - members_.begin()), step);
    return {.send_to = InView(partners.send_to), .recv_from = InView(partners.recv_from)};
  }

  std::vector<Partners> Table(uint64_t step) const override {
    std::vector<Partners> table(size_);
    for (const Rank rank : members_) table[rank] = At(rank, step);
    return table;
  }

 private:
  Rank InView(Rank rank) const { return rank < 0 ? rank : members_[rank]; }

  const std::unique_ptr<PartnerSchedule> inner_;
  const std::vector<Rank> members_;
  const int size_;
};

absl::StatusOr<std::unique_ptr<PartnerSchedule>> ScheduleOfPunctual(
    const ExchangeContext& context) {
  View view = {context.group->view().number, {}};
  std::vector<Rank> members;
  for (Rank rank = 0; rank < context.size; ++rank) {
    if (context.shares[rank] < ExchangeTuning::kFullShare) continue;
    members.push_back(rank);
    view.members.push_back(context.group->view().members[rank]);
  }
  const ExchangeSpec spec = ExchangeOf(context.spec, context.seed, view.size(), &view).spec;
  GG_ASSIGN_OR_RETURN(auto inner, ScheduleOf(spec, context.seed, view.size(), &view));
  return std::make_unique<ScheduleAmong>(std::move(inner), std::move(members), context.size);
}

// The exchange of a punctual member. The fresh part drives the optimizer. The other part answers
// the stragglers, and ends the training, since it knows how to wait for them.
class PunctualGossip final : public ExchangeStrategy, public StepMixing {
 public:
  absl::Status Build(ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
    on_incident_ = std::move(context.on_incident);
    const auto report = [this](const PartnerIncident& incident) {
      if (on_incident_) on_incident_(incident);
    };
    ExchangeContext answering = context.WithoutCallbacks();
    answering.on_incident = report;
    context.on_incident = report;
    GG_ASSIGN_OR_RETURN(auto among_punctual, ScheduleOfPunctual(context));
    GG_ASSIGN_OR_RETURN(fresh_, MakeFreshGossip(std::move(context), std::move(among_punctual)));
    GG_ASSIGN_OR_RETURN(
        answers_, MakeNoWaitGossip(std::move(answering), std::move(schedule), Requests::kNone));
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(answers_->BeginStep(step));
    return fresh_->BeginStep(step);
  }

  absl::Status BlockNeeded(BlockIndex block) override { return fresh_->BlockNeeded(block); }
  absl::Status GradientReady(BlockIndex block) override { return fresh_->GradientReady(block); }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    GG_ASSIGN_OR_RETURN(ExchangeStats stats, answers_->EndStep(step));
    GG_ASSIGN_OR_RETURN(const ExchangeStats fresh, fresh_->EndStep(step));
    return stats += fresh;
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_ASSIGN_OR_RETURN(ExchangeStats stats, answers_->Settle());
    GG_ASSIGN_OR_RETURN(const ExchangeStats fresh, fresh_->Settle());
    return stats += fresh;
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    fresh_->stragglers().MarkIdle();
    return answers_->AverageReplicas(deadline);
  }

  StragglerControl& stragglers() override { return fresh_->stragglers(); }
  StepMixing* step_mixing() override { return fresh_->step_mixing() == nullptr ? nullptr : this; }

  void SetNotes(absl::string_view notes) override { mixing().SetNotes(notes); }
  absl::string_view notes() override { return mixing().notes(); }
  absl::Status PassOnArrivals() override { return mixing().PassOnArrivals(); }
  bool HasMoreToPassOn() const override { return mixing().HasMoreToPassOn(); }
  absl::Status BeforeUpdate() override { return mixing().BeforeUpdate(); }

  absl::Status AfterUpdate(bool mixes) override {
    GG_RETURN_IF_ERROR(mixing().AfterUpdate(mixes));
    StepMixing* const answers = answers_->step_mixing();
    return answers == nullptr ? absl::OkStatus() : answers->AfterUpdate(mixes);
  }

  void Abort(absl::Status why) override {
    fresh_->Abort(why);
    answers_->Abort(std::move(why));
  }

 private:
  StepMixing& mixing() const { return *fresh_->step_mixing(); }

  absl::AnyInvocable<void(const PartnerIncident&)> on_incident_;
  std::unique_ptr<ExchangeStrategy> fresh_;
  std::unique_ptr<ExchangeStrategy> answers_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakePunctualGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
  if (context.shares[context.rank] < ExchangeTuning::kFullShare) {
    return MakeNoWaitGossip(std::move(context), std::move(schedule), Requests::kEveryPeriod);
  }
  auto gossip = std::make_unique<PunctualGossip>();
  GG_RETURN_IF_ERROR(gossip->Build(std::move(context), std::move(schedule)));
  return gossip;
}

}  // namespace gg
