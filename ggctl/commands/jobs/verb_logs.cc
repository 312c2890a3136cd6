// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "ggctl/client/follow_logs.h"
#include "ggctl/client/job_log.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/log_view.h"
#include "proto/codec/view_codec.h"
#include "proto/json/brief_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

// Of each worker, before what comes: nobody who follows wants hours of several workers first.
constexpr uint32_t kTailWhenFollowing = 10;
// A stream that lasted longer, or brought lines, was there before it broke: one that ends at once is not tried again.
constexpr absl::Duration kStoodFor = absl::Seconds(1);

struct LogsOptions {
  std::string job;
  std::vector<std::string> workers;
  std::string since, output;
  std::optional<uint32_t> tail;
  uint32_t max_workers = kMaxWorkersInFull;
  bool all = false, follow = false, times = false, prefix = false, events = false;
  bool previous = false;
};

absl::StatusOr<v1::ReadLogsRequest> RequestOf(const LogsOptions& options) {
  if (options.job.empty() && options.workers.empty() && !options.all) {
    return absl::InvalidArgumentError(
        "name a job, select workers with --worker, or use --all for the whole cluster");
  }
  v1::ReadLogsRequest request;
  request.set_job(BareName(options.job));
  request.set_max_workers(options.max_workers);
  for (const std::string& worker : options.workers)
    request.add_worker_ids(BareName(worker, "worker"));
  v1::LogQuery& query = *request.mutable_query();
  query.set_follow(options.follow);
  if (options.tail.has_value()) query.set_tail(*options.tail);
  if (!options.since.empty()) {
    GG_ASSIGN_OR_RETURN(const absl::Duration age, ParseTimeOption("--since", options.since, "10m"));
    *query.mutable_since() = ToProto(absl::Now() - age);
  } else if (options.follow && !options.tail.has_value()) {
    query.set_tail(kTailWhenFollowing);
  }
  return request;
}

LogStyle StyleOf(const Session& session, const LogsOptions& options, bool several) {
  return {.json = options.output == "json",
          .times = options.times,
          .names = options.prefix || several,
          .color = session.out_terminal.color};
}

void TellProblem(Session& session, const v1::ReadLogsResponse& response) {
  if (response.workers_omitted() > 0) {
    session.Warn(absl::StrCat("the lines of ", Thousands(response.workers_omitted()),
                              " more workers are omitted; see --worker and --max-workers of "
                              "`ggctl logs`"));
  }
  if (!response.problem().empty())
    session.Warn(absl::StrCat("worker/", response.worker_id(), ": ", response.problem()));
}

ExitCode ShowMerged(Session& session, JobClient& client, const LogsOptions& options,
                    const v1::ReadLogsRequest& request) {
  std::vector<WorkerLine> lines;
  std::set<std::string> workers, missing;
  const absl::Status status =
      ReadWholeLog(client, request, [&](const v1::ReadLogsResponse& response) {
        workers.insert(response.worker_id());
        if (!response.problem().empty()) missing.insert(response.worker_id());
        TellProblem(session, response);
        for (const v1::LogLine& line : response.lines())
          lines.push_back({response.worker_id(), line});
        return true;
      });
  if (!status.ok()) return session.FailForJob(&client, request.job(), status);
  if (options.events) {
    const auto job = client.GetBrief(request.job());
    if (!job.ok()) return session.FailForJob(&client, request.job(), job.status());
    std::vector<WorkerLine> events = EventLines(*job);
    std::move(events.begin(), events.end(), std::back_inserter(lines));
  }
  SortByTime(&lines);
  LogView view(StyleOf(session, options, workers.size() > 1 || options.events), session.out);
  for (const WorkerLine& line : lines) view.Show(line);
  if (lines.empty() && missing.empty()) session.Hint("no lines");
  // Nothing of what was asked for is there.
  return lines.empty() && !missing.empty() ? ExitCode::kNotFound : ExitCode::kOk;
}

