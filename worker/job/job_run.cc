// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_run.h"

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/schedule/schedule.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "kernels/gpu_uuid.h"
#include "platform/allocator.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "worker/elastic/batch_shares.h"
#include "worker/exchange/schedule_of.h"
#include "worker/job/job_files.h"
#include "worker/job/set_up_results.h"

namespace gg {
namespace {

// How long the links stay open after the end of a job, unless the coordinator says that everybody
// is done: a partner may still be reading what this worker has sent.
constexpr absl::Duration kLinger = absl::Seconds(15);

// Members come into a new view when they have finished their step or evaluation.
constexpr absl::Duration kMinRendezvousTimeout = absl::Minutes(2);
constexpr int kSlowestEvaluation = 10;  // times this worker's longest

// Several, so that the coordinator still has them when it replaces a lost rank 0.
constexpr Rank kRanksWithSetUpResults = 8;

constexpr absl::string_view kSlicesLost =
    "every group of exchange algorithm hybrid has lost a worker, and with it slices of the model";

uint64_t FingerprintOfSchedule(const JobSpec& spec, const View& view) {
  if (!IsUsed(spec.exchange, "spec.exchange.schedule")) return 0;
  const auto schedule = ScheduleOf(spec.exchange, spec.train.seed, view.size(), &view);
  // An algorithm that needs the schedule refuses the job by itself, with the reason.
  return schedule.ok() ? ScheduleFingerprint(**schedule) : 0;
}

std::vector<Rank> RanksStayingIn(const View& view, const gossipgrad::v1::View& next) {
  std::set<std::string> ids;
  for (const auto& member : next.members()) ids.insert(member.worker_id());
  std::vector<Rank> staying;
  for (Rank rank = 0; rank < view.size(); ++rank) {
    if (ids.contains(view.members[static_cast<size_t>(rank)].worker_id)) staying.push_back(rank);
  }
  return staying;
}

std::string TuningText(const ExchangeTuning& tuning) {
  std::vector<std::string> words;
  if (!tuning.shares.empty()) words.push_back("shares=" + absl::StrJoin(tuning.shares, ","));
  if (!tuning.algorithm.empty()) words.push_back("algorithm=" + tuning.algorithm);
  if (!tuning.payload.empty()) words.push_back("payload=" + tuning.payload);
  if (!tuning.overlap.empty()) words.push_back("overlap=" + tuning.overlap);
  if (!tuning.encoding.empty()) words.push_back("encoding=" + tuning.encoding);
  if (tuning.fragments > 0) words.push_back(absl::StrCat("fragments=", tuning.fragments));
  if (tuning.period > 0) words.push_back(absl::StrCat("period=", tuning.period));
  if (tuning.ring_paused) words.emplace_back("ring=paused");
  return absl::StrJoin(words, " ");
}

}  // namespace

JobRun::JobRun(const JobParts& parts, const gossipgrad::v1::Assign& assign, JobOrders& orders,
               PairWatch& pairs)
    : parts_(parts),
      assign_(assign),
      orders_(orders),
      job_id_(assign.job_id()),
      spec_(InJobDirectory(FromProto(assign.spec()), parts.job_directories, job_id_)),
      membership_(parts, assign, spec_, orders, pairs) {}

absl::StatusOr<JobRunState> JobRun::Run() {
  parts_.metrics->BeginJob(spec_.name);
  const auto end_series = absl::MakeCleanup([this] {
    if (parts_.gpu != nullptr) parts_.gpu->End();
    parts_.metrics->EndJob();
  });
  if (parts_.clock == &RealClock()) pauses_.emplace();  // simulated time has none
  Next state = JobRunState::kPreparing;
  while (state.ok() && *state != JobRunState::kFinished && *state != JobRunState::kStopped) {
    state = Advance(*state);
    // Whatever a command to stop has broken is no failure.
    if (!state.ok() && !orders_.stop().ok()) state = JobRunState::kStopping;
  }
  if (lacks_only_average_ && !spec_.model.output.empty()) {
    const std::string where = SaveOwnReplica();
    parts_.log->Warning(where, {{"job", job_id_}});
    if (!state.ok())
      state = WithMessage(state.status(), absl::StrCat(state.status().message(), "; ", where));
  }
  // A checkpoint that is being written is reported before the job is.
  if (recovery_.has_value()) recovery_->checkpoints().Finish();
  return state;
}

JobRun::Next JobRun::Advance(JobRunState state) {
  switch (state) {
    case JobRunState::kPreparing:
      return Prepare();
    case JobRunState::kStarting:
      return Start();
    case JobRunState::kTraining:
      return Train();
    case JobRunState::kAwaitingView:
      return AwaitView();
    case JobRunState::kRendezvous:
      return Rendezvous();
    case JobRunState::kFinishing:
      return Finish();
    case JobRunState::kStopping:
      return Stop();
    default:
      return state;
  }
}

JobRun::Next JobRun::Prepare() {
  orders_.AllowHandover(HandsOver() && !spec_.script.ddp);
  // The catalogue of metrics cannot know the transport, so its series are started here.
  for (const CounterId id : {CounterId::kGossipMessages, CounterId::kGossipBytes,
                             CounterId::kTransportBytes, CounterId::kTransportMessages}) {
    for (const absl::string_view direction : {"sent", "received"}) {
      parts_.metrics->Add(id, 0, {direction, parts_.transports.plain->name()});
    }
  }
  GG_RETURN_IF_ERROR(CheckJobFiles(spec_, parts_.files, parts_.data_urls, parts_.job_directories));
  if (parts_.transfers != nullptr)
    GG_RETURN_IF_ERROR(parts_.transfers->Begin(assign_, spec_, [this] { return orders_.stop(); }));
  GG_ASSIGN_OR_RETURN(device_, parts_.compute.DeviceFor(spec_, own_device_));
  if (parts_.gpu != nullptr) parts_.gpu->Begin(GpuUuidOf(*device_));
  if (spec_.script.ddp) {
    GG_RETURN_IF_ERROR(parts_.run_ddp({parts_, assign_, spec_, *device_, orders_, membership_}));
    return JobRunState::kFinished;
  }
  if (spec_.runs_script()) device_ = &lazy_device_.emplace(*device_);
  GG_ASSIGN_OR_RETURN(const View view, FromProto(assign_.view()));
  if (assign_.joins()) {
    GG_RETURN_IF_ERROR(MakeWorkload());
    // Whether it can be trained here at all, before the others count on this worker.
    GG_RETURN_IF_ERROR(Enter(View{view.number, {Member{parts_.worker_id, ""}}}, 0));
    GG_RETURN_IF_ERROR(MakeTrainer());
    trainer_.reset();
    membership_.Close();
    transport_ = std::string(parts_.transports.plain->name());
    ReportPrepared(view);
    carried_ = {.standing = Standing::OfNewcomer(workload_->batch_size())};
    return JobRunState::kAwaitingView;
  }
  GG_RETURN_IF_ERROR(Enter(view, assign_.rank()));
  GG_RETURN_IF_ERROR(MakeWorkload());
  GG_RETURN_IF_ERROR(recovery_->checkpoints().Check(*workload_, *here().reporter));
  if (WritesModel()) GG_RETURN_IF_ERROR(workload_->CheckOutput());
  GG_RETURN_IF_ERROR(MakeTrainer());
  for (const std::string& warning :
       ExchangeWarnings(spec_.exchange, view.size(), plan_.total_steps)) {
    if (here().rank == 0) parts_.log->Warning(warning, {{"job", job_id_}});
  }
  ReportPrepared(view);
  return JobRunState::kStarting;
}

JobRun::Next JobRun::Start() {
  GG_RETURN_IF_ERROR(orders_.WaitForBegin(membership_.start_timeout()));
  phase_ = FailurePhase::kStarting;
  parts_.log->Info("job running", {{"job", job_id_}});
  const TrainingPlan announced = plan_;
  const absl::StatusOr<bool> has_sites = membership_.FindSites(kMinRendezvousTimeout);
  if (!has_sites.ok()) return AfterBrokenTalk(has_sites.status());
  if (spec_.exchange.proportional_batches && here().group != nullptr) {
    if (absl::Status agreed = UseProportionalBatches(); !agreed.ok())
      return AfterBrokenTalk(std::move(agreed));
  } else if (*has_sites) {
    GG_RETURN_IF_ERROR(MakeTrainer());
  }
  JobRecovery::Resumed resumed = recovery_->ResumeSavedModel(announced);
  if (resumed.ok() && !resumed->has_value()) resumed = recovery_->ResumeCheckpoint(announced);
  if (!resumed.ok()) return AfterBrokenTalk(resumed.status());
  Standing start;
  workload_->SkipToStart(start);
  const bool needs_rendezvous =
      workload_->facts().starts_unequal && (here().group != nullptr || start != Standing());
  if (!resumed->has_value() && !needs_rendezvous) return JobRunState::kTraining;
  trainer_.reset();
  carried_ = std::move(*resumed).value_or(Untrained());
  return NextInterval(Occasion::kResume);
}

JobRun::Next JobRun::Train() {
  phase_ = FailurePhase::kTraining;
  recovery_->OnTraining(plan_);
  if (here().group != nullptr) {
    barrier_.emplace(here(), orders_, *parts_.clock,
                     absl::Seconds(spec_.exchange.deadline_seconds));
  }
  const auto and_barrier = [this](auto interrupt) {
    return [this, interrupt](auto... why) {
      (trainer_.get()->*interrupt)(std::move(why)...);
      if (barrier_.has_value()) barrier_->Abort(absl::AbortedError("the view is over"));
      if (here().epochs != nullptr) here().epochs->StopWaiting();
    };
  };
  JobInterrupt interrupt{.stop = and_barrier(&Trainer::Stop),
                         .leave = and_barrier(&Trainer::LeaveView)};
  if (parts_.clock == &RealClock()) {
    interrupt.leave_for =
        [this, leave = and_barrier(&Trainer::LeaveViewWith)](const gossipgrad::v1::NewView& order) {
          const bool changes_shares = order.view().members_size() == here().view.size() &&
                                      FromProto(order.tuning()).shares != tuning_.shares;
          leave(RanksStayingIn(here().view, order.view()), changes_shares);
        };
  }
  const bool writes = recovery_->checkpoints().writes();
  if (writes) orders_.KeepState();
  if (writes || HandsOver()) interrupt.suspend = and_barrier(&Trainer::Suspend);
  orders_.SetInterrupt(std::move(interrupt));
  absl::StatusOr<TrainingOutcome> outcome = trainer_->Run();
  has_met_others_ |= here().view.size() > 1;
  lacks_only_average_ = trainer_->lacks_only_average();
  orders_.SetInterrupt({});
  recovery_->OnTrainingEnded();
  if (!outcome.ok() && !orders_.stop().ok()) membership_.HandOverSamples(trainer_->state());
  using Kind = TrainingOutcome::Kind;
  if (outcome.ok() && outcome->kind == Kind::kFinished) outcome->state = trainer_->state();
  barrier_.reset();
  trainer_.reset();
  ReleaseFreedMemory();  // or the messages of each view would add to those of the last
  GG_RETURN_IF_ERROR(outcome.status());

  if (outcome->kind == Kind::kFinished) {
    result_ = std::move(outcome->result);
    GG_ASSIGN_OR_RETURN(const bool continues, workload_->BeginNextTraining());
    return continues ? NextTraining(std::move(outcome->state)) : JobRunState::kFinishing;
  }
  carried_ = std::move(outcome->state);
  carried_->standing.Leave(view());
  cause_ = std::move(outcome->cause);
  // A worker that is suspended but not stopped hands its model over in the next view.
  if (outcome->kind == Kind::kSuspended && !orders_.stop().ok()) return JobRunState::kStopping;
  if (outcome->kind == Kind::kCheckpointDue) return NextInterval(Occasion::kCheckpoint);
  if (outcome->kind == Kind::kDiverged) here().reporter->OnSickness(cause_);
  if (HasCause(cause_, ErrorCause::kLeaving) && HandsOver() && here().view.size() == 1) {
    // Waiting for a successor would use up the script's grace period, so the model is saved now.
    orders_.KeepState();
    orders_.AllowHandover(false);
  }
  return JobRunState::kAwaitingView;
}

JobRun::Next JobRun::AwaitView() {
  if (!orders_.stop().ok()) return JobRunState::kStopping;
  const absl::StatusOr<gossipgrad::v1::NewView> order = membership_.AwaitView(cause_);
  if (!order.ok()) {
    // A coordinator that returns can resume the job from here.
    if (orders_.stop().ok() && orders_.Away())
      recovery_->SaveLast(*std::exchange(carried_, std::nullopt), orders_.keeps_state());
    return order.status();
  }
  if (order->renew_model()) carried_->standing.has_model = {false};
  // A script's members keep an epoch open until they have heard that all are past it.
  if (Standing& own = carried_->standing;
      order->has_reopen_epoch() && !spec_.runs_script() && own.epoch != Standing::kNoEpoch) {
    own.epoch = std::min(own.epoch, std::max(own.closed, order->reopen_epoch()));
  }
  GG_ASSIGN_OR_RETURN(View view, FromProto(order->view()));
  GG_RETURN_IF_ERROR(Enter(std::move(view), order->rank()));
  tuning_ = FromProto(order->tuning());
  parts_.log->Info(
      "job continues with other members",
      {{"job", job_id_},
       {"view", absl::StrCat(here().view.number)},
       {"rank", absl::StrCat(here().rank)},
       {"workers", absl::StrCat(here().view.size())},
       {"tuning", TuningText(tuning_)},
       {"reason", cause_.ok() ? "not a member of the job yet" : std::string(cause_.message())}});
  if (parts_.transfers != nullptr) {
    if (order->left_in_order()) membership_.AwaitWritersFiles();
    parts_.transfers->SetWriter(here().rank == 0, here().view.number,
                                [this] { return orders_.stop(); });
  }
  if (order->left_in_order()) membership_.InheritSamples(carried_->standing, workload_->samples());
  occasion_ = Occasion::kNewView;
  return JobRunState::kRendezvous;
}

JobRun::Next JobRun::Rendezvous() {
  const auto broken = [this](const absl::Status& status) {
    return AfterBrokenTalk(Annotate(status, "rendezvous with the other members"));
  };
  absl::Duration timeout =
      std::max({kMinRendezvousTimeout, absl::Seconds(spec_.exchange.collective_seconds),
                spec_.runs_script() ? absl::Seconds(spec_.script.step_timeout_seconds)
                                    : kSlowestEvaluation * carried_->evaluation});
  if (const auto has_sites = membership_.FindSites(timeout); !has_sites.ok())
    return broken(has_sites.status());
  const bool lost_slices = occasion_ == Occasion::kSlicesLost;
  if (lost_slices) occasion_ = Occasion::kNewView;
  if (occasion_ == Occasion::kNewView) {
    JobRecovery::Resumed resumed = recovery_->ResumeCheckpoint(plan_);
    if (!resumed.ok()) return broken(resumed.status());
    // With this code the coordinator starts the job again, as spec.checkpoint.restarts allows.
    if (lost_slices && !resumed->has_value())
      return absl::UnavailableError(absl::StrCat(kSlicesLost, ", and no member has a checkpoint"));
    if (resumed->has_value()) carried_ = *std::move(resumed);
  }
  Standing own = carried_->standing;
  if (!recovery_->trained() && here().samples != nullptr) here().samples->OnRestored(own);
  if (occasion_ == Occasion::kCheckpoint) {
    ++own.checkpoints;
    own.writing = recovery_->checkpoints().writing();
    timeout = kCheckpointPatience;
  }
  absl::StatusOr<Standing> all = membership_.Rendezvous(own, workload_->samples(), timeout);
  carried_->standing.epoch = own.epoch;
  if (!all.ok()) return broken(all.status());
  if (absl::Status compared = CompareMembers(*all, timeout); !compared.ok())
    return broken(compared);
  if (workload_->facts().starts_unequal && all->epoch == 0 &&
      all->SamplesRead(workload_->samples()) == 0 &&
      std::ranges::count(all->has_model, true) == 0) {
    all->has_model.front() = true;  // the run begins with the initial weights of rank 0
    workload_->SkipToStart(*all);
  }
  if (AlgorithmOf(spec_.exchange.algorithm).splits_layers &&
      std::ranges::count(all->has_model, true) == 0)
    return ReturnToCheckpoint();
  // The first member with a replica speaks for all; rank 0 may have none.
  const auto first =
      std::find(all->has_model.begin(), all->has_model.end(), true) - all->has_model.begin();
  for (const std::string& change : recovery_->checkpoints().TakeChanges()) {
    if (here().rank == first) here().reporter->OnResumeChanged(carried_->step, change);
  }
  if (occasion_ == Occasion::kCheckpoint) {
    all->CloseEpochs();
    recovery_->SaveAtRendezvous(*carried_, *all);
  }
  if (occasion_ == Occasion::kNewView && WritesModel()) {
    // The user has time to fix it, so what was trained is not thrown away.
    if (const absl::Status output = workload_->CheckOutput(); !output.ok())
      here().reporter->OnModelTrouble(output);
  }
  recovery_->OnRendezvous(*all);
  GG_RETURN_IF_ERROR(MakeTrainer({}, *std::move(all)));
  if (occasion_ == Occasion::kNewView) {
    if (!plan_.note.empty()) parts_.log->Warning(plan_.note, {{"job", job_id_}});
    ReportPrepared(here().view);
  }
  return JobRunState::kTraining;
}

absl::Status JobRun::CompareMembers(const Standing& all, absl::Duration timeout) {
  const JobSpec wanted =
      TunedForView(spec_, tuning_, here().view.size(), /*all_mix_momentum=*/true);
  return workload_->CompareMembers(all, wanted.exchange, [&](std::vector<uint64_t>& traits) {
    return membership_.KeepCommon(traits, timeout);
  });
}

JobRun::Next JobRun::Finish() {
  using Model = JobReporter::Model;
  // The others keep theirs in case that rank 0 is lost at the very end.
  const Model model = WritesModel()                ? Model::kWritten
                      : spec_.model.output.empty() ? Model::kDropped
                                                   : Model::kKept;
  if (model == Model::kWritten) GG_RETURN_IF_ERROR(WriteModel());
  recovery_->checkpoints().Finish();
  GG_RETURN_IF_ERROR(FinishUploads(model == Model::kWritten));
  const std::string steps = absl::StrCat(result_.steps);
  const std::string seconds = absl::StrCat(result_.train_seconds);
  if (spec_.runs_script() || result_.regression) {
    parts_.log->Info("job finished",
                     {{"job", job_id_}, {"steps", steps}, {"train_seconds", seconds}});
  } else {
    parts_.log->Info("job finished",
                     {{"job", job_id_},
                      {"steps", steps},
                      {"train_seconds", seconds},
                      {"replica_accuracy", absl::StrCat(result_.replica_accuracy)}});
  }
  here().reporter->Finished(result_, model);
  orders_.AllowHandover(false);
  if (model == Model::kKept && orders_.WaitToWriteModel()) {
    GG_RETURN_IF_ERROR(WriteModel());
    GG_RETURN_IF_ERROR(FinishUploads(/*with_model=*/true));
    here().reporter->Finished(result_, Model::kWritten);
  }
  recovery_.reset();
  workload_.reset();
  placed_.reset();
  if (here().group != nullptr) orders_.WaitForRelease(kLinger);
  return JobRunState::kFinished;
}

JobRun::Next JobRun::Stop() {
  if (carried_.has_value()) membership_.HandOverSamples(*carried_);
  if (carried_.has_value() && orders_.suspended())
    recovery_->SaveLast(*std::move(carried_), orders_.keeps_state());
  if (parts_.transfers != nullptr) membership_.HandOverFiles();
  return JobRunState::kStopped;
}

JobRun::Next JobRun::NextInterval(Occasion occasion) {
  if (!orders_.stop().ok()) return JobRunState::kStopping;
  View view = here().view;
  ++view.section;
  GG_RETURN_IF_ERROR(Enter(std::move(view), here().rank));
  occasion_ = occasion;
  return JobRunState::kRendezvous;
}

JobRun::Next JobRun::NextTraining(TrainingState last) {
  recovery_->checkpoints().Finish();
  MakeRecovery();
  GG_RETURN_IF_ERROR(recovery_->checkpoints().Check(*workload_, *here().reporter));
  const std::vector batches(here().view.members.size(), workload_->batch_size());
  GG_ASSIGN_OR_RETURN(plan_, workload_->Plan(SamplesOfStep(workload_->share_rule(), batches, {})));
  ReportPrepared(here().view);
  const uint64_t checkpoints = std::exchange(last.standing, Untrained().standing).checkpoints;
  carried_ = std::move(last);
  carried_->standing.checkpoints = checkpoints;
  return NextInterval(Occasion::kNewView);
}

JobRun::Next JobRun::ReturnToCheckpoint() {
  if (!recovery_->checkpoints().writes()) {
    return absl::FailedPreconditionError(absl::StrCat(
        kSlicesLost,
        ": set spec.checkpoint.folder, or a spec.exchange.group_size that leaves several groups"));
  }
  if (here().rank == 0) {
    here().reporter->OnResumeChanged(
        carried_->step, absl::StrCat(kSlicesLost, ": the job returns to its newest checkpoint"));
  }
  recovery_->checkpoints().Finish();
  MakeRecovery();  // as of a worker that has not trained
  return NextInterval(Occasion::kSlicesLost);
}

JobRun::Next JobRun::AfterBrokenTalk(absl::Status status) {
  if (!IsMembershipChange(status)) return status;
  trainer_.reset();
  if (!carried_.has_value()) carried_ = Untrained();
  cause_ = std::move(status);
  return JobRunState::kAwaitingView;
}

TrainingState JobRun::Untrained() const {
  return {.standing = {.has_model = {!workload_->facts().starts_unequal},
                       .batches = {workload_->batch_size()}}};
}

absl::Status JobRun::Enter(View view, Rank rank) {
  GG_RETURN_IF_ERROR(membership_.Enter(std::move(view), rank));
  // Before the first message: the state of a connection would soon be stale.
  transport_ = here().reporter->TransportText();
  return absl::OkStatus();
}

absl::Status JobRun::MakeWorkload() {
  const int members = assign_.view().members_size();
  const bool resumes = spec_.runs_script() && !assign_.joins() &&
                       (!assign_.first_start() || !spec_.checkpoint.resume_from.empty());
  GG_ASSIGN_OR_RETURN(
      workload_,
      parts_.make_workload(
          {.parts = parts_,
           .job_id = job_id_,
           .spec = spec_,
           .device = *device_,
           .rank = assign_.joins() ? members : assign_.rank(),
           .size = assign_.joins() ? members + 1 : members,
           .view = assign_.first_start() ? 1 : assign_.view().number(),
           .joins = assign_.joins(),
           .group = assign_.joins() ? nullptr : here().group.get(),
           .may_continue = [this] { return orders_.stop(); },
           .may_wait_for_members =
               [this] { return orders_.MayWaitForMembers(membership_.start_timeout()); },
           .warn =
               [this](const std::string& text) {
                 if (assign_.rank() == 0) here().reporter->OnDataWarning(text);
               },
           .bind_thread = [this] { placed_.emplace(parts_.compute.PlacementFor(spec_.workers)); },
           .on_thread_start = [this] { UnbindThread(); },
           .secrets = {assign_.secrets().begin(), assign_.secrets().end()},
           .resumes = resumes,
           .set_up_results =
               resumes ? StoredSetUpResults(spec_, job_id_) : assign_.set_up_results()}));
  MakeRecovery();
  return absl::OkStatus();
}

void JobRun::MakeRecovery() {
  recovery_.emplace(parts_, assign_, spec_, *workload_, membership_, [this] { UnbindThread(); });
}

void JobRun::UnbindThread() {
  if (placed_.has_value()) placed_->Leave();
}

absl::Status JobRun::MakeTrainer(std::vector<int64_t> batches, std::optional<Standing> standing) {
  trainer_.reset();
  here().reporter->set_counts_rounds(workload_->facts().rounds);
  TrainerContext context{
      .view = {.spec = spec_,
               .size = here().view.size(),
               .rank = here().rank,
               .batches = std::move(batches),
               .group = here().group.get(),
               .transport = std::string(parts_.transports.plain->name()),
               .clock = parts_.clock,
               .metrics = parts_.metrics,
               .reporter = here().reporter.get(),
               .witness = here().samples.get(),
               .standing = std::move(standing),
               .number = here().view.number,
               .tuning = tuning_},
      .workload = workload_.get(),
      .carried = std::exchange(carried_, std::nullopt).value_or(TrainingState()),
      .may_finish = [this] { return orders_.MayFinishStep(); },
      .save = [this](const TrainingState& state) { recovery_->SaveInPassing(state); },
      .barrier = [this] { return barrier_->AllHaveCome(); },
      .probes_link = true,
      .is_first = !has_met_others_ && tuning_ == ExchangeTuning()};
  if (spec_.checkpoint.time_share > 0) {
    context.is_time_to_save = [this](absl::Duration in) {
      return recovery_->IsTimeToSave(in, !orders_.Away());
    };
    context.after_step = [this](const TrainingState& state) { recovery_->OnStep(state); };
    context.save_alone = [this](const TrainingState& state) { recovery_->SaveAlone(state); };
    context.saved_by_other = [this] { return orders_.last_checkpoint(); };
  }
  if (pauses_.has_value()) {
    context.paused = [this] { return pauses_->Total(); };
    context.core_wait = [pid = workload_->facts().compute_pid] { return CoreWait(pid); };
  }
  if (spec_.workers.partition == "pause-minority")
    context.cut_off = [this] { return membership_.CutOff(); };
  GG_ASSIGN_OR_RETURN(trainer_, Trainer::Make(std::move(context)));
  plan_ = trainer_->plan();
  return absl::OkStatus();
}

absl::Status JobRun::UseProportionalBatches() {
  trainer_.reset();
  std::vector<int64_t> batches;
  const auto choose = [&](double own, int64_t min_size) -> absl::StatusOr<int64_t> {
    GG_ASSIGN_OR_RETURN(const std::vector<float> speeds, membership_.ShareSpeeds(*device_, own));
    GG_ASSIGN_OR_RETURN(batches, ShareBatches(speeds, spec_.train.batch_size, min_size));
    parts_.log->Info("batches in proportion to speed",
                     {{"samples_per_second", absl::StrCat(own)},
                      {"batch_sizes_by_rank", absl::StrJoin(batches, ",")}});
    return batches[static_cast<size_t>(here().rank)];
  };
  // Measured now that all are here: a worker is as fast as it is next to the others.
  GG_RETURN_IF_ERROR(workload_->FitBatchToSpeed(
      *parts_.clock, [this] { return orders_.stop(); }, choose));
  return MakeTrainer(std::move(batches));
}

void JobRun::ReportPrepared(const View& view) {
  const WorkloadFacts facts = workload_->facts();
  gossipgrad::v1::WorkerMessage message;
  gossipgrad::v1::Prepared& prepared = *message.mutable_prepared();
  prepared.set_job_id(job_id_);
  prepared.set_view(view.number);
  prepared.set_data_fingerprint(facts.data);
  prepared.set_model_fingerprint(facts.model);
  prepared.set_model_file_checksum(facts.model_file);
  prepared.set_schedule_fingerprint(FingerprintOfSchedule(spec_, view));
  prepared.set_parameter_count(workload_->arena().parameter_count());
  prepared.set_sends_16_bits(facts.sends_16_bits);
  prepared.set_steps_per_epoch(plan_.steps_per_epoch);
  prepared.set_total_steps(plan_.total_steps);
  prepared.set_epochs(plan_.ends.size());
  prepared.set_training(facts.training);
  prepared.mutable_traits()->insert(facts.traits.begin(), facts.traits.end());
  prepared.set_device(facts.device);
  if (std::ranges::contains(view.members | std::views::take(kRanksWithSetUpResults),
                            parts_.worker_id, &Member::worker_id))
    prepared.set_set_up_results(facts.set_up_results);
  prepared.set_rounds(facts.rounds);
  prepared.set_mixes_momentum(facts.mixes_momentum);
  prepared.set_transport(transport_);
  parts_.log->Info("job prepared",
                   {{"job", job_id_},
                    {"parameters", absl::StrCat(prepared.parameter_count())},
                    {"steps", absl::StrCat(plan_.total_steps)},
                    {"device", facts.device.empty() ? std::string(device_->name()) : facts.device},
                    {"precision", spec_.train.precision},
                    {"transport", transport_}});
  parts_.send(std::move(message));
}

std::string JobRun::SaveOwnReplica() {
  // Under a name of its own: several members may get here, and none has the job's result.
  std::filesystem::path path = spec_.model.output;
  path.replace_extension(absl::StrCat("rank-", here().rank, path.extension().string()));
  const absl::Status written = workload_->WriteOutput(path.string());
  return absl::StrCat("without a final average, this worker's own replica ",
                      written.ok() ? "is in " + path.string() : "is lost: ", written.message());
}

absl::Status JobRun::FinishUploads(bool with_model) {
  if (parts_.transfers == nullptr) return absl::OkStatus();
  absl::Status stopped;
  GG_RETURN_IF_ERROR(
      parts_.transfers->Finish(with_model, [&] { return stopped = orders_.stop(); }));
  // Another member can still deliver the model.
  return here().group != nullptr ? stopped : absl::OkStatus();
}

absl::Status JobRun::WriteModel() {
  GG_RETURN_IF_ERROR(workload_->WriteOutput(spec_.model.output));
  parts_.log->Info("model written", {{"job", job_id_}, {"path", spec_.model.output}});
  return absl::OkStatus();
}

}  // namespace gg
