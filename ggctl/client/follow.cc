// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/follow.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "core/first_names.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/keeping.h"
#include "core/status.h"
#include "ggctl/client/job_follower.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/cells.h"
#include "ggctl/output/format.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/shell_word.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/result_view.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/speed_use_view.h"
#include "proto/json/brief_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

// Unanswered for this long is told; shorter is a busy machine.
constexpr absl::Duration kToldAfter = absl::Seconds(3);
// Of a coordinator from which nothing was heard before a timeout.
constexpr absl::Duration kLastQuestion = absl::Seconds(2);

// For who waits no longer.
void Farewell(Session& session, const v1::Job& job) {
  const std::string name = ShellWord(job.spec().name());
  const bool paused = job.state() == v1::JOB_STATE_PAUSED;
  if (paused || IsPausing(job)) {
    session.Hint(
        absl::StrCat("job/", name, paused ? " stays paused." : " pauses at its next checkpoint."));
    session.Hint(absl::StrCat("  resume it:        ggctl resume ", name));
    return;
  }
  session.Hint(absl::StrCat("job/", name, " continues."));
  session.Hint(absl::StrCat("  follow it again:  ggctl watch ", name));
  session.Hint(absl::StrCat("  stop it:          ggctl cancel ", name));
}

ExitCode TimedOut(Session& session, const JobClient& client, const std::string& name,
                  const FollowOptions& options, v1::Job* last) {
  if (last->id().empty()) {
    // There may be no such job, or nobody who knows.
    JobClient brief(client.server(), std::min(client.timeout(), kLastQuestion), client.tls());
    auto job = brief.Get(name);
    if (!job.ok()) return session.FailForJob(&brief, name, job.status());
    *last = *std::move(job);
    if (IsFinal(last->state())) return ExitCodeOf(*last);
    if (options.until && options.until(*last)) return ExitCode::kOk;
  }
  session.Fail(ExitCode::kTimedOut,
               absl::StrCat("job/", last->spec().name(), " is not ", options.awaited, " yet"));
  Farewell(session, *last);
  return ExitCode::kTimedOut;
}

// How the final model does on the test set. A regression is judged by its loss.
void AddEvaluation(const v1::Job& job, OutcomeRows* rows) {
  const v1::JobResult& r = job.result();
  const char* const name = r.regression() ? "test loss" : "test accuracy";
  const double value = r.regression() ? r.test_loss() : r.test_accuracy();
  if (value < 0) {
    rows->emplace_back(name, "unknown (exchange.final_average is off)");
    return;
  }
  std::string remark =
      AlgorithmOf(job.spec().exchange().algorithm()).has_centre ? "the centre" : "averaged model";
  if (const uint64_t epoch = r.assessment().kept_epoch(); epoch > 0) {
    remark = absl::StrCat("epoch ", epoch, ", chosen on this test set");
  }
  for (auto& row : TestRows(r, remark)) rows->push_back(std::move(row));
}

// "10: airplane, automobile, bird, cat, deer and 5 more".
std::string ClassesText(const v1::JobResult& result) {
  constexpr size_t kMaxNames = 5;
  constexpr int kMaxNameColumns = 24;
  std::vector<std::string> names(result.class_names().begin(), result.class_names().end());
  for (size_t i = 0; i < std::min(names.size(), kMaxNames); ++i)
    names[i] = Fit(names[i], kMaxNameColumns);
  return absl::StrCat(names.size(), ": ", FirstNames(names, kMaxNames));
}

}  // namespace

CLI::Option* AddTimeout(CLI::App& app, std::string* timeout) {
  return app
      .add_option("--timeout", *timeout,
                  "How long to wait: seconds, or a duration such as 10m; 0 = no limit. Exits with "
                  "code 124 on timeout")
      ->capture_default_str();
}

absl::StatusOr<absl::Duration> ParseFollowTimeout(const std::string& timeout) {
  GG_ASSIGN_OR_RETURN(const absl::Duration wait, ParseTimeOption("--timeout", timeout, "10m"));
  return wait > absl::ZeroDuration() ? wait : absl::InfiniteDuration();
}

