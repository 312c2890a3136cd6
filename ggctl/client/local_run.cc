// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/local_run.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/clock.h"
#include "core/status.h"
#include "ggctl/client/follow.h"
#include "ggctl/client/job_follower.h"
#include "ggctl/cluster/child_process.h"
#include "ggctl/cluster/local_cluster.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/jobfile/environment.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/output.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/shell_word.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/job_report.h"
#include "platform/file.h"
#include "platform/gpu/nvidia.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr absl::Duration kCoordinatorStart = absl::Seconds(20);
// A worker that has not registered by then is frozen: a healthy one needs a fraction of a second.
constexpr absl::Duration kRegistration = absl::Seconds(30);
constexpr absl::Duration kStopGrace = absl::Seconds(3);
// The same where workers write a checkpoint: a little more than they give themselves (gg-worker --grace-seconds).
constexpr absl::Duration kStopGraceWithCheckpoint = absl::Seconds(28);
// After a child died: how long the coordinator may take to notice and to say what becomes of the
// job.
constexpr absl::Duration kVerdict = absl::Seconds(4);
// The same while the job still waits for workers: then no worker of it is lost, and the wait would
// be for nothing.
constexpr absl::Duration kVerdictWhenPending = absl::Milliseconds(500);
// A coordinator that answers nothing for this long is given up, and the training with it. A machine that swaps, or whose processors
// the workers have taken, holds it up for many seconds.
constexpr absl::Duration kSilence = absl::Seconds(60);
// The same where the kernel says that it is stopped, not merely busy.
constexpr absl::Duration kSilenceWhenStopped = absl::Seconds(6);
// Processes have less time to end in order when the coordinator no longer takes part.
constexpr absl::Duration kStopGraceAfterSilence = absl::Seconds(2);
// A connection that breaks tells of a death before the kernel does.
constexpr absl::Duration kDeathAfterDisconnect = absl::Seconds(1);
constexpr size_t kTailLines = 15;
constexpr absl::Duration kScriptOutputPoll = absl::Milliseconds(50);

// For a cluster that cannot even be prepared.
ExitCode CodeOfPreparing(const absl::Status& status) {
  return absl::IsInvalidArgument(status) ? ExitCode::kUsage : ExitCode::kGeneral;
}

// What a job failed for that was given to it (a missing or damaged data file, an impossible combination) is on this machine, and for its user
// to set right: no script should try again.
ExitCode CodeOfJob(const v1::Job& job) {
  const ExitCode code = ExitCodeOf(job);
  if (code != ExitCode::kJobFailed) return code;
  switch (static_cast<absl::StatusCode>(job.failure_code())) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kDataLoss:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kPermissionDenied:
      return ExitCode::kUsage;
    default:
      return code;
  }
}

// Where a run that did not end well has left checkpoints.
void TellHowToGoOn(Session& session, const JobSpec& spec, const std::string& job_id) {
  namespace fs = std::filesystem;
  if (spec.checkpoint.folder.empty()) return;
  const fs::path run = fs::path(spec.checkpoint.folder) / absl::StrCat(spec.name, "-", job_id);
  std::error_code error;
  for (fs::directory_iterator at(run, error), end; !error && at != end; at.increment(error)) {
    if (!absl::StartsWith(at->path().filename().string(), "checkpoint-")) continue;
    session.Hint(absl::StrCat(
        "to resume from its checkpoints, add to the same command: --set ",
        ShellWord(absl::StrCat("checkpoint.resume_from=", EscapeVariables(run.string())))));
    return;
  }
}

