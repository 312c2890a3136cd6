// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/checkpoint_id.h"
#include "core/status.h"
#include "files/download.h"
#include "ggctl/client/delivery.h"
#include "ggctl/client/job_parts.h"
#include "ggctl/client/program_saves.h"
#include "ggctl/client/transfers.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_checkpoints.h"
#include "ggctl/input/model_source.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/shell_word.h"
#include "ggctl/output/views/ddp_job.h"
#include "model/onnx/reader.h"
#include "platform/file.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

struct CheckpointOptions {
  std::string job;         // or a folder
  std::string checkpoint;  // "" = the newest
  std::string out;
  std::string format;
  std::optional<int> replica;
  bool is_bare = false;
  ModelRequest network;
  bool unconfirmed = false;
};

// "./x" and "/x/y" are folders, "job/x" and "x" are jobs; a copied checkpoint here is a folder too.
bool IsFolder(const std::string& given) {
  std::error_code none;
  if (absl::StartsWith(given, "checkpoint-") && std::filesystem::is_directory(given, none))
    return true;
  return given == "." || (absl::StrContains(given, '/') && !absl::StartsWith(given, "job/"));
}

// Where a job's checkpoints are when they are not here: on the machines of its workers.
std::string WhereElse(const v1::Job& job, const std::string& folder) {
  std::set<std::string> hosts;
  for (const v1::WorkerStatus& worker : job.workers()) {
    // scp would take a leading '-' for an option.
    if (!worker.host().empty() && worker.host()[0] != '-') hosts.insert(worker.host());
  }
  if (hosts.empty()) return "; they are on the machines of its workers";
  return absl::StrCat("; they are on ", absl::StrJoin(hosts, ", "), ": `scp -r ",
                      ShellWord(*hosts.begin()), ":", ShellWord(folder),
                      " .`, then pass the directory");
}

// The checkpoint that the options name. `*job` stays empty where a folder is named.
absl::StatusOr<FoundCheckpoint> Locate(Session& session, JobClient* client,
                                       const CheckpointOptions& options, v1::Job* job) {
  if (IsFolder(options.job)) return FindCheckpoint(options.job, options.checkpoint);
  GG_ASSIGN_OR_RETURN(v1::Job named, client->Get(BareName(options.job)));
  GG_RETURN_IF_ERROR(AwaitDeliveryForPull(session, *client, named));
  *job = std::move(named);
  GG_ASSIGN_OR_RETURN(const std::string folder, RunFolderOf(*job));
  absl::StatusOr<FoundCheckpoint> found = FindCheckpoint(folder, options.checkpoint);
  if (!absl::IsFailedPrecondition(found.status())) return found;
  if (job->spec().checkpoint().upload())
    return absl::FailedPreconditionError("found no such checkpoint here or at the coordinator");
  return absl::FailedPreconditionError(absl::StrCat(
      found.status().message(), folder.starts_with('/') ? WhereElse(*job, folder) : "",
      ". A job that is submitted with --upload-checkpoints keeps them at the coordinator"));
}

// What the coordinator has that is better than `found`: a newer checkpoint, or else the final model.
std::optional<Artifact> FindUpload(Session& session, const JobClient& client, const v1::Job& job,
                                   const CheckpointOptions& options,
                                   const absl::StatusOr<FoundCheckpoint>& found) {
  if (job.id().empty() || (found.ok() && !job.spec().checkpoint().upload())) return std::nullopt;
  FileClient files(TransferOptions(session, client));
  const auto artifacts = ListSaves(files, job);
  if (absl::IsPermissionDenied(artifacts.status()) && !found.ok())
    session.Warn(std::string(artifacts.status().message()));
  for (const Artifact& artifact : artifacts.value_or(std::vector<Artifact>())) {
    if (artifact.job_id().empty() || artifact.name() == kFilesArtifact ||
        (!options.checkpoint.empty() && artifact.name() != options.checkpoint))
      continue;
    if (!found.ok() || ParseCheckpointName(artifact.name()) > ParseCheckpointName(found->name))
      return artifact;
  }
  return std::nullopt;
}

absl::StatusOr<FoundCheckpoint> DownloadCheckpoint(Session& session, const JobClient& client,
                                                   const Artifact& artifact,
                                                   const std::filesystem::path& directory) {
  const std::string place = directory / artifact.name();
  FileClient files(TransferOptions(session, client));
  GG_RETURN_IF_ERROR(DownloadFiles(files, artifact, place));
  return FindCheckpoint(place, "");
}

