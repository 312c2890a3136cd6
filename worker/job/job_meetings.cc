// SPDX-License-Identifier: Apache-2.0
//
// How a job gets from one view to the next, and what its members agree on when they meet.
#include <algorithm>
#include <functional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "proto/codec/view_codec.h"
#include "worker/elastic/batch_shares.h"
#include "worker/elastic/dissemination.h"
#include "worker/elastic/muster.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/job/job_run.h"

namespace gg {
namespace {

// The members of a new view come into it when each has finished its step, or what it evaluates: how long they are waited for at least.
constexpr absl::Duration kMusterPatience = absl::Minutes(2);

}  // namespace

bool JobRun::WaitsForAnotherView(const absl::Status& meeting) {
  return absl::IsUnavailable(meeting) || absl::IsDeadlineExceeded(meeting) ||
         absl::IsAborted(meeting);
}

template <typename Talk>
auto JobRun::Interruptible(Talk& talk) {
  orders_.SetInterrupt(
      {.stop = [&talk](absl::Status why) { talk.Abort(std::move(why)); },
       .leave = [&talk] { talk.Abort(absl::AbortedError("the members have changed")); }});
  return absl::MakeCleanup([this] { orders_.SetInterrupt({}); });
}

absl::StatusOr<Standing> JobRun::MusterHere(const Standing& own, absl::Duration patience) {
  if (here_->group == nullptr) return own;
  Muster muster(*here_->group, *parts_.clock, model_->data().train->size());
  const auto interruptible = Interruptible(muster);
  return muster.Run(own, parts_.clock->Now() + patience);
}

absl::StatusOr<std::optional<TrainingState>> JobRun::TakeUp() {
  CheckpointOffers offers;
  if (trained_) {
    offers.SetTrained();
  } else if (!assign_.joins()) {
    offers = checkpoints_->Offers(here_->rank, here_->view.size(), *here_->reporter);
  }
  if (here_->group != nullptr) {
    Dissemination among_all(*here_->group, *parts_.clock, "agreeing on a checkpoint");
    const auto interruptible = Interruptible(among_all);
    // Others may have more to read.
    const absl::Duration patience =
        absl::Seconds(spec_.workers.start_timeout_seconds) + kBeginMargin;
    GG_RETURN_IF_ERROR(among_all.GoRound(
        kOffersPass, parts_.clock->Now() + patience, [&] { return offers.Write(); },
        [&](const Dissemination::Message& bytes) { return offers.MergeWritten(bytes); }));
  }
  if (trained_) return std::nullopt;
  if (offers.trained()) {
    TrainingState newcomer;
    newcomer.standing = Standing::OfNewcomer(model_->network().batch_size());
    return newcomer;
  }
  const std::optional<CheckpointId> chosen = offers.Choice();
  if (!chosen.has_value()) {
    if (spec_.checkpoint.resume_from.empty()) {
      here_->reporter->OnOrigin("", 0);
      return std::nullopt;
    }
    return absl::NotFoundError(
        absl::StrCat("spec.checkpoint.resume_from: no worker has a valid checkpoint in ",
                     spec_.checkpoint.resume_from));
  }
  return TakeFrom(*checkpoints_, *chosen, offers.WorkersOf(*chosen));
}

absl::StatusOr<std::optional<TrainingState>> JobRun::TakeSavedModel() {
  // The coordinator resumes a job on one worker.
  if (!saved_.has_value() || here_->group != nullptr ||
      std::ranges::count(SavedJobs(parts_.saved_models), job_id_) == 0) {
    return std::nullopt;
  }
  const CheckpointOffers offers = saved_->checkpoints().Offers(0, 1, *here_->reporter);
  const std::optional<CheckpointId> chosen = offers.Choice();
  if (chosen.has_value())
    return TakeFrom(saved_->checkpoints(), *chosen, offers.WorkersOf(*chosen));
  here_->reporter->OnCheckpointTrouble(absl::DataLossError(
      absl::StrCat("the model saved in ", parts_.saved_models,
                   " is corrupt or was trained on other data: the job starts from the beginning")));
  return std::nullopt;
}

absl::StatusOr<std::optional<TrainingState>> JobRun::TakeFrom(JobCheckpoints& source,
                                                              const CheckpointId& id, int workers) {
  // Who has a replica has told of its steps before the job began.
  const TrainingPlan plan = {prepared_.steps_per_epoch(), prepared_.total_steps()};
  GG_ASSIGN_OR_RETURN(TakenReplica replica, source.Take(id, plan, *model_, *device_));
  TrainingState& taken = replica.state;
  if (replica.epochs >= 0) here_->reporter->OnOrigin(NameOf(id), replica.epochs);
  here_->reporter->OnResumed(taken.step, NameOf(id), workers, here_->view.size());
  for (const EpochSummary& epoch : taken.epochs) here_->reporter->OnEpoch(epoch);
  return std::move(taken);
}

void JobRun::KeepState(TrainingState reached) {
  if (!trained_ || !reached.standing.has_model.front()) return;
  JobCheckpoints& target =
      saved_.has_value() && orders_.keeps_state() ? saved_->checkpoints() : *checkpoints_;
  if (!target.writes()) return;
  target.Finish();
  ++reached.standing.checkpoints;
  target.Save(reached, place_, *model_, *device_);
  target.Finish();
}

absl::StatusOr<gossipgrad::v1::NewView> JobRun::AwaitView(const absl::Status& why) {
  const bool newcomer = here_ == nullptr && left_.empty();
  const bool of_others = absl::IsUnavailable(why) || absl::IsDeadlineExceeded(why);
  std::function<void()> ask;
  if (of_others && here_ != nullptr && here_->group != nullptr) {
    // Else the coordinator would wait whether it comes back, or not know that there is anything to wait for.
    const std::vector<std::string> all_lost = LostMembers(*here_->group, *parts_.clock);
    for (const std::string& lost : all_lost) here_->reporter->OnLoss(lost, why);
    if (all_lost.empty() && absl::IsUnavailable(why)) here_->reporter->OnInterruption(why);
    // Whom the coordinator does not miss is there: only links have broken, and new ones come with a new view.
    if (!all_lost.empty()) ask = [this, why] { here_->reporter->OnInterruption(why); };
  }
  const absl::Duration patience =
      newcomer ? absl::Seconds(spec_.workers.start_timeout_seconds) + kBeginMargin
               : orders_.LossPatience();
  absl::StatusOr<gossipgrad::v1::NewView> order = orders_.WaitForView(patience, ask);
  if (order.ok() || newcomer || !orders_.stop().ok()) return order;
  return absl::Status(why.code(), absl::StrCat(why.message(), "; ", order.status().message()));
}

absl::StatusOr<TrainingResult> JobRun::GoOn(const absl::Status& why) {
  const Meeting meeting = std::exchange(meeting_, Meeting::kNewView);
  TrainingState carried = *std::exchange(carried_, std::nullopt);
  // With what was reached the job can go on in yet another view, or when this process is started again.
  const auto keep = [&](const absl::Status& status) {
    if (WaitsForAnotherView(status) || !orders_.stop().ok()) carried_ = std::move(carried);
    return Annotate(status, "rendezvous with the other members");
  };
  View view;
  Rank rank;
  if (meeting == Meeting::kNewView) {
    const absl::StatusOr<gossipgrad::v1::NewView> order = AwaitView(why);
    if (!order.ok()) {
      if (!orders_.stop().ok()) {
        carried_ = std::move(carried);
      } else if (orders_.Away()) {
        KeepState(std::move(carried));
      }
      return order.status();
    }
    GG_ASSIGN_OR_RETURN(view, FromProto(order->view()));
    rank = order->rank();
    if (order->renew_model()) carried.standing.has_model = {false};
  } else {
    view = here_->view;
    ++view.section;
    rank = here_->rank;
  }
  if (here_ != nullptr) {
    here_->reporter->CountTransport();
    left_.push_back(std::move(here_));
  }
  GG_ASSIGN_OR_RETURN(here_, Enter(std::move(view), rank));
  if (meeting == Meeting::kNewView) {
    parts_.log->Info("job continues with other members",
                     {{"job", job_id_},
                      {"view", absl::StrCat(here_->view.number)},
                      {"rank", absl::StrCat(here_->rank)},
                      {"workers", absl::StrCat(here_->view.size())},
                      {"reason", std::string(why.message())}});
    if (checkpoints_->resumes()) {
      absl::StatusOr<std::optional<TrainingState>> taken = TakeUp();
      if (!taken.ok()) return keep(taken.status());
      if (taken->has_value()) carried = std::move(**taken);
    }
  }
  Standing own = carried.standing;
  if (!trained_ && here_->samples != nullptr) here_->samples->OnRestored(own);
  if (meeting == Meeting::kCheckpoint) {
    ++own.checkpoints;
    own.writing = checkpoints_->writing();
  }
  absl::StatusOr<Standing> standing = MusterHere(
      own, meeting == Meeting::kCheckpoint
               ? kCheckpointPatience
               : std::max(kMusterPatience, absl::Seconds(spec_.exchange.collective_seconds)));
  if (!standing.ok()) return keep(standing.status());
  left_.clear();
  // The first member with a replica speaks for all; rank 0 may have none.
  const std::vector<bool>& has_model = standing->has_model;
  const auto first = std::find(has_model.begin(), has_model.end(), true) - has_model.begin();
  for (const std::string& change : checkpoints_->TakeChanges()) {
    if (here_->rank == first) here_->reporter->OnResumeChanged(carried.step, change);
  }
  if (meeting == Meeting::kCheckpoint) {
    standing->CloseEpochs();
    // Each replica has the standing of all: any of them is enough to go on.
    TrainingState kept = carried;
    kept.standing = *standing;
    if (standing->writing) {
      if (here_->rank == 0) checkpoints_->LeaveOut(kept, place_);
    } else {
      checkpoints_->Save(kept, place_, *model_, *device_);
    }
  }
  const bool new_view = meeting == Meeting::kNewView;
  if (new_view && WritesModel()) {
    // There is time to mend it: what is trained here is not thrown away.
    if (const absl::Status output = model_->CheckOutput(); !output.ok())
      here_->reporter->OnModelTrouble(output);
  }
  GG_ASSIGN_OR_RETURN(std::unique_ptr<Trainer> trainer,
                      MakeTrainer({}, *std::move(standing), std::move(carried)));
  if (new_view) {
    if (const std::string& note = trainer->plan().note; !note.empty())
      parts_.log->Warning(note, {{"job", job_id_}});
    ReportPrepared(here_->view, trainer->plan());
  }
  return Train(std::move(trainer));
}

absl::StatusOr<std::vector<int64_t>> JobRun::AgreeOnBatches() {
  GG_ASSIGN_OR_RETURN(
      const double own,
      MeasureSpeed(*device_, model_->network(), *model_->data().train,
                   {.spec = spec_.data, .seed = spec_.train.seed, .bad_records = bad_records_},
                   *parts_.clock, [this] { return orders_.stop(); }));
  SpeedTable table(*device_, *here_->group, *parts_.clock);
  const auto interruptible = Interruptible(table);
  GG_ASSIGN_OR_RETURN(
      const std::vector<float> speeds,
      table.Run(own, parts_.clock->Now() + absl::Seconds(spec_.exchange.collective_seconds)));
  GG_ASSIGN_OR_RETURN(std::vector<int64_t> batches,
                      ShareBatches(speeds, spec_.train.batch_size, model_->least_batch()));
  parts_.log->Info("batches in proportion to speed",
                   {{"samples_per_second", absl::StrCat(own)},
                    {"batch_sizes_by_rank", absl::StrJoin(batches, ",")}});
  return batches;
}

}  // namespace gg