// Empty where there are none to hand out: then the workers say what is missing.
std::vector<std::string> GpusForWorkers(Session& session, const JobSpec& spec) {
  // A script sees all GPUs and picks one by its local rank, as under torchrun.
  if (spec.workers.device != "cuda" || spec.runs_script()) return {};
  auto gpus = VisibleGpus(std::getenv(kVisibleGpusVariable));
  if (!gpus.ok()) {
    if (spec.workers.max > 1) {
      session.Warn(
          absl::StrCat("all workers use the first GPU unless CUDA_VISIBLE_DEVICES lists others: ",
                       gpus.status().message()));
    }
    return {};
  }
  if (!gpus->empty() && std::cmp_less(gpus->size(), spec.workers.max)) {
    session.Warn(absl::StrCat(spec.workers.max, " workers share ", gpus->size(),
                              gpus->size() == 1 ? " GPU" : " GPUs",
                              ", which is slower than one worker per GPU"));
  }
  return *std::move(gpus);
}

class Run {
 public:
  Run(Session& session, const JobSpec& spec, const LocalRunOptions& options, Signals* signals)
      : session_(session),
        spec_(spec),
        options_(options),
        signals_(*signals),
        // A block that is drawn over itself would erase the script's lines.
        view_(MakeProgressView(
            spec.runs_script() && options.script_output != ScriptConsole::Mode::kNone
                ? Terminal()
                : session.err_terminal,
            session.err)),
        script_(options.script_output, options.script_to_err ? session.err : session.out,
                session.err) {}

  RunOutcome Execute() {
    const absl::Time begin = RealClock().Now();
    outcome_.workers = static_cast<int>(spec_.workers.max);
    *outcome_.job.mutable_spec() = ToProto(spec_);
    const ExitCode code = RunCluster();
    outcome_.wall_seconds = absl::ToDoubleSeconds(RealClock().Now() - begin);
    outcome_.exit_code = static_cast<int>(code);
    return std::move(outcome_);
  }

 private:
  ExitCode RunCluster() {
    LocalClusterOptions cluster_options;
    cluster_options.bin_folder = options_.bin_folder;
    cluster_options.log_folder = options_.log_folder;
    cluster_options.keep_logs = options_.keep_logs;
    cluster_options.workers = outcome_.workers;
    cluster_options.topology = options_.topology;
    // Between processes of one machine it is no faster: only where the job is there to try it.
    if (spec_.workers.transport == "rdma") cluster_options.rdma = "*";
    cluster_options.threads = static_cast<int>(spec_.workers.threads);
    cluster_options.gpus = GpusForWorkers(session_, spec_);
    cluster_options.scripts = spec_.runs_script();
    auto prepared = LocalCluster::Prepare(cluster_options, &signals_);
    if (!prepared.ok()) {
      return Failed(CodeOfPreparing(prepared.status()), std::string(prepared.status().message()));
    }
    cluster_ = *std::move(prepared);
    outcome_.threads_per_worker = cluster_->threads();
    ExitCode code = StartAndTrain();
    view_->Finish();
    if (!options_.report.empty() && IsFinal(outcome_.job.state())) {
      const ExitCode written = WriteLocalReport();
      if (code == ExitCode::kOk) code = written;
    }
    client_.reset();  // an open connection would hold up the coordinator's shutdown
    const bool keeps = !spec_.checkpoint.folder.empty();
    cluster_->Stop(interrupts_scripts_ ? SIGINT : SIGTERM,
                   interrupts_scripts_ ? kScriptInterruptGrace + kStopGrace
                   : keeps             ? kStopGraceWithCheckpoint
                   : silent_           ? kStopGraceAfterSilence
                                       : kStopGrace,
                   [this] { script_.Show(outcome_.job); });
    script_.ShowRest(outcome_.job);
    if (code != ExitCode::kInterrupted) script_.ShowFailures(outcome_.job);
    if (!outcome_.culprit.empty() && code != ExitCode::kOk) ShowTail();
    if (options_.keep_logs)
      session_.Hint(absl::StrCat("logs and store are in ", cluster_->folder()));
    if (!options_.log_folder.empty())
      session_.Hint(absl::StrCat("logs are in ", options_.log_folder));
    cluster_.reset();
    return code;
  }