ExitCode FailToLocate(Session& session, JobClient* client, const CheckpointOptions& options,
                      const v1::Job& job, const absl::Status& status) {
  const bool no_job = !IsFolder(options.job) && job.id().empty();
  return no_job ? session.FailForJob(client, BareName(options.job), status) : session.Fail(status);
}

ExitCode PullCheckpoint(Session& session, const CheckpointOptions& options) {
  JobClient client = session.Client();
  v1::Job job;
  const auto found = Locate(session, &client, options, &job);
  if (RunsDdp(job)) {
    const absl::Status pulled = PullProgramSave(
        session, client, job, {options.checkpoint, options.unconfirmed}, options.out);
    return pulled.ok() ? ExitCode::kOk : session.Fail(pulled);
  }
  if (options.unconfirmed && (IsFolder(options.job) || !job.id().empty()))
    return session.Fail(ExitCode::kUsage,
                        "--unconfirmed needs a job that was submitted with --ddp");
  if (const auto upload = FindUpload(session, client, job, options, found);
      upload.has_value() && upload->name() != kModelArtifact) {
    const auto pulled = DownloadCheckpoint(session, client, *upload, options.out);
    if (!pulled.ok()) return session.Fail(pulled.status());
    session.PrintLine(absl::StrCat("Downloaded one replica to ", pulled->folder));
    return ExitCode::kOk;
  }
  if (!found.ok()) return FailToLocate(session, &client, options, job, found.status());
  const auto copied = CopyCheckpoint(*found, options.out);
  if (!copied.ok()) return session.Fail(OfThisMachine(copied.status()));
  session.PrintLine(absl::StrCat("Copied ", found->replicas.size(), " replicas to ", *copied));
  return ExitCode::kOk;
}

// What the command line names, else that of the job.
absl::StatusOr<model::TrainedModel> ChosenNetwork(const CheckpointOptions& options,
                                                  const v1::Job& job, absl::string_view weights) {
  if (!options.network.model.empty()) {
    GG_ASSIGN_OR_RETURN(const model::Interface stored, model::InterfaceOfWeights(weights));
    return LoadModel(options.network, stored);
  }
  if (IsFolder(options.job)) {
    return absl::InvalidArgumentError(
        "a checkpoint directory does not identify its model: name it with --model");
  }
  return NetworkOf(FromProto(job.spec()), options.network.input, weights);
}

ExitCode ExportCheckpoint(Session& session, CheckpointOptions options) {
  if (options.out.empty())
    options.out = absl::StrCat("model.", options.format.empty() ? "safetensors" : options.format);
  if (const absl::Status known = CheckExportName("--out", options.out); !known.ok())
    return session.Fail(known);
  const bool onnx = IsOnnx(options.out);
  if (!options.format.empty() && onnx != (options.format == "onnx")) {
    return session.Fail(ExitCode::kUsage, absl::StrCat("--out ", options.out, " and --format ",
                                                       options.format, " name different formats"));
  }
  JobClient client = session.Client();
  v1::Job job;
  auto found = Locate(session, &client, options, &job);
  if (RunsDdp(job))
    return session.Fail(
        ExitCode::kUsage,
        "a DDP program's checkpoint has its own format: use `ggctl checkpoint pull`");
  std::unique_ptr<TempFolder> downloaded;
  const std::filesystem::path out = std::filesystem::path(".") / options.out;
  if (const auto upload = FindUpload(session, client, job, options, found);
      upload.has_value() && upload->name() != kModelArtifact) {
    // Beside the output, since /tmp may be small.
    auto temporary = TempFolder::Make(out.parent_path());
    if (!temporary.ok()) return session.Fail(temporary.status());
    downloaded = *std::move(temporary);
    found = DownloadCheckpoint(session, client, *upload, downloaded->path());
  } else if (upload.has_value() && !options.replica.has_value() &&
             OwnFilesOf(*upload)[0].name().ends_with(out.extension().string())) {
    const absl::Status pulled = PullModel(session, client, *upload, options.out);
    return pulled.ok() ? ExitCode::kOk : session.Fail(pulled);
  }
  if (!found.ok()) return FailToLocate(session, &client, options, job, found.status());
  if (onnx && job.spec().has_script()) {
    return session.Fail(
        ExitCode::kUsage,
        absl::StrCat("job/", job.spec().name(),
                     " runs a script, so its checkpoints hold weights but no graph: export "
                     "FILE.safetensors, load it into the model, and call torch.onnx.export"));
  }
  NetworkForWeights network;
  if (onnx)
    network = [&](absl::string_view weights) { return ChosenNetwork(options, job, weights); };
  const auto content = ExportReplica(*found, options.replica, network, options.out,
                                     options.is_bare || job.spec().model().bare());
  if (!content.ok()) return session.Fail(OfThisMachine(content.status()));
  const auto size = WriteModelFiles(*content);
  if (!size.ok()) return session.Fail(size.status());
  if (const std::string& file = job.spec().model().file(); !file.empty()) {
    // A file that is not on this machine cannot be judged.
    const auto read = model::ReadOnnxFile(file, {});
    const absl::Status loads =
        read.ok() ? model::CheckLoadsBack(*read, options.out) : absl::OkStatus();
    if (!loads.ok()) session.Warn(std::string(loads.message()));
  }
  session.PrintLine(absl::StrCat("Wrote ", options.out, ": ", found->name, ", ", *size));
  return ExitCode::kOk;
}

