// SPDX-License-Identifier: Apache-2.0
#include <signal.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/status.h"
#include "ggctl/cli.h"
#include "ggctl/cluster/child_process.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/views/job_workers.h"
#include "platform/aside.h"
#include "platform/file.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr size_t kMostJobs = 20;             // the newest; one that is named is always there
constexpr size_t kMaxScheduleWorkers = 256;  // that `schedule explain` accepts
constexpr size_t kMostFactBytes = 1 << 20;
constexpr int64_t kMostArchiveBytes = int64_t{1} << 32;
constexpr char kMostLines[] = "2000";  // of each worker's log
constexpr absl::Duration kSignalPoll = absl::Milliseconds(50);

// A file of the bundle is what a command prints: whoever gets it knows the form, and nothing is in it that its sender could not look at.
struct BundleFile {
  std::string name;
  std::vector<std::string> command;
  bool asks = true;  // the coordinator, for as long as --request-timeout
};

// Of the machine. Not the environment of processes, nor anything in home folders: there are passwords in those.
constexpr const char* kFacts[] = {"/etc/os-release",   "/proc/version",     "/proc/cpuinfo",
                                  "/proc/meminfo",     "/proc/loadavg",     "/proc/uptime",
                                  "/proc/self/limits", "/proc/self/cgroup", "/proc/net/dev"};

std::vector<BundleFile> FilesOfCluster() {
  // The first one says what is wrong where there is no coordinator.
  return {{"doctor.txt", {"doctor"}, /*asks=*/false},
          {"doctor.json", {"doctor", "-o", "json"}},
          {"version.txt", {"version", "-o", "wide"}},
          {"jobs.txt", {"get", "jobs", "-o", "wide"}},
          {"workers.txt", {"get", "workers", "-o", "wide"}},
          {"workers.json", {"get", "workers", "-o", "json"}},
          {"events.txt", {"get", "events"}},
          {"checkpoints.txt", {"get", "checkpoints"}},
          {"logs.txt", {"logs", "--all", "--timestamps", "--prefix", "--tail", kMostLines}}};
}

std::vector<BundleFile> FilesOfJob(const v1::Job& job) {
  // Whatever a coordinator calls its jobs, their files stay in the bundle.
  const std::string folder = absl::StrCat(
      "jobs/", absl::StrReplaceAll(absl::StrCat(job.spec().name(), "-", job.id()), {{"/", "_"}}),
      "/");
  std::vector<BundleFile> files = {
      {folder + "describe.txt", {"describe", "job", job.id(), "-o", "wide"}},
      {folder + "job.json", {"describe", "job", job.id(), "-o", "json"}},
      {folder + "report.html", {"report", job.id(), "-o", "-"}},
      {folder + "metrics.csv", {"metrics", job.id(), "-o", "csv"}}};
  const v1::ExchangeSpec& exchange = job.spec().exchange();
  // A graph lies in a file of the workers, and groups are formed by their labels.
  if (exchange.schedule() != "graph" && exchange.schedule() != "hierarchical" &&
      CountMembers(job) > 0 && CountMembers(job) <= kMaxScheduleWorkers) {
    // That of the present rounds, which is another one after each checkpoint and change of members.
    const uint64_t seed =
        job.progress().has_pairing() ? job.progress().pairing().seed() : job.spec().train().seed();
    files.push_back({folder + "schedule.txt",
                     {"schedule", "explain", "--schedule", exchange.schedule(), "--workers",
                      absl::StrCat(CountMembers(job)), "--seed", absl::StrCat(seed)},
                     /*asks=*/false});
  }
  return files;
}

struct Output {
  std::string text;
  ExitCode code = ExitCode::kOk;
};

// What is written to standard error stands behind the output, with the exit code of a failure.
Output OutputOf(const BundleFile& file, const std::vector<std::string>& connection) {
  std::vector<std::string> command = file.command;
  command.insert(command.end(), connection.begin(), connection.end());
  std::ostringstream out, err;
  const int code = RunGgctl(command, out, err);
  const std::string said = err.str();
  return {absl::StrCat(out.str(), said.empty() ? "" : "\n-- standard error:\n", said,
                       code == 0 ? "" : absl::StrCat("\n-- exit code ", code, "\n")),
          static_cast<ExitCode>(code)};
}

absl::Status Store(const std::filesystem::path& folder, const std::string& name,
                   const std::string& content) {
  const std::filesystem::path path = folder / name;
  GG_RETURN_IF_ERROR(platform::MakeFolder(path.parent_path().string()));
  return WriteOutFile(path.string(), content);
}

// What `work` returns, unless the user does not want to wait for it: then its thread is left behind, and nothing is returned.
template <typename T>
std::optional<T> Await(Signals* signals, std::function<T()> work) {
  const Aside<T> running(std::move(work));
  while (true) {
    if (auto done = running.Wait(RealClock().Now() + kSignalPoll); done.has_value()) return done;
    if (Signals::IsStop(signals->Wait(absl::ZeroDuration()))) return std::nullopt;
  }
}

absl::Status Interrupted() {
  return absl::CancelledError("interrupted");
}

// The folder `name` of `parent` as an archive.
absl::StatusOr<std::string> Pack(Signals* signals, const std::string& parent,
                                 const std::string& name) {
  const std::string archive = parent + "/bundle.tar.gz";
  const std::string log = parent + "/tar.log";
  GG_ASSIGN_OR_RETURN(const pid_t tar,
                      Spawn({.argv = {"/usr/bin/env", "tar", "-czf", archive, "-C", parent, name},
                             .environment = {},
                             .log_path = log}));
  bool stopped = false;
  std::optional<ChildExit> end = TryReap(tar);
  for (; !end.has_value(); end = TryReap(tar)) {
    if (!Signals::IsStop(signals->Wait(kSignalPoll))) continue;
    stopped = true;
    kill(tar, SIGKILL);
  }
  if (!end->signalled && end->code == 0) return platform::ReadFile(archive, kMostArchiveBytes);
  if (stopped) return Interrupted();
  return absl::UnknownError(absl::StrCat("cannot write ", archive, ": tar ", end->ToString(), ": ",
                                         platform::ReadFile(log, kMostFactBytes).value_or("")));
}