  ExitCode WriteLocalReport() {
    // Without a history, the curves have a point for each epoch.
    const v1::JobHistory history = client_->History(outcome_.job.id()).value_or(v1::JobHistory());
    const std::string html = ReportToHtml(
        {outcome_.job, history, "Made by ggctl " GG_VERSION " with: ggctl local run --report."});
    if (const absl::Status written = WriteOutFile(options_.report, html); !written.ok()) {
      return session_.Fail(written);
    }
    session_.Hint(absl::StrCat("the report is in ", options_.report));
    return ExitCode::kOk;
  }

  ExitCode StartAndTrain() {
    if (const absl::Status started = cluster_->StartCoordinator(kCoordinatorStart); !started.ok()) {
      if (absl::IsCancelled(started)) return Interrupted();
      SetCulprit(*cluster_->processes().front());
      return Failed(ExitCode::kUnavailable,
                    absl::StrCat("the coordinator did not start: ", started.message()));
    }
    client_.emplace(cluster_->address(), kSilence, Tls::Open(cluster_->user_tls(), {Role::kAdmin}));
    auto job = client_->Submit(spec_, NewRequestId(), /*validate_only=*/false);
    if (!job.ok()) {
      if (LostCoordinator(job.status())) return CoordinatorLost(job.status());
      NoteDeaths();
      outcome_.state = "Failed";
      outcome_.reason = std::string(job.status().message());
      return session_.Fail(job.status());
    }
    outcome_.job = *std::move(job);
    // Not before: while they start, a busy machine may leave the coordinator no time to answer.
    if (const absl::Status started = cluster_->StartWorkers(); !started.ok()) {
      return Failed(ExitCode::kGeneral, std::string(started.message()));
    }
    for (const auto& process : cluster_->processes()) {
      if (spec_.runs_script() && process->is_worker())
        script_.AddWorker(process->name, process->log_path);
    }
    return Train();
  }

  ExitCode Train() {
    JobFollower follower(&*client_, outcome_.job.id());
    absl::Time verdict_deadline = absl::InfiniteFuture();
    absl::Time registered_by = RealClock().Now() + kRegistration;
    while (true) {
      const int signal = signals_.Wait(
          spec_.runs_script() ? kScriptOutputPoll : absl::Milliseconds(500), follower.fd());
      const absl::Time now = RealClock().Now();
      JobFollower::Update update = follower.Take();
      if (update.job.has_value()) {
        outcome_.job = *std::move(update.job);
        view_->Update(outcome_.job, now);
      } else {
        view_->Tick(now);
      }
      script_.Show(outcome_.job);
      if (update.ended && update.status.ok()) return Ended();
      interrupts_scripts_ = signal == SIGINT && spec_.runs_script();
      if (Signals::IsStop(signal)) return Interrupted();
      NoteDeaths();
      if (!cluster_->coordinator_runs()) return CoordinatorDied();
      if (!outcome_.culprit.empty()) {
        if (GoesOnWithout()) {
          TellDeaths();
          verdict_deadline = absl::InfiniteFuture();
        } else if (verdict_deadline == absl::InfiniteFuture()) {
          const bool pending = outcome_.job.state() == v1::JOB_STATE_PENDING;
          verdict_deadline = now + (pending ? kVerdictWhenPending : kVerdict);
        }
      }
      if (update.silent > absl::ZeroDuration()) {
        if (update.ended || update.silent >= Patience()) return CoordinatorSilent();
        registered_by = now + kRegistration;  // no worker is to blame for this time
      }
      if (update.ended) return CoordinatorLost(update.status);
      if (now >= verdict_deadline) return Failed(ExitCode::kJobFailed, outcome_.culprit);
      const bool pending = outcome_.job.state() == v1::JOB_STATE_PENDING;
      if (pending && now >= registered_by) return NotStarted();
    }
  }

  absl::Duration Patience() const {
    return IsStopped(cluster_->processes().front()->pid) ? kSilenceWhenStopped : kSilence;
  }