bool IsPausing(const v1::Job& job) {
  return std::any_of(job.conditions().begin(), job.conditions().end(), [](const v1::Condition& c) {
    return c.type() == "Paused" && c.reason() == "Pausing";
  });
}

ExitCode FollowJob(Session& session, Signals* signals, JobClient* client, std::string name,
                   const FollowOptions& options, v1::Job* last) {
  JobFollower follower(client, name, /*brief=*/true);
  const auto view = MakeProgressView(session.err_terminal, session.err);
  const absl::Time deadline = absl::Now() + options.timeout;
  bool told_silent = false;
  while (true) {
    const int signal =
        signals->Wait(std::min(deadline - absl::Now(), absl::Seconds(1)), follower.fd());
    JobFollower::Update update = follower.Take();
    const absl::Time now = absl::Now();
    if (options.beside) options.beside();
    if (update.job.has_value()) {
      *last = *std::move(update.job);
      if (options.progress) view->Update(*last, now);
      if (options.until && !IsFinal(last->state()) && options.until(*last)) {
        view->Finish();
        if (OmittedMembers(*last) == 0) return ExitCode::kOk;
        auto complete = client->Get(last->id());  // the caller may print it
        if (!complete.ok()) return session.FailForJob(client, name, complete.status());
        *last = *std::move(complete);
        return ExitCode::kOk;
      }
    } else if (options.progress) {
      view->Tick(now);
    }
    if (!told_silent && update.silent >= kToldAfter) {
      told_silent = true;
      view->Finish();
      session.Warn(
          absl::StrCat("the coordinator at ", client->server(), " does not answer; still trying"));
    } else if (told_silent && update.silent == absl::ZeroDuration()) {
      told_silent = false;
      view->Finish();
      session.Hint("the coordinator is reachable again");
    }
    if (update.ended) {
      view->Finish();
      return update.status.ok() ? ExitCodeOf(*last)
                                : session.FailForJob(client, name, update.status);
    }
    if (Signals::IsStop(signal)) {
      view->Finish();
      if (!last->id().empty()) Farewell(session, *last);
      return ExitCode::kInterrupted;
    }
    if (now >= deadline) {
      view->Finish();
      return TimedOut(session, *client, name, options, last);
    }
  }
}

void TellFailure(Session& session, const v1::Job& job) {
  if (job.state() != v1::JOB_STATE_FAILED) return;
  session.Fail(ExitCode::kJobFailed,
               absl::StrCat("job/", job.spec().name(), " failed: ", job.reason()));
}

