// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_recovery.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/checkpoint/writers.h"

namespace gg {
namespace {

// How long a writer waits after its last step for the others to end theirs. Well below the time that
// they wait for it in the final average.
constexpr absl::Duration kLastEpochTimeout = absl::Seconds(30);

}  // namespace

JobRecovery::JobRecovery(const JobParts& parts, const gossipgrad::v1::Assign& assign,
                         const JobSpec& spec, Workload& workload, JobMembership& membership,
                         std::function<void()> on_thread_start)
    : parts_(parts),
      assign_(assign),
      spec_(spec),
      workload_(workload),
      membership_(membership),
      checkpoints_(parts, assign.job_id(), spec, workload.facts(), std::move(on_thread_start)) {
  if (!checkpoints_.writes() && !parts.saved_models.empty() && workload.facts().training == 0) {
    saved_.emplace(parts, assign.job_id(), spec, workload.facts());
  }
}

void JobRecovery::OnRendezvous(const Standing& all) {
  if (spec_.checkpoint.replicas == 0) return;
  epochs_ended_ = all.epoch;
  read_ = all.read;
}

void JobRecovery::OnTraining(const TrainingPlan& plan) {
  JobView& here = membership_.here();
  place_ = {.view = here.view.number, .rank = here.rank, .workers = here.view.size(), .plan = plan};
  const int64_t replicas = spec_.checkpoint.replicas;
  if (checkpoints_.writes() && replicas > 0 && replicas < here.view.size()) {
    place_.writers = static_cast<int>(replicas);
    place_.writes =
        std::ranges::binary_search(CheckpointWriters(here.view, place_.writers), here.rank);
  }
  // The members of a script job tell each other their progress anyway.
  if (place_.writers > 0 && !spec_.runs_script()) {
    here.epochs = std::make_unique<EpochBarrier>(*here.group, epochs_ended_);
    here.reporter->ListenToEpochs(
        [barrier = here.epochs.get(), steps = plan.steps_per_epoch](const EpochSummary& epoch) {
          barrier->Arrive(epoch.step / steps);
        });
  }
  if (checkpoints_.writes() && spec_.checkpoint.time_share > 0 && !clock_.has_value()) {
    clock_.emplace(spec_.checkpoint.time_share, workload_.arena().parameter_count(),
                   parts_.clock->Now());
  }
  if (clock_.has_value() && here.group != nullptr) {
    here.writer_pause = std::make_unique<WriterPause>(*here.group);
    if (!spec_.runs_script()) {
      here.read_reports =
          std::make_unique<ReadReports>(*here.group, workload_.samples(), parts_.clock->Now());
    }
  }
  // From here on a saved model is out of date.
  if (!std::exchange(trained_, true)) DeleteSavedModel(parts_.saved_models, assign_.job_id());
}

void JobRecovery::OnTrainingEnded() {
  if (const auto& barrier = membership_.here().epochs) epochs_ended_ = barrier->passed();
}

void JobRecovery::OnStep(const TrainingState& state) {
  ReadReports* const reports = membership_.here().read_reports.get();
  if (reports == nullptr) return;
  if (const absl::Time now = parts_.clock->Now();
      reports->IsDue(now) && !state.standing.read.empty())
    reports->Send(state.unshared.RemoveFrom({*state.standing.read.rbegin()}), now);
}

TrainingState JobRecovery::ForAllMembers(TrainingState own) const {
  if (const auto& reports = membership_.here().read_reports) reports->AddTo(own.standing.read);
  if (place_.writers == 0 || spec_.runs_script()) return own;
  own.standing.epoch = epochs_ended_;
  for (const auto& [epoch, samples] : read_) {
    const auto [mine, inserted] = own.standing.read.try_emplace(epoch, samples);
    if (!inserted) mine->second.Merge(samples);
  }
  // A resumed run ends these again. Summaries count from 1.
  std::erase_if(own.epochs, [&](const EpochSummary& epoch) { return epoch.epoch > epochs_ended_; });
  return own;
}

JobRecovery::Resumed JobRecovery::ResumeSavedModel(const TrainingPlan& plan) {
  JobView& here = membership_.here();
  // The coordinator resumes such a job on one worker.
  if (!saved_.has_value() || here.group != nullptr ||
      std::ranges::count(SavedJobs(parts_.saved_models), assign_.job_id()) == 0) {
    return std::nullopt;
  }
  const CheckpointOffers offers = saved_->checkpoints().Offers(0, 1, *here.reporter);
  if (const auto chosen = offers.Choice())
    return Resume(saved_->checkpoints(), offers, *chosen, plan);
  here.reporter->OnCheckpointTrouble(absl::DataLossError(
      absl::StrCat("the model saved in ", parts_.saved_models,
                   " is corrupt or was trained on other data: the job starts from the beginning")));
  return std::nullopt;
}

JobRecovery::Resumed JobRecovery::ResumeCheckpoint(const TrainingPlan& plan) {
  if (!checkpoints_.resumes()) return std::nullopt;
  JobView& here = membership_.here();
  CheckpointOffers offers(here.view.size());
  if (trained_) {
    offers.SetTrained();
  } else if (!assign_.joins()) {
    offers = checkpoints_.Offers(here.rank, here.view.size(), *here.reporter,
                                 assign_.newest_checkpoint());
  }
  GG_RETURN_IF_ERROR(membership_.MergeOffers(offers));
  if (trained_) return std::nullopt;
  if (offers.trained())
    return TrainingState{.standing = Standing::OfNewcomer(workload_.batch_size())};
  if (const auto chosen = offers.Choice()) return Resume(checkpoints_, offers, *chosen, plan);
  if (workload_.facts().training > 0) return std::nullopt;
  if (!spec_.checkpoint.resume_from.empty()) {
    return absl::NotFoundError(
        absl::StrCat("spec.checkpoint.resume_from: no worker has a valid checkpoint in ",
                     spec_.checkpoint.resume_from));
  }
  here.reporter->OnOrigin("", 0);
  return std::nullopt;
}

JobRecovery::Resumed JobRecovery::Resume(JobCheckpoints& source, const CheckpointOffers& offers,
                                         const CheckpointId& id, const TrainingPlan& plan) {
  GG_ASSIGN_OR_RETURN(TakenReplica replica, source.Take(id, plan, workload_));
  JobView& here = membership_.here();
  if (replica.epochs >= 0) here.reporter->OnOrigin(NameOf(id), replica.epochs);
  here.reporter->OnResumed(replica.state.step, NameOf(id), offers.WorkersOf(id), here.view.size());
  for (const EpochSummary& epoch : replica.state.epochs) here.reporter->OnEpoch(epoch);
  return std::move(replica.state);
}

void JobRecovery::SaveAtRendezvous(TrainingState state, const Standing& all) {
  // Each replica has the progress of all, so any one is enough to resume.
  state.standing = all;
  if (clock_.has_value()) clock_->OnCheckpoint(parts_.clock->Now());
  if (!all.writing) return checkpoints_.Save(state, place_, workload_);
  if (membership_.here().rank == 0) checkpoints_.LeaveOut(state, place_);
}

bool JobRecovery::IsTimeToSave(absl::Duration next_in, bool has_coordinator) {
  if (!clock_.has_value() || (place_.rank != 0 && has_coordinator) || checkpoints_.writing())
    return false;
  if (const absl::Duration cost = checkpoints_.last_cost(); cost > absl::ZeroDuration())
    clock_->SetCost(cost);
  return clock_->IsDue(parts_.clock->Now(), next_in);
}

void JobRecovery::SaveAlone(const TrainingState& state) {
  ReplicaPlace place = place_;
  place.writers = 1;
  place.is_alone = place.writes = true;
  const auto save = [&] { checkpoints_.Save(ForAllMembers(state), place, workload_); };
  WriterPause* const pause = membership_.here().writer_pause.get();
  if (pause != nullptr && place.rank == 0) {
    pause->During(save);
  } else {
    save();
  }
  clock_->OnCheckpoint(parts_.clock->Now());
}

void JobRecovery::SaveInPassing(const TrainingState& state) {
  if (clock_.has_value()) clock_->OnCheckpoint(parts_.clock->Now());
  if (!place_.writes) return checkpoints_.Save(state, place_, workload_);
  // After the last step there is nothing to train meanwhile.
  const bool last = state.step >= place_.plan.total_steps;
  if (last) checkpoints_.Finish();
  if (checkpoints_.writing()) return checkpoints_.LeaveOut(state, place_);
  if (const auto& barrier = membership_.here().epochs) {
    if (last) barrier->Await(*parts_.clock, parts_.clock->Now() + kLastEpochTimeout);
    epochs_ended_ = barrier->passed();
  }
  checkpoints_.Save(ForAllMembers(state), place_, workload_);
}

void JobRecovery::SaveLast(TrainingState state, bool for_successor) {
  if (!trained_ || !state.standing.has_model.front()) return;
  JobCheckpoints& target =
      saved_.has_value() && for_successor ? saved_->checkpoints() : checkpoints_;
  if (!target.writes()) return;
  target.Finish();
  ++state.standing.checkpoints;
  target.Save(ForAllMembers(std::move(state)), place_, workload_);
  target.Finish();
}

}  // namespace gg