  // The job still waits for workers, though all of them were started long ago.
  ExitCode NotStarted() {
    const auto known = client_->ListWorkers();
    if (!known.ok()) return CoordinatorLost(known.status());
    std::vector<std::string> missing;
    for (const auto& process : cluster_->processes()) {
      const bool there = !process->is_worker() ||
                         std::any_of(known->begin(), known->end(), [&](const v1::WorkerStatus& w) {
                           return w.worker_id() == process->name;
                         });
      if (there) continue;
      if (missing.empty()) SetCulprit(*process);
      missing.push_back(process->ToString());
    }
    if (missing.empty()) return Failed(ExitCode::kJobFailed, outcome_.job.reason());
    return Failed(ExitCode::kJobFailed,
                  absl::StrCat(absl::StrJoin(missing, ", "), " did not register within ",
                               absl::FormatDuration(kRegistration)));
  }

  // The job is in a final state.
  ExitCode Ended() {
    outcome_.state = StateName(outcome_.job.state());
    outcome_.reason = outcome_.job.state() == v1::JOB_STATE_SUCCEEDED ? "" : outcome_.job.reason();
    if (outcome_.job.state() == v1::JOB_STATE_SUCCEEDED) TellDeaths();
    if (outcome_.job.state() == v1::JOB_STATE_FAILED) {
      // A worker that dies takes its last words with it; its exit may arrive a moment after the
      // coordinator's verdict.
      signals_.Wait(absl::Milliseconds(200));
      NoteDeaths();
      script_.Show(outcome_.job);
      view_->Finish();
      session_.Fail(ExitCode::kJobFailed,
                    absl::StrCat("job/", spec_.name, " failed: ", outcome_.reason));
      if (!outcome_.culprit.empty()) session_.Hint(absl::StrCat("  ", outcome_.culprit));
    }
    return CodeOfJob(outcome_.job);
  }

  static bool LostCoordinator(const absl::Status& status) {
    return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
           absl::IsCancelled(status);
  }

  // A call to the coordinator ended with `status`: because it died, because it is frozen, or for
  // what it says.
  ExitCode CoordinatorLost(const absl::Status& status) {
    const absl::Time deadline = RealClock().Now() + kDeathAfterDisconnect;
    while (RealClock().Now() < deadline) {
      NoteDeaths();
      if (!cluster_->coordinator_runs()) return CoordinatorDied();
      if (absl::IsDeadlineExceeded(status)) return CoordinatorSilent();
      if (Signals::IsStop(signals_.Wait(absl::Milliseconds(50)))) return Interrupted();
    }
    return Failed(ExitCode::kUnavailable,
                  absl::StrCat("lost track of the job: ", status.message()));
  }

  ExitCode CoordinatorSilent() {
    silent_ = true;
    SetCulprit(*cluster_->processes().front());
    absl::StrAppend(&outcome_.culprit, " does not answer");
    return Failed(ExitCode::kUnavailable, absl::StrCat("the ", outcome_.culprit));
  }

  ExitCode CoordinatorDied() {
    SetCulprit(*cluster_->processes().front());
    return Failed(ExitCode::kUnavailable, absl::StrCat("the ", outcome_.culprit));
  }

  ExitCode Interrupted() {
    view_->Finish();
    outcome_.state = "Cancelled";
    outcome_.reason = "interrupted";
    session_.Hint("interrupted: stopping all processes");
    if (interrupts_scripts_) session_.Hint("waiting for the scripts; Ctrl-C again kills them");
    return ExitCode::kInterrupted;
  }

  ExitCode Failed(ExitCode code, std::string reason) {
    view_->Finish();
    outcome_.state = "Failed";
    outcome_.reason = reason;
    return session_.Fail(code, absl::StrCat("job/", spec_.name, " failed: ", reason));
  }

  // Children that have ended and should not have. The first one is the culprit: others may only
  // follow it.
  void NoteDeaths() {
    for (const LocalProcess* process : cluster_->Reap()) {
      if (outcome_.culprit.empty()) SetCulprit(*process);
      dead_.push_back(process->ToString());
    }
  }

