// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/spec/keeping.h"
#include "core/status.h"
#include "ggctl/client/selector.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_checkpoints.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"

namespace gg {

namespace fs = std::filesystem;
namespace v1 = gossipgrad::v1;

namespace {

struct DeleteOptions {
  std::string kind;
  std::vector<std::string> names;
  std::string older_than, selector, output;
  bool cascade = false, dry_run = false;
};

// Those that are over and fit the options.
absl::StatusOr<std::vector<v1::Job>> Select(JobClient& client, const DeleteOptions& options) {
  GG_ASSIGN_OR_RETURN(
      const absl::Duration age,
      ParseTimeOption("--older-than", options.older_than.empty() ? "0" : options.older_than,
                      "24h"));
  const absl::StatusOr<LabelSelector> selector = LabelSelector::Parse(options.selector);
  if (!selector.ok()) return selector.status();
  auto jobs = client.List();
  if (!jobs.ok()) return jobs;
  const absl::Time latest = absl::Now() - age;
  std::erase_if(*jobs, [&](const v1::Job& job) {
    return !IsFinal(job.state()) || ToTime(job.finished()) > latest ||
           !selector->Matches(job.spec().labels());
  });
  return jobs;
}

// However the two are spelt.
bool LiesIn(const std::string& path, const std::string& folder) {
  std::error_code error;
  const fs::path inner = fs::weakly_canonical(path, error);
  const fs::path outer = fs::weakly_canonical(folder, error);
  return std::mismatch(outer.begin(), outer.end(), inner.begin(), inner.end()).first == outer.end();
}

// First what belongs to the job: while the job is there, somebody knows where that is.
absl::Status DeleteCheckpointsOf(JobClient& client, const std::string& id) {
  GG_ASSIGN_OR_RETURN(const v1::Job job, client.Get(id));
  if (!IsFinal(job.state()) || job.spec().checkpoint().folder().empty() ||
      job.spec().script().ddp() || IsWorkersOwnPath(job.spec().checkpoint().folder()))
    return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const std::string folder, RunFolderOf(job));
  GG_ASSIGN_OR_RETURN(const std::vector<v1::Job> all, client.List());
  for (const v1::Job& other : all) {
    const std::string& from = other.spec().checkpoint().resume_from();
    if (IsFinal(other.state()) || from.empty() || !LiesIn(from, folder)) continue;
    return absl::FailedPreconditionError(absl::StrCat("job/", other.spec().name(), " (", other.id(),
                                                      ") resumes from its checkpoints"));
  }
  const absl::Status removed = RemoveCheckpoints(job);
  // The coordinator may not know of all that there are.
  if (!absl::IsFailedPrecondition(removed)) return removed;
  if (job.checkpoints().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(removed.message(),
                   ": remove them on the machines of its workers, then delete "
                   "the job without --cascade"));
}

// The job as it was, or with --dry-run as it is.
absl::StatusOr<v1::Job> DeleteOne(JobClient& client, const DeleteOptions& options,
                                  const std::string& id) {
  if (options.dry_run) return client.Get(id);
  if (options.cascade) GG_RETURN_IF_ERROR(DeleteCheckpointsOf(client, id));
  return client.Delete(id);
}

}  // namespace

Action AddDelete(CLI::App& app) {
  auto options = std::make_shared<DeleteOptions>();
  app.add_option("kind", options->kind, "job")->required()->check(RefuseNoName);
  auto* names =
      app.add_option("names", options->names, "Names or ids of finished jobs")->check(RefuseNoName);
  app.add_option("--older-than", options->older_than,
                 "Select jobs that finished at least this long ago, for example 24h")
      ->excludes(names);
  app.add_option("-l,--selector", options->selector,
                 "Select finished jobs with these labels: team=vision,!keep")
      ->excludes(names);
  app.add_flag("--cascade", options->cascade,
               "Also delete their checkpoints, from directories that this machine can access");
  app.add_flag("--dry-run", options->dry_run, "Only list the jobs that would be deleted")
      ->excludes(names);
  AddOutput(app, &options->output, {{"name", "job/NAME, one per line"}});
  return [options](Session& session) {
    SplitKind(&options->kind, &options->names);
    if (options->kind != "job" && options->kind != "jobs") {
      return session.Fail(ExitCode::kUsage,
                          absl::StrCat("cannot delete \"", options->kind, "\"; known: job"));
    }
    ExitCode code = ExitCode::kOk;
    std::vector<std::string> ids;
    JobClient client = session.Client();
    const bool chooses = !options->older_than.empty() || !options->selector.empty();
    if (!options->names.empty() && chooses)
      return session.Fail(ExitCode::kUsage, "name jobs, or choose them with --older-than or -l");
    if (!options->names.empty()) {
      // A name stands for another job as soon as the newest of that name is gone.
      std::set<std::string> known;
      for (const std::string& given : options->names) {
        const std::string name = BareName(given);
        const auto job = client.Get(name);
        if (!job.ok()) {
          code = session.FailForJob(&client, name, job.status());
        } else if (known.insert(job->id()).second) {
          ids.push_back(job->id());
        }
      }
    } else if (!chooses) {
      return session.Fail(
          ExitCode::kUsage,
          "name the jobs to delete, or select finished jobs with --older-than or -l");
    } else {
      const auto jobs = Select(client, *options);
      if (!jobs.ok()) return session.Fail(jobs.status());
      for (const v1::Job& job : *jobs) ids.push_back(job.id());
      if (ids.empty()) session.Hint("no such jobs");
    }
    for (const std::string& id : ids) {
      const auto job = DeleteOne(client, *options, id);
      if (!job.ok()) {
        code = session.FailForJob(&client, id, job.status());
        continue;
      }
      session.PrintLine(absl::StrCat("job/", job->spec().name(),
                                     options->output == "name" ? ""
                                     : options->dry_run        ? " would be deleted"
                                                               : " deleted"));
    }
    return code;
  };
}

}  // namespace gg
