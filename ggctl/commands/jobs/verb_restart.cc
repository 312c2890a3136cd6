// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/spec/first_job.h"
#include "core/spec/keeping.h"
#include "core/status.h"
#include "ggctl/client/delivery.h"
#include "ggctl/client/program_saves.h"
#include "ggctl/client/submission.h"
#include "ggctl/client/transfers.h"
#include "ggctl/commands/verb.h"
#include "ggctl/data/recipe.h"
#include "ggctl/exit_code.h"
#include "ggctl/input/job_checkpoints.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/script_job.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr char kLatest[] = "latest", kNone[] = "none";

struct RestartOptions {
  std::string job;
  std::string from;  // "" = the latest where there is one
  std::vector<std::string> sets;
  SubmissionOptions submission;
};

// Where the new run begins.
struct Beginning {
  std::string folder;       // spec.checkpoint.resume_from; "" = anew
  std::string told;         // for people: "from scratch"
  std::string job_id = {};  // that has uploaded the DDP program's save which the user has named
};

std::string WhereFrom(const v1::Job& job, const v1::Checkpoint& checkpoint) {
  return absl::StrFormat("from %s, after %s", checkpoint.name(),
                         EpochCount(job, checkpoint.epoch()));
}

// The coordinator hears of checkpoints from the workers, which may not have found it again yet. "" = the newest.
std::optional<Beginning> FromThisMachine(const v1::Job& job, const std::string& name) {
  const absl::StatusOr<std::string> folder = RunFolderOf(job);
  if (!folder.ok()) return std::nullopt;
  const absl::StatusOr<FoundCheckpoint> found = FindCheckpoint(*folder, name);
  if (!found.ok()) return std::nullopt;
  return Beginning{name.empty() ? *folder : found->folder, absl::StrCat("from ", found->name)};
}

absl::StatusOr<Beginning> FromLatest(const v1::Job& job, const RestartOptions& options) {
  std::optional<Beginning> found;
  if (job.checkpoints().empty()) found = FromThisMachine(job, "");
  if (job.checkpoints().empty() && !found.has_value()) {
    // It ended before its first one: where it has begun is as far as it came.
    if (const std::string& from = job.spec().checkpoint().resume_from(); !from.empty())
      return Beginning{from, absl::StrCat("from ", from, ", as before")};
    if (options.from.empty()) return Beginning{"", "from scratch, because it has no checkpoint"};
    return absl::FailedPreconditionError(
        absl::StrCat("job/", job.spec().name(),
                     " has written no checkpoint; omit --from-checkpoint to start from scratch"));
  }
  if (job.state() == v1::JOB_STATE_SUCCEEDED && options.sets.empty() &&
      options.submission.upload.empty()) {
    return absl::FailedPreconditionError(
        absl::StrFormat("job/%s has finished all its %.4g %ss: use --set %s to "
                        "train further, or --from-checkpoint none to start from scratch",
                        job.spec().name(), job.progress().epoch(), EpochWord(job),
                        job.spec().has_script() ? "script.command='...' with more epochs or steps"
                                                : "train.epochs=N"));
  }
  if (found.has_value()) return *std::move(found);
  // One that was cut short may have no worker's whole replica.
  const auto whole =
      std::find_if(job.checkpoints().rbegin(), job.checkpoints().rend(),
                   [](const v1::Checkpoint& one) { return one.replicas() == one.workers(); });
  const v1::Checkpoint& latest =
      whole == job.checkpoints().rend() ? *job.checkpoints().rbegin() : *whole;
  // The folder of all: where the newest is damaged, workers take the one before.
  GG_ASSIGN_OR_RETURN(const std::string folder, RunFolderOf(job));
  return Beginning{folder, WhereFrom(job, latest)};
}

// Returns the id of the job whose upload is the newest for this one, or "".
std::string SourceOfDdpCheckpoint(const v1::Job& job) {
  const bool has_own = std::ranges::any_of(job.checkpoints(), &v1::Checkpoint::uploaded);
  return has_own ? job.id() : job.spec().checkpoint().resume_job();
}

// kFailedPrecondition: there is nothing to go on from. kNotFound: no checkpoint of that name.
absl::StatusOr<Beginning> BeginningOf(const v1::Job& job, const RestartOptions& options) {
  if (job.spec().script().ddp() && !job.spec().checkpoint().upload()) {
    if (options.from.empty() || options.from == kLatest || options.from == kNone)
      return Beginning{"", "with any saves that its program finds on the workers' disks"};
    return absl::FailedPreconditionError(
        "a DDP program chooses which of its saves to load: omit --from-checkpoint");
  }
  if (options.from == kNone) return Beginning{"", "from scratch"};
  if (job.spec().script().ddp()) {
    if (!options.from.empty() && options.from != kLatest)
      return Beginning{options.from, "from " + options.from};
    if (!SourceOfDdpCheckpoint(job).empty())
      return Beginning{"", "from the program's newest uploaded checkpoint"};
    return Beginning{"", "from scratch, because it has no checkpoint"};
  }
  if (options.from.empty() || options.from == kLatest) return FromLatest(job, options);
  std::vector<std::string> names;
  for (const v1::Checkpoint& checkpoint : job.checkpoints()) {
    names.push_back(checkpoint.name());
    if (checkpoint.name() != options.from) continue;
    GG_ASSIGN_OR_RETURN(const std::string folder, RunFolderOf(job));
    return Beginning{(std::filesystem::path(folder) / checkpoint.name()).string(),
                     WhereFrom(job, checkpoint)};
  }
  if (std::optional<Beginning> found = FromThisMachine(job, options.from)) return *std::move(found);
  return absl::NotFoundError(
      absl::StrCat("job/", job.spec().name(), " has no checkpoint \"", options.from, "\"",
                   names.empty() ? "" : "; there are: ", absl::StrJoin(names, ", ")));
}