  // Whether the job can do without the workers that have ended; the coordinator has the last word. Before it trains it needs all.
  bool GoesOnWithout() const {
    const v1::JobState state = outcome_.job.state();
    const int64_t left = std::count_if(
        cluster_->processes().begin(), cluster_->processes().end(),
        [](const auto& process) { return process->is_worker() && !process->exit.has_value(); });
    return (state == v1::JOB_STATE_RUNNING || state == v1::JOB_STATE_COMPLETING) &&
           spec_.workers.lost == "continue" && left >= std::max<int64_t>(spec_.workers.min_left, 1);
  }

  void TellDeaths() {
    if (dead_.empty()) return;
    view_->Finish();
    for (const std::string& process : dead_)
      session_.Warn(absl::StrCat(process, ": the others continue"));
    dead_.clear();
    outcome_.culprit.clear();
  }

  void SetCulprit(const LocalProcess& process) {
    outcome_.culprit = process.ToString();
    culprit_log_ = process.log_path;
    culprit_name_ = process.name;
  }

  void ShowTail() {
    const std::vector<std::string> tail = LogTail(culprit_log_, kTailLines);
    session_.Hint(absl::StrCat("last lines of ", culprit_name_, tail.empty() ? ": <none>" : ":"));
    for (const std::string& line : tail) session_.Hint(absl::StrCat("  | ", line));
  }

  Session& session_;
  const JobSpec& spec_;
  const LocalRunOptions& options_;
  Signals& signals_;
  std::unique_ptr<ProgressView> view_;
  ScriptConsole script_;  // has no workers unless the job runs a script
  std::unique_ptr<LocalCluster> cluster_;
  std::optional<JobClient> client_;
  RunOutcome outcome_;
  std::string culprit_log_, culprit_name_;
  std::vector<std::string> dead_;    // processes that ended by themselves, not told yet
  bool silent_ = false;              // the coordinator froze
  bool interrupts_scripts_ = false;  // Ctrl-C ends a script job
};

}  // namespace

void AddScriptOutputOption(CLI::App& app, ScriptConsole::Mode* mode) {
  using Mode = ScriptConsole::Mode;
  app.add_option_function<std::string>(
         "--script-output",
         [mode](const std::string& name) {
           *mode = name == "first" ? Mode::kFirst : name == "all" ? Mode::kAll : Mode::kNone;
         },
         "Whose script output to show: first = the lowest rank alive; all = every worker, with its "
         "name; none")
      ->check(CLI::IsMember({"first", "all", "none"}))
      ->default_str(*mode == Mode::kFirst ? "first"
                    : *mode == Mode::kAll ? "all"
                                          : "none");
}

ExitCode CheckLocalRun(Session& session, const LocalRunOptions& options) {
  LocalClusterOptions cluster;
  cluster.bin_folder = options.bin_folder;
  const absl::Status status = LocalCluster::Check(cluster);
  if (status.ok()) return ExitCode::kOk;
  return session.Fail(CodeOfPreparing(status), std::string(status.message()));
}

RunOutcome RunOnce(Session& session, const JobSpec& spec, const LocalRunOptions& options,
                   Signals* signals) {
  return Run(session, spec, options, signals).Execute();
}

ExitCode LocalRun(Session& session, const JobSpec& spec, const LocalRunOptions& options) {
  if (const ExitCode code = CheckLocalRun(session, options); code != ExitCode::kOk) return code;
  if (!options.report.empty()) {
    const absl::Status writable = platform::CheckWritable(options.report, 0);
    if (!writable.ok())
      return session.Fail(ExitCode::kUsage, absl::StrCat("--report: ", writable.message()));
  }
  Signals signals;
  const RunOutcome outcome = RunOnce(session, spec, options, &signals);
  const ExitCode code = static_cast<ExitCode>(outcome.exit_code);
  if (code != ExitCode::kOk) TellHowToGoOn(session, spec, outcome.job.id());
  if (IsDocument(options.output)) {
    WriteDocument(session, OutcomeToJson(outcome), options.output);
  } else if (code == ExitCode::kOk) {
    session.Print(Summary(outcome.job));
  }
  return code;
}

}  // namespace gg