void AddCheckpoint(CLI::App& app, CheckpointOptions* options) {
  app.add_option("job", options->job, "Job name or id, or a local checkpoint directory")
      ->required()
      ->check([](const std::string& given) { return RefuseEmpty(BareName(given)); });
  app.add_option("--checkpoint", options->checkpoint, "Checkpoint name; default: the newest")
      ->check(RefuseEmpty);
}

}  // namespace

Action AddCheckpointLs(CLI::App& app) {
  struct LsOptions {
    std::string job;
    ListForm form;
  };
  auto options = std::make_shared<LsOptions>();
  AddJobOption(app, &options->job);
  AddListForm(app, &options->form);
  return [options](Session& session) {
    v1::Job job;
    JobPartsList checkpoints(kCheckpointsOfJobs);
    const auto look = [&](JobClient& client) -> absl::StatusOr<ResourceList> {
      const std::string name = BareName(options->job);
      auto found = client.Get(name);
      if (!found.ok()) return AboutJob(&client, name, found.status());
      job = *std::move(found);
      return checkpoints.Look(client, {job});
    };
    const ExitCode code = ShowList(session, options->form, look);
    if (code != ExitCode::kOk || !options->form.output.empty()) return code;
    for (const v1::Checkpoint& one : job.checkpoints()) {
      if (const std::string note = CheckpointNote(one); !note.empty())
        session.Hint(absl::StrCat(one.name(), ": ", note));
    }
    if (RunsDdp(job)) {
      HintProgramSaves(session, job);
      return code;
    }
    const auto folder = RunFolderOf(job);
    session.Hint(folder.ok() ? absl::StrCat("in ", *folder, " on its workers")
                             : std::string(folder.status().message()));
    return code;
  };
}

Action AddCheckpointPull(CLI::App& app) {
  auto options = std::make_shared<CheckpointOptions>();
  AddCheckpoint(app, options.get());
  options->out = ".";
  app.add_option("--out", options->out, "Destination directory")
      ->check(RefuseEmpty)
      ->capture_default_str();
  app.add_flag("--unconfirmed", options->unconfirmed,
               "Take a DDP program's last save, which may be incomplete, instead of the whole one");
  return [options](Session& session) { return PullCheckpoint(session, *options); };
}

Action AddCheckpointExport(CLI::App& app) {
  auto options = std::make_shared<CheckpointOptions>();
  AddCheckpoint(app, options.get());
  app.add_option("--out", options->out,
                 "FILE.safetensors: weights that PyTorch can load; FILE.onnx: the model for "
                 "inference; default: model.safetensors")
      ->check(RefuseEmpty);
  app.add_option("--format", options->format,
                 "Output format; with --out, the file extension implies it")
      ->check(CLI::IsMember({"safetensors", "onnx"}));
  app.add_option("--replica", options->replica, "Rank whose weights to export; default: the first")
      ->check(AtLeast(0));
  app.add_option("--model", options->network.model,
                 "Model for ONNX export: zoo:NAME or FILE.onnx; default: the job's model")
      ->check(RefuseEmpty);
  AddModelSizes(app, &options->network);
  AddBareOption(app, &options->is_bare);
  return [options](Session& session) { return ExportCheckpoint(session, *options); };
}

}  // namespace gg