OutcomeRows SummaryRows(const v1::Job& job) {
  const v1::JobResult& r = job.result();
  OutcomeRows rows = {{"state", StateName(job.state())}};
  if (!job.reason().empty()) rows.emplace_back("reason", Printable(job.reason()));
  constexpr size_t kMaxLostOfLargeJob = 5;
  const std::vector<const v1::WorkerStatus*> lost = LostWorkers(job);
  const size_t shown = CountMembers(job) + lost.size() <= kMaxWorkersInFull
                           ? lost.size()
                           : std::min(lost.size(), kMaxLostOfLargeJob);
  for (const v1::WorkerStatus* worker : std::span(lost).first(shown)) {
    rows.emplace_back(
        "without", absl::StrCat(Printable(worker->worker_id()), ": ", Printable(worker->reason())));
  }
  if (shown < lost.size())
    rows.emplace_back("without", absl::StrCat(lost.size() - shown, " more workers"));
  const auto add_model = [&] {
    const std::string& output = job.spec().model().output();
    if (output.empty()) return;
    const bool is_pulled = job.spec().model().upload() &&
                           (!job.spec().script().archive().empty() || IsWorkersOwnPath(output));
    rows.emplace_back("model",
                      is_pulled ? "ggctl model pull " + job.spec().name() : Printable(output));
  };
  if (job.has_result() && job.spec().script().ddp()) {
    rows.emplace_back(
        "trained",
        absl::StrFormat("%s steps in %.1f s%s", Thousands(static_cast<double>(r.steps())),
                        r.train_seconds(), job.restarts() > 0 ? ", since the last restart" : ""));
    if (job.progress().step() > r.steps())
      rows.emplace_back("final step", Thousands(static_cast<double>(job.progress().step())));
    for (const std::string& name : LoggedNamesOf(job.progress()))
      rows.emplace_back(Printable(name),
                        LoggedText(LoggedValue(job.progress(), name)) + " (last logged)");
    rows.emplace_back("communication",
                      r.sent_bytes_per_step() > 0 ? "a coded all-reduce" : "torch's own");
    add_model();
    for (const std::string& text : r.warnings()) rows.emplace_back("warning", Printable(text));
  } else if (job.has_result()) {
    rows.emplace_back("trained", absl::StrCat(Thousands(static_cast<double>(r.steps())), " steps, ",
                                              EpochCount(job, r.epochs()), " in ",
                                              absl::StrFormat("%.1f", r.train_seconds()), " s"));
    if (RunsScript(job)) {
      for (auto& row : ScriptRows(job)) rows.push_back(std::move(row));
    } else {
      AddEvaluation(job, &rows);
    }
    if (!std::isfinite(r.test_loss())) {
      rows.emplace_back("warning",
                        "the test loss is not finite: training has diverged in its last steps; "
                        "lower spec.learning_rate.base");
    }
    if (r.replica_accuracy_size() > 0) {
      const auto [low, high] =
          std::minmax_element(r.replica_accuracy().begin(), r.replica_accuracy().end());
      rows.emplace_back("replicas", absl::StrCat(Percent(*low, 2), " to ", Percent(*high, 2)));
    }
    if (r.class_names_size() > 0)
      rows.emplace_back(r.regression() ? "targets" : "classes", ClassesText(r));
    // A script may have logged no loss in its last round.
    if (r.train_loss_size() > 0 && !(RunsScript(job) && std::isnan(*r.train_loss().rbegin()))) {
      rows.emplace_back("train loss", absl::StrFormat("%.4f in the last %s",
                                                      *r.train_loss().rbegin(), EpochWord(job)));
    }
    rows.emplace_back("throughput", ThroughputText(job, r.samples_per_second()));
    rows.append_range(SpeedUseRows(job));
    if (const double share = job.progress().evaluation_ratio(); RunsScript(job) && share >= 0.01) {
      rows.emplace_back("evaluation",
                        Percent(share) + " of the time, with saving; not counted above");
    }
    rows.emplace_back("communication",
                      absl::StrCat(absl::StrFormat("%.1f", r.messages_per_step()), " messages, ",
                                   FormatBytes(r.sent_bytes_per_step()),
                                   " per worker and step; exposed ", Percent(ExposedRatio(r))));
    if (job.has_tuning()) rows.emplace_back("tuning", TuningText(job));
    if (r.ring_messages_per_step() > 0) {
      rows.emplace_back(
          "sample ring",
          absl::StrCat(absl::StrFormat("%.1f", r.ring_messages_per_step()), " messages, ",
                       FormatBytes(r.ring_sent_bytes_per_step()), " per worker and step; waited ",
                       Percent(r.ring_wait_ratio())));
    }
    add_model();
    const std::string distance =
        r.consensus_distance() < 0 ? "unknown" : absl::StrFormat("%.4g", r.consensus_distance());
    rows.emplace_back("consensus", absl::StrFormat("distance %s, %d skipped exchanges", distance,
                                                   r.skipped_exchanges()));
  }
  for (auto& fact : DdpFacts(job, absl::Now())) rows.push_back(std::move(fact));
  for (const v1::JobEvent& event : job.events()) {
    if (event.reason() == "UploadFailed") rows.emplace_back("warning", Printable(event.message()));
  }
  return rows;
}

std::string Summary(const v1::Job& job) {
  std::string out;
  for (const auto& [name, value] : SummaryRows(job))
    absl::StrAppend(&out, absl::StrFormat("%-14s ", name), value, "\n");
  return out;
}

}  // namespace gg
