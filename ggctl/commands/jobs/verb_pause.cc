// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "ggctl/client/delivery.h"
#include "ggctl/client/follow.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/output/changed_job.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/ddp_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

struct PauseOptions {
  std::string name, reason, output, timeout = "0";
  bool wait = false;
};

// Until the next checkpoint is due, by the pace so far; negative = not known.
double SecondsToCheckpoint(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  if (p.eta_seconds() < 0 || p.step() == 0 || p.step() >= p.total_steps() || !(p.epoch() > 0))
    return -1;
  const v1::CheckpointSpec& spec = job.spec().checkpoint();
  if (spec.every_steps() == 0 && spec.every_epochs() == 0) return -1;  // It takes one at once.
  const double step = static_cast<double>(p.step()), total = static_cast<double>(p.total_steps());
  const auto next = [](double done, int64_t every) {
    return (std::floor(done / static_cast<double>(every)) + 1) * static_cast<double>(every);
  };
  double due = total;
  if (spec.every_steps() > 0) due = std::min(due, next(step, spec.every_steps()));
  if (spec.every_epochs() > 0)
    due = std::min(due, next(p.epoch(), spec.every_epochs()) * step / p.epoch());
  return (due - step) / (total - step) * p.eta_seconds();
}

// Returns whether the job is paused at a checkpoint that has yet to reach the coordinator.
bool LacksUpload(const v1::Job& job) {
  const auto whole =
      std::find_if(job.checkpoints().rbegin(), job.checkpoints().rend(),
                   [](const v1::Checkpoint& one) { return one.replicas() == one.workers(); });
  return job.state() == v1::JOB_STATE_PAUSED && job.spec().checkpoint().upload() &&
         whole != job.checkpoints().rend() && !whole->uploaded();
}

std::string Told(const v1::Job& job) {
  if (!IsPausing(job)) return LacksUpload(job) ? job.reason() : "paused";
  if (RunsDdp(job)) return "pauses " + WhenDdpStops(job);
  const double seconds = SecondsToCheckpoint(job);
  return absl::StrCat("pauses at its next checkpoint",
                      seconds < 0 ? "" : absl::StrCat(", in about ", ShortDuration(seconds)));
}

// Its workers' machines are still needed.
bool IsUploading(const v1::Job& job) {
  if (!LacksUpload(job)) return false;
  return std::none_of(job.events().begin(), job.events().end(),
                      [](const v1::JobEvent& event) { return event.reason() == "UploadFailed"; });
}

// Why the job trains on.
std::string WhyNotPaused(const v1::Job& job) {
  for (auto event = job.events().rbegin(); event != job.events().rend(); ++event) {
    if (event->reason() == "NotPaused") return event->message();
  }
  return StateName(job.state());
}

// Until the job has come to its checkpoint, with how it is then in `*job`.
ExitCode AwaitPause(Session& session, Signals* signals, JobClient* client, absl::Duration timeout,
                    v1::Job* job) {
  session.Hint(absl::StrCat("job/", job->spec().name(), " ", Told(*job)));
  FollowOptions follow;
  follow.progress = false;
  follow.timeout = timeout;
  follow.until = [](const v1::Job& now) { return !IsPausing(now) && !IsUploading(now); };
  follow.awaited = "paused";
  const ExitCode code = FollowJob(session, signals, client, job->id(), follow, job);
  TellFailure(session, *job);
  if (code != ExitCode::kOk || job->state() == v1::JOB_STATE_PAUSED) return code;
  return session.Fail(ExitCode::kConflict, absl::StrCat("job/", job->spec().name(),
                                                        " is not paused: ", WhyNotPaused(*job)));
}

ExitCode PauseJob(Session& session, const PauseOptions& options) {
  const absl::StatusOr<absl::Duration> timeout = ParseFollowTimeout(options.timeout);
  if (!timeout.ok()) return session.Fail(timeout.status());
  const std::string name = BareName(options.name);
  std::optional<Signals> signals;  // before gRPC makes threads
  if (options.wait) signals.emplace();
  JobClient client = session.Client();
  const absl::Time deadline = absl::Now() + *timeout;
  auto job = client.Pause(name, options.reason);
  if (!job.ok()) return session.FailForJob(&client, name, job.status());
  if (options.wait && (IsPausing(*job) || IsUploading(*job))) {
    const ExitCode code = AwaitPause(session, &*signals, &client, *timeout, &*job);
    if (code != ExitCode::kOk) return code;
  }
  if (options.wait) {
    const absl::Duration left =
        deadline == absl::InfiniteFuture() ? kDeliveryTimeout : deadline - absl::Now();
    const absl::Status delivered = AwaitDelivery(session, client, *job, &*signals, left);
    if (absl::IsAborted(delivered))
      return session.Fail(ExitCode::kTimedOut, std::string(delivered.message()));
    if (!delivered.ok()) return session.Fail(delivered);
  }
  ShowChanged(session, *job, Told(*job), options.output);
  if (options.output.empty())
    session.Hint(absl::StrCat("  resume it:  ggctl resume ", job->spec().name()));
  return ExitCode::kOk;
}

}  // namespace

Action AddPause(CLI::App& app) {
  auto options = std::make_shared<PauseOptions>();
  AddJobOption(app, &options->name);
  app.add_option("--reason", options->reason, "Reason to record with the job");
  auto* const wait = app.add_flag("--wait", options->wait,
                                  "Wait until the job is paused and its workers are released");
  AddTimeout(app, &options->timeout)->needs(wait);
  AddOutput(app, &options->output, {{"name", "job/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) { return PauseJob(session, *options); };
}

Action AddResume(CLI::App& app) {
  auto options = std::make_shared<PauseOptions>();
  AddJobOption(app, &options->name);
  AddOutput(app, &options->output, {{"name", "job/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    const std::string name = BareName(options->name);
    JobClient client = session.Client();
    const auto job = client.Resume(name);
    if (!job.ok()) return session.FailForJob(&client, name, job.status());
    ShowChanged(session, *job, "resumed", options->output);
    return ExitCode::kOk;
  };
}

}  // namespace gg