// Outlives a restart of the coordinator, as `watch` does.
ExitCode Follow(Session& session, JobClient& client, const LogsOptions& options,
                v1::ReadLogsRequest request) {
  LogView view(StyleOf(session, options, options.workers.size() != 1), session.out);
  while (true) {
    const absl::Time begin = absl::Now();
    bool stood = false;
    const absl::Status status =
        ReadWholeLog(client, request, [&](const v1::ReadLogsResponse& response) {
          stood = true;
          TellProblem(session, response);
          for (const v1::LogLine& line : response.lines()) {
            view.Show({response.worker_id(), line});
            request.mutable_query()->clear_tail();
            *request.mutable_query()->mutable_since() =
                ToProto(ToTime(line.time()) + absl::Nanoseconds(1));
          }
          return session.out->good();
        });
    if (status.ok() || !session.out->good()) return ExitCode::kOk;
    stood = stood || absl::Now() - begin >= kStoodFor;
    if (!stood || !absl::IsUnavailable(status))
      return session.FailForJob(&client, request.job(), status);
    session.Warn(absl::StrCat("lost the coordinator at ", client.server(), " (", status.message(),
                              "); trying again"));
    const absl::Time give_up = absl::Now() + client.timeout();
    absl::Status there = client.ServerInfo().status();  // each waits a little for a connection
    while (absl::IsUnavailable(there) && absl::Now() < give_up)
      there = client.ServerInfo().status();
    if (!there.ok()) return session.Fail(there);
  }
}

// Id of the job of the same name before that one: `restart` makes a new job each time.
absl::StatusOr<std::string> JobBefore(JobClient& client, const std::string& name) {
  const absl::StatusOr<v1::Job> job = client.GetBrief(name);
  if (!job.ok()) return AboutJob(&client, name, job.status());
  GG_ASSIGN_OR_RETURN(const std::vector<v1::Job> all, client.List());  // oldest first
  std::string before;
  for (const v1::Job& other : all) {
    if (other.id() == job->id()) break;
    if (other.spec().name() == job->spec().name()) before = other.id();
  }
  if (!before.empty()) return before;
  return absl::NotFoundError(
      absl::StrCat("there is no job ", job->spec().name(), " before ", job->id()));
}

}  // namespace

ExitCode FollowLogs(Session& session, JobClient& client, const v1::Job& job) {
  LogsOptions options;
  options.follow = true;
  v1::ReadLogsRequest request;
  request.set_job(job.id());
  request.set_max_workers(options.max_workers);
  request.mutable_query()->set_follow(true);
  *request.mutable_query()->mutable_since() = job.created();
  return Follow(session, client, options, request);
}

Action AddLogs(CLI::App& app) {
  auto options = std::make_shared<LogsOptions>();
  auto* job = app.add_option("job", options->job, "Job name or id")->check(RefuseNoName);
  app.add_option("--worker", options->workers, "Only this worker (repeatable)")
      ->check(RefuseNoName)
      ->allow_extra_args(false);
  app.add_flag("--all", options->all, "All workers in the cluster, regardless of job")
      ->excludes(job);
  auto* follow =
      app.add_flag("-f,--follow", options->follow, "Stream new lines until the job finishes");
  app.add_option("--since", options->since, "Only lines newer than this, for example 10m");
  app.add_option("--tail", options->tail, "Only the last N lines of each worker");
  app.add_option("--max-workers", options->max_workers,
                 "Of more workers, read only the first, the unhealthy and the slowest; 0 = all")
      ->capture_default_str();
  app.add_flag("--timestamps", options->times, "Show the time of each line");
  app.add_flag("--prefix", options->prefix,
               "Prefix each line with the worker's name (always on for several workers)");
  app.add_flag("--events", options->events, "Include the job's events")
      ->needs(job)
      ->excludes(follow);
  app.add_flag("--previous", options->previous,
               "Show the previous job with this name, for example after `ggctl restart`")
      ->needs(job)
      ->excludes(follow);
  AddOutput(app, &options->output, {{"json", "one JSON object per line"}});
  return [options](Session& session) {
    auto request = RequestOf(*options);
    if (!request.ok()) return session.Fail(request.status());
    JobClient client = session.Client();
    if (const auto there = client.ServerInfo(); !there.ok()) return session.Fail(there.status());
    if (options->previous) {
      const absl::StatusOr<std::string> before = JobBefore(client, request->job());
      if (!before.ok()) return session.Fail(before.status());
      request->set_job(*before);
    }
    return options->follow ? Follow(session, client, *options, *request)
                           : ShowMerged(session, client, *options, *request);
  };
}

}  // namespace gg