// The one that is named, or the newest.
absl::StatusOr<std::vector<v1::Job>> JobsToTell(const Session& session, const std::string& name) {
  JobClient client = session.Client();
  if (!name.empty()) {
    GG_ASSIGN_OR_RETURN(v1::Job job, client.Get(name));
    return std::vector<v1::Job>{std::move(job)};
  }
  auto jobs = client.List();
  if (!jobs.ok()) return jobs;
  std::sort(jobs->begin(), jobs->end(), [](const v1::Job& a, const v1::Job& b) {
    return ToTime(a.created()) > ToTime(b.created());
  });
  if (jobs->size() > kMostJobs) jobs->resize(kMostJobs);
  return jobs;
}

std::vector<std::string> ConnectionOf(const Session& session) {
  std::vector<std::string> flags = {
      "--server", session.server,      "--color",
      "never",    "--request-timeout", absl::FormatDuration(session.request_timeout)};
  if (!session.tls.empty()) flags.insert(flags.end(), {"--tls", session.tls});
  return flags;
}

// `answers`: whether the coordinator has, so far. After the first time that it has not it is not asked again: each question would take as
// long.
absl::Status Bundle(Session& session, Signals* signals, const std::vector<BundleFile>& files,
                    bool answers, const std::string& name, const std::string& out) {
  GG_ASSIGN_OR_RETURN(const std::string temporary, TempFolder::Parent());
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<TempFolder> folder, TempFolder::Make(temporary));
  const std::filesystem::path root = std::filesystem::path(folder->path()) / name;
  std::string index = "The command that produced each file:\n";
  for (const BundleFile& file : files) {
    const std::string command = absl::StrCat("ggctl ", absl::StrJoin(file.command, " "));
    const bool left_out = file.asks && !answers;
    absl::StrAppend(&index, "  ", file.name, ": ", command,
                    left_out ? " (skipped: the coordinator does not answer)" : "", "\n");
    if (left_out) continue;
    session.Hint(absl::StrCat("  ", command));
    const std::optional<Output> output = Await<Output>(
        signals, [file, flags = ConnectionOf(session)] { return OutputOf(file, flags); });
    if (!output.has_value()) return Interrupted();
    answers = answers && output->code != ExitCode::kUnavailable;
    GG_RETURN_IF_ERROR(Store(root, file.name, output->text));
  }
  for (const char* fact : kFacts) {
    const auto content = platform::ReadFile(fact, kMostFactBytes);
    if (content.ok()) GG_RETURN_IF_ERROR(Store(root, absl::StrCat("machine", fact), *content));
  }
  GG_RETURN_IF_ERROR(Store(root, "README.txt", index));
  GG_ASSIGN_OR_RETURN(const std::string archive, Pack(signals, folder->path(), name));
  return WriteOutFile(out, archive);
}

struct BundleOptions {
  std::string job, out;
};

ExitCode MakeBundle(Session& session, const BundleOptions& options) {
  if (!session.connection.ok()) return session.Fail(session.connection);
  Signals signals;  // before gRPC makes threads
  const std::string name =
      absl::StrCat("gossipgrad-debug-",
                   absl::FormatTime("%Y%m%d-%H%M%S", RealClock().Now(), absl::UTCTimeZone()));
  const std::string out = options.out.empty() ? name + ".tar.gz" : options.out;
  if (const absl::Status writable = CheckOutFile(out); !writable.ok())
    return session.Fail(writable);
  const std::string job = BareName(options.job);
  const auto jobs = Await<absl::StatusOr<std::vector<v1::Job>>>(
      &signals, [session, job] { return JobsToTell(session, job); });
  if (!jobs.has_value()) return ExitCode::kInterrupted;
  if (absl::IsNotFound(jobs->status())) {
    JobClient client = session.Client();
    return session.FailForJob(&client, job, jobs->status());
  }
  std::vector<BundleFile> files = FilesOfCluster();
  if (!jobs->ok()) {
    session.Warn(std::string(jobs->status().message()));
  } else {
    for (const v1::Job& one : **jobs) {
      for (BundleFile& file : FilesOfJob(one)) files.push_back(std::move(file));
      if (!one.spec().has_script()) continue;
      session.Warn(
          absl::StrCat("the bundle includes the command, script.env and recent output of job/",
                       one.spec().name(), "; check them for secrets"));
    }
  }
  const bool answers = ExitCodeOf(jobs->status()) != ExitCode::kUnavailable;
  const absl::Status written = Bundle(session, &signals, files, answers, name, out);
  if (absl::IsCancelled(written)) return ExitCode::kInterrupted;
  if (!written.ok()) return session.Fail(written);
  session.PrintLine(absl::StrCat("Wrote ", out));
  session.Hint(
      "it contains names of machines, addresses, jobs and files, but no keys, weights or data; "
      "review it before you share it");
  return ExitCode::kOk;
}

}  // namespace

Action AddDebugBundle(CLI::App& app) {
  auto options = std::make_shared<BundleOptions>();
  app.add_option("job", options->job, "Only this job; default: the newest 20")->check(RefuseNoName);
  app.add_option("--out", options->out, "File to write; default: gossipgrad-debug-TIME.tar.gz")
      ->check(RefuseEmpty);
  return [options](Session& session) { return MakeBundle(session, *options); };
}

}  // namespace gg
