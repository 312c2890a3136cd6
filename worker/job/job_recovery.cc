// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_recovery.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {

JobRecovery::JobRecovery(const JobParts& parts, const gossipgrad::v1::Assign& assign,
                         const JobSpec& spec, Workload& workload, JobMembership& membership,
                         std::function<void()> on_thread_start)
    : parts_(parts),
      assign_(assign),
      spec_(spec),
      workload_(workload),
      membership_(membership),
      checkpoints_(parts, assign.job_id(), spec, workload.fingerprints().data,
                   std::move(on_thread_start)) {
  if (!checkpoints_.writes() && !parts.saved_models.empty()) {
    saved_.emplace(parts, assign.job_id(), spec, workload.fingerprints().data);
  }
}

void JobRecovery::OnTraining(const TrainingPlan& plan, bool no_wait) {
  const JobView& here = membership_.here();
  place_ = {.view = here.view.number,
            .rank = here.rank,
            .workers = here.view.size(),
            .steps_per_epoch = plan.steps_per_epoch,
            .total_steps = plan.total_steps,
            .no_wait = no_wait};
  // From here on a saved model is out of date.
  if (!std::exchange(trained_, true)) DeleteSavedModel(parts_.saved_models, assign_.job_id());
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
  CheckpointOffers offers;
  if (trained_) {
    offers.SetTrained();
  } else if (!assign_.joins()) {
    offers = checkpoints_.Offers(here.rank, here.view.size(), *here.reporter);
  }
  GG_RETURN_IF_ERROR(membership_.MergeOffers(offers));
  if (trained_) return std::nullopt;
  if (offers.trained())
    return TrainingState{.standing = Standing::OfNewcomer(workload_.batch_size())};
  if (const auto chosen = offers.Choice()) return Resume(checkpoints_, offers, *chosen, plan);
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
  if (!all.writing) return checkpoints_.Save(state, place_, workload_);
  if (membership_.here().rank == 0) checkpoints_.LeaveOut(state, place_);
}

void JobRecovery::SaveInPassing(const TrainingState& state) {
  // After the last step there is nothing to train meanwhile.
  if (state.step >= place_.total_steps) checkpoints_.Finish();
  if (checkpoints_.writing()) return checkpoints_.LeaveOut(state, place_);
  checkpoints_.Save(state, place_, workload_);
}

void JobRecovery::SaveLast(TrainingState state, bool for_successor) {
  if (!trained_ || !state.standing.has_model.front()) return;
  JobCheckpoints& target =
      saved_.has_value() && for_successor ? saved_->checkpoints() : checkpoints_;
  if (!target.writes()) return;
  target.Finish();
  ++state.standing.checkpoints;
  target.Save(state, place_, workload_);
  target.Finish();
}

}  // namespace gg
