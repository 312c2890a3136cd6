// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_run.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/schedule/schedule.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "kernels/gpu_uuid.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/schedule_of.h"
#include "worker/job/job_files.h"

namespace gg {

using gossipgrad::v1::WorkerMessage;

namespace {

// How long the links stay open after the end of a job, unless the coordinator says that everybody
// is done: a partner may still be reading what this worker has sent.
constexpr absl::Duration kLinger = absl::Seconds(15);

// How often a worker without a coordinator looks whether it reaches the others.
constexpr absl::Duration kLookEvery = absl::Seconds(1);

uint64_t FingerprintOfSchedule(const JobSpec& spec, const View& view) {
  if (!IsUsed(spec.exchange, "spec.exchange.schedule")) return 0;
  const auto schedule = ScheduleOf(spec.exchange, spec.train.seed, view.size(), &view);
  // An algorithm that needs the schedule refuses the job by itself, with the reason.
  return schedule.ok() ? ScheduleFingerprint(**schedule) : 0;
}

}  // namespace

JobRun::JobRun(const JobParts& parts, const gossipgrad::v1::Assign& assign, JobOrders& orders,
               PairWatch& pairs)
    : parts_(parts),
      assign_(assign),
      orders_(orders),
      pairs_(pairs),
      job_id_(assign.job_id()),
      spec_(FromProto(assign.spec())),
      view_number_(assign.view().number()) {}

absl::Status JobRun::Run() {
  orders_.AllowHandover(HandsOver());
  parts_.metrics->BeginJob(spec_.name);
  const auto end_series = absl::MakeCleanup([this] {
    if (parts_.gpu != nullptr) parts_.gpu->End();
    parts_.metrics->EndJob();
  });
  // Their transport is no value that the catalogue could know: shown from the start as well.
  for (const CounterId id : {CounterId::kGossipMessages, CounterId::kGossipBytes,
                             CounterId::kTransportBytes, CounterId::kTransportMessages}) {
    for (const absl::string_view direction : {"sent", "received"}) {
      parts_.metrics->Add(id, 0, {direction, parts_.transports.plain->name()});
    }
  }
  GG_RETURN_IF_ERROR(CheckJobFiles(spec_, parts_.files, parts_.data_urls));
  GG_ASSIGN_OR_RETURN(device_, parts_.compute.DeviceFor(spec_, own_device_));
  if (parts_.gpu != nullptr) parts_.gpu->Begin(GpuUuidOf(*device_));
  absl::StatusOr<TrainingResult> result = assign_.joins() ? Join() : Begin();
  while (!result.ok() && carried_.has_value() && orders_.stop().ok())
    result = GoOn(result.status());
  if (!result.ok()) {
    if (carried_.has_value() && orders_.suspended()) KeepState(*std::move(carried_));
    // What is being written counts: who says that the job is over here has told of it before.
    if (checkpoints_.has_value()) checkpoints_->Finish();
    return result.status();
  }
  GG_RETURN_IF_ERROR(Finish(*result));
  orders_.AllowHandover(false);
  const bool alone = here_->group == nullptr;
  if (KeepsModel() && orders_.WaitToWriteModel()) {
    GG_RETURN_IF_ERROR(WriteModel());
    here_->reporter->Finished(*result, JobReporter::Model::kWritten);
  }
  model_.reset();
  placed_.reset();
  if (!alone) orders_.WaitForRelease(kLinger);
  return absl::OkStatus();
}

absl::Status JobRun::Prepare() {
  GG_ASSIGN_OR_RETURN(OpenedData data,
                      OpenData(spec_.data, {.seed = spec_.train.seed,
                                            .cache_dir = parts_.cache_dir,
                                            .float_targets = spec_.model.loss != ModelSpec().loss,
                                            .may_continue = [this] { return orders_.stop(); }}));
  for (const DataWarning& warning : data.warnings) {
    if (assign_.rank() != 0) break;
    here_->reporter->OnDataWarning(absl::StrCat(
        warning.field, ": ", warning.message, warning.remedy.empty() ? "" : "; ", warning.remedy));
  }
  GG_RETURN_IF_ERROR(orders_.stop());
  // From here on this thread computes. The data, which are read once a step, lie wherever there is room.
  placed_.emplace(parts_.compute.PlacementFor(spec_.workers));
  // Who joins has no rank yet; the members have those below.
  const Rank rank = assign_.joins() ? assign_.view().members_size() : assign_.rank();
  GG_ASSIGN_OR_RETURN(model_, JobModel::Make(spec_, std::move(data), *device_, rank));
  for (const std::string& note : model_->file().notes) {
    if (assign_.rank() == 0) parts_.log->Warning(note, {{"job", job_id_}});
  }
  Network& network = model_->network();
  parts_.log->Debug("network planned", {{"job", job_id_}, {"plan", network.PlanText()}});
  if (const std::string slower = network.FallbackText(); !slower.empty()) {
    parts_.log->Info(slower, {{"job", job_id_}, {"device", std::string(device_->name())}});
  }
  GG_RETURN_IF_ERROR(model_->Describe(&prepared_));
  checkpoints_.emplace(parts_, job_id_, spec_, prepared_.data_fingerprint(),
                       [this] { placed_->Leave(); });
  if (spec_.checkpoint.folder.empty() && !parts_.saved_models.empty())
    saved_.emplace(parts_, job_id_, spec_, prepared_.data_fingerprint());
  return assign_.joins() ? absl::OkStatus() : checkpoints_->Check(*model_, *here_->reporter);
}

void JobRun::ReportPrepared(const View& view, const TrainingPlan& plan) {
  prepared_.set_job_id(job_id_);
  prepared_.set_shuffles_first_shards(true);
  prepared_.set_view(view.number);
  prepared_.set_schedule_fingerprint(FingerprintOfSchedule(spec_, view));
  prepared_.set_steps_per_epoch(plan.steps_per_epoch);
  prepared_.set_total_steps(plan.total_steps);
  parts_.log->Info("job prepared", {{"job", job_id_},
                                    {"parameters", absl::StrCat(prepared_.parameter_count())},
                                    {"steps", absl::StrCat(prepared_.total_steps())},
                                    {"device", std::string(device_->name())},
                                    {"precision", spec_.train.precision},
                                    {"transport", prepared_.transport()}});
  WorkerMessage message;
  *message.mutable_prepared() = prepared_;
  parts_.send(std::move(message));
}

absl::StatusOr<std::unique_ptr<JobView>> JobRun::Enter(View view, Rank rank) {
  view_number_ = view.number;
  const auto enforce = [this] {
    if (absl::Status rdma = pairs_.Check(parts_.clock->Now()); !rdma.ok())
      orders_.Fail(job_id_, std::move(rdma));
  };
  GG_ASSIGN_OR_RETURN(std::unique_ptr<JobView> entered,
                      EnterView(parts_, job_id_, spec_, std::move(view), rank, pairs_, enforce));
  // Before the first message: the state of a connection would soon be stale.
  prepared_.set_transport(entered->reporter->TransportText());
  return entered;
}

absl::StatusOr<std::unique_ptr<Trainer>> JobRun::MakeTrainer(std::vector<int64_t> batches,
                                                             std::optional<Standing> standing,
                                                             TrainingState carried) {
  return Trainer::Make({.spec = spec_,
                        .size = here_->view.size(),
                        .rank = here_->rank,
                        .device = device_,
                        .batches = std::move(batches),
                        .network = &model_->network(),
                        .frozen = &model_->frozen(),
                        .group = here_->group.get(),
                        .transport = std::string(parts_.transports.plain->name()),
                        .train = model_->data().train,
                        .test = model_->data().test,
                        .bad_records = bad_records_,
                        .contiguous_shards = orders_.contiguous_shards(),
                        .clock = parts_.clock,
                        .metrics = parts_.metrics,
                        .reporter = here_->reporter.get(),
                        .witness = here_->samples.get(),
                        .on_thread_start = [this] { placed_->Leave(); },
                        .cut_off = spec_.workers.partition == "pause-minority"
                                       ? std::function<bool()>([this] { return CutOff(); })
                                       : nullptr,
                        .standing = std::move(standing),
                        .carried = std::move(carried),
                        .save = [this](const TrainingState& state) { SaveInPassing(state); },
                        .all_have_come = [this] { return roll_call_->AllHaveCome(); }});
}

void JobRun::SaveInPassing(const TrainingState& state) {
  // After the last step there is nothing to train on with meanwhile.
  if (state.step >= place_.total_steps) checkpoints_->Finish();
  if (checkpoints_->writing()) return checkpoints_->LeaveOut(state, place_);
  checkpoints_->Save(state, place_, *model_, *device_);
}

absl::StatusOr<TrainingResult> JobRun::Begin() {
  GG_ASSIGN_OR_RETURN(View view, FromProto(assign_.view()));
  GG_ASSIGN_OR_RETURN(here_, Enter(std::move(view), assign_.rank()));
  GG_RETURN_IF_ERROR(Prepare());
  if (WritesModel()) GG_RETURN_IF_ERROR(model_->CheckOutput());
  GG_ASSIGN_OR_RETURN(std::unique_ptr<Trainer> trainer, MakeTrainer({}));
  for (const std::string& warning :
       ExchangeWarnings(spec_.exchange, here_->view.size(), trainer->plan().total_steps)) {
    if (here_->rank == 0) parts_.log->Warning(warning, {{"job", job_id_}});
  }
  ReportPrepared(here_->view, trainer->plan());
  GG_RETURN_IF_ERROR(
      orders_.WaitForBegin(absl::Seconds(spec_.workers.start_timeout_seconds) + kBeginMargin));
  parts_.log->Info("job running", {{"job", job_id_}});
  if (spec_.exchange.proportional_batches && here_->group != nullptr) {
    // Now that all are here: a worker is as fast as it is next to the others.
    trainer.reset();
    absl::StatusOr<std::vector<int64_t>> batches = AgreeOnBatches();
    if (!batches.ok()) {
      if (WaitsForAnotherView(batches.status())) carried_ = Untrained();
      return batches.status();
    }
    GG_RETURN_IF_ERROR(model_->MakeAnew((*batches)[static_cast<size_t>(here_->rank)]));
    GG_ASSIGN_OR_RETURN(trainer, MakeTrainer(*std::move(batches)));
  } else if (orders_.contiguous_shards()) {
    trainer.reset();
    GG_ASSIGN_OR_RETURN(trainer, MakeTrainer({}));
  }
  absl::StatusOr<std::optional<TrainingState>> taken = TakeSavedModel();
  if (taken.ok() && !taken->has_value() && checkpoints_->resumes()) taken = TakeUp();
  if (!taken.ok()) {
    if (WaitsForAnotherView(taken.status())) carried_ = Untrained();
    return taken.status();
  }
  if (taken->has_value()) {
    carried_ = std::move(*taken);
    meeting_ = Meeting::kResumed;
    return absl::AbortedError("the job starts from a checkpoint");
  }
  return Train(std::move(trainer));
}

TrainingState JobRun::Untrained() {
  TrainingState state;
  state.standing.has_model = {true};
  state.standing.batches = {model_->network().batch_size()};
  return state;
}

absl::StatusOr<TrainingResult> JobRun::Join() {
  GG_ASSIGN_OR_RETURN(const View members, FromProto(assign_.view()));
  GG_RETURN_IF_ERROR(Prepare());
  // Whether it can be trained here at all, before the others count on this worker.
  GG_ASSIGN_OR_RETURN(here_, Enter(View{view_number_, {Member{parts_.worker_id, ""}}}, 0));
  TrainingPlan plan;
  {
    GG_ASSIGN_OR_RETURN(const std::unique_ptr<Trainer> alone, MakeTrainer({}));
    plan = alone->plan();
  }
  here_.reset();
  prepared_.set_transport(std::string(parts_.transports.plain->name()));
  ReportPrepared(members, plan);
  carried_.emplace();
  carried_->standing = Standing::OfNewcomer(model_->network().batch_size());
  return absl::AbortedError("not a member of the job yet");
}

absl::StatusOr<TrainingResult> JobRun::Train(std::unique_ptr<Trainer> trainer) {
  place_ = {.view = here_->view.number,
            .rank = here_->rank,
            .workers = here_->view.size(),
            .steps_per_epoch = trainer->plan().steps_per_epoch,
            .total_steps = trainer->plan().total_steps};
  // From here on a saved model is out of date.
  if (!std::exchange(trained_, true)) DeleteSavedModel(parts_.saved_models, job_id_);
  if (here_->group != nullptr) {
    roll_call_.emplace(*here_, orders_, *parts_.clock,
                       absl::Seconds(spec_.exchange.deadline_seconds));
  }
  const auto end_roll_call = [this] {
    if (roll_call_.has_value()) roll_call_->Abort(absl::AbortedError("the view is over"));
  };
  JobInterrupt interrupt;
  interrupt.stop = [&](absl::Status why) {
    trainer->Stop(std::move(why));
    end_roll_call();
  };
  interrupt.leave = [&] {
    trainer->LeaveView();
    end_roll_call();
  };
  if (checkpoints_->writes()) orders_.KeepState();
  if (checkpoints_->writes() || HandsOver()) {
    interrupt.suspend = [&] {
      trainer->Suspend();
      end_roll_call();
    };
  }
  orders_.SetInterrupt(std::move(interrupt));
  absl::StatusOr<TrainingResult> result = trainer->Run();
  orders_.SetInterrupt({});
  roll_call_.reset();
  if (!result.ok() && trainer->left_view()) {
    if (trainer->at_checkpoint()) meeting_ = Meeting::kCheckpoint;
    carried_ = trainer->TakeState();
    carried_->standing.Leave(view_number_);
    if (absl::IsInternal(result.status())) here_->reporter->OnSickness(result.status());
  }
  return result;
}

bool JobRun::CutOff() {
  if (here_->group == nullptr || !orders_.Away()) return false;
  const absl::Time now = parts_.clock->Now();
  if (now < look_at_) return false;
  look_at_ = now + kLookEvery;
  const size_t lost = LostMembers(*here_->group, *parts_.clock).size();
  // Of two halves that is the one without the coordinator.
  if (2 * lost < static_cast<size_t>(here_->view.size())) return false;
  look_at_ = absl::InfinitePast();
  orders_.WaitForNews(kLookEvery);
  return true;
}

absl::Status JobRun::Finish(const TrainingResult& result) {
  if (const std::string captured = model_->network().CaptureText(); !captured.empty()) {
    parts_.log->Info(captured, {{"job", job_id_}, {"device", std::string(device_->name())}});
  }
  if (WritesModel()) GG_RETURN_IF_ERROR(WriteModel());
  checkpoints_->Finish();
  parts_.log->Info("job finished", {{"job", job_id_},
                                    {"steps", absl::StrCat(result.steps)},
                                    {"train_seconds", absl::StrCat(result.train_seconds)},
                                    {"replica_accuracy", absl::StrCat(result.replica_accuracy)}});
  here_->reporter->Finished(result, WritesModel()  ? JobReporter::Model::kWritten
                                    : KeepsModel() ? JobReporter::Model::kKept
                                                   : JobReporter::Model::kDropped);
  return absl::OkStatus();
}

absl::Status JobRun::WriteModel() {
  GG_RETURN_IF_ERROR(model_->WriteOutput());
  parts_.log->Info("model written", {{"job", job_id_}, {"path", spec_.model.output}});
  return absl::OkStatus();
}

}  // namespace gg