absl::StatusOr<std::string> OwnerOfSave(Session& session, const JobClient& client,
                                        const v1::Job& job, const std::string& name) {
  FileClient files(TransferOptions(session, client));
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, ListSaves(files, job));
  GG_ASSIGN_OR_RETURN(const ChosenSave save, ChooseSave(job.spec().name(), artifacts, {name}));
  if (ParsePartName(save.parts.front().name())->is_unconfirmed)
    return absl::FailedPreconditionError(
        name + " may mix two saves: pull it, check it, and upload it with a new job");
  return save.parts.front().job_id();
}

absl::Status CheckOver(const v1::Job& job) {
  if (IsFinal(job.state())) return absl::OkStatus();
  const std::string& name = job.spec().name();
  return absl::FailedPreconditionError(absl::StrCat(
      "job/", name, " is ", StateName(job.state()),
      job.state() == v1::JOB_STATE_PAUSED ? absl::StrCat(": `ggctl resume ", name, "` resumes it")
                                          : ": cancel it first"));
}

// The job as it was, with what the options change, checked like a job file.
std::optional<JobSpec> NewSpec(Session& session, const v1::Job& job, const Beginning& beginning,
                               const RestartOptions& options, std::vector<Override> more,
                               ExitCode* code) {
  JobSpec spec = FromProto(job.spec());
  CheckpointSpec& checkpoint = spec.checkpoint;
  const bool is_uploaded = !spec.script.archive.empty();
  if (spec.script.ddp) {
    const std::string source = options.from == kNone ? "" : SourceOfDdpCheckpoint(job);
    // A job that has saved nothing passes on the save that it was to begin with.
    if (!beginning.job_id.empty() || source != checkpoint.resume_job || options.from == kLatest)
      checkpoint.resume_from = beginning.folder;
    checkpoint.resume_job = beginning.job_id.empty() ? source : beginning.job_id;
    // The saves may have the path of the directory in which they were written.
    if (is_uploaded && !checkpoint.resume_job.empty()) {
      spec.script.env.try_emplace(kFirstJobVariable, job.id());
    } else {
      spec.script.env.erase(kFirstJobVariable);
    }
  } else if (beginning.folder != checkpoint.resume_from) {
    const bool resumes = !beginning.folder.empty();
    checkpoint.resume_job = resumes && (is_uploaded || checkpoint.upload) ? job.id() : "";
    // Each job has a directory of its own.
    checkpoint.resume_from =
        resumes && (is_uploaded || IsWorkersOwnPath(beginning.folder))
            ? (std::filesystem::path("..") / job.id() / beginning.folder).string()
            : beginning.folder;
  }
  JobFileInput input;
  input.name = absl::StrCat("job/", spec.name);
  input.text = JsonToYaml(JobFileDocument(spec));
  std::error_code no_folder;
  if (!is_uploaded) input.current_folder = std::filesystem::current_path(no_folder).string();
  for (const std::string& set : options.sets)
    input.overrides.push_back({set, absl::StrCat("--set ", set)});
  for (Override& override_ : more) input.overrides.push_back(std::move(override_));
  input.more_checks = [&](JobSpec& changed) {
    if (beginning.folder.empty() && changed.data == spec.data) KeepTrainedColumns(changed);
    return CheckOnThisMachine(JobPlace(), changed);
  };
  return CheckJob(session, input.name, ParseJobFile(input), code);
}

ExitCode Restart(Session& session, const RestartOptions& options) {
  Submission submission(session, options.submission);
  const std::string name = BareName(options.job);
  absl::StatusOr<v1::Job> job = submission.client().Get(name);
  if (!job.ok()) return session.FailForJob(&submission.client(), name, job.status());
  if (const absl::Status over = CheckOver(*job); !over.ok()) return session.Fail(over);
  const absl::Status delivered =
      AwaitDelivery(session, submission.client(), *job, submission.signals());
  if (!delivered.ok()) return session.Fail(delivered);
  absl::StatusOr<Beginning> beginning = BeginningOf(*job, options);
  if (!beginning.ok()) return session.Fail(beginning.status());
  if (job->spec().script().ddp() && !beginning->folder.empty()) {
    const auto owner = OwnerOfSave(session, submission.client(), *job, beginning->folder);
    if (!owner.ok()) return session.Fail(owner.status());
    beginning->job_id = *owner;
  }
  std::vector<Override> more = options.submission.Overrides();
  const auto packed = options.submission.Pack(&more);
  if (!packed.ok()) return session.Fail(packed.status());
  if (packed->has_value() && std::filesystem::path(job->spec().script().directory()).is_absolute())
    more.insert(more.begin(), {"script.directory=''", "--upload"});
  ExitCode code = ExitCode::kOk;
  const std::optional<JobSpec> spec =
      NewSpec(session, *job, *beginning, options, std::move(more), &code);
  if (!spec.has_value()) return code;
  return submission.Submit(*spec, absl::StrCat("restarted ", beginning->told), *packed);
}

}  // namespace

Action AddRestart(CLI::App& app) {
  auto options = std::make_shared<RestartOptions>();
  app.add_option("job", options->job, "Name or id of a finished job")
      ->required()
      ->check(RefuseNoName);
  app.add_option("--from-checkpoint", options->from,
                 "Checkpoint name, latest, or none to start from scratch; default: the latest, if "
                 "there is one")
      ->check(RefuseEmpty);
  AddSets(app, &options->sets);
  AddSecretOption(app, &options->sets);
  AddSubmissionOptions(app, &options->submission);
  return [options](Session& session) { return Restart(session, *options); };
}

}  // namespace gg
