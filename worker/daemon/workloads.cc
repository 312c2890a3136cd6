// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/workloads.h"

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "core/spec/first_job.h"
#include "core/spec/keeping.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "platform/credentials.h"
#include "worker/checkpoint/store.h"
#include "worker/daemon/downloads.h"
#include "worker/daemon/job_directory.h"
#include "worker/daemon/script_setup.h"
#include "worker/daemon/worker_transfers.h"
#include "worker/data/formats/registry/plausibility.h"
#include "worker/ddp/ddp_run.h"
#include "worker/ddp/private_network.h"
#include "worker/engine/engine.h"
#include "worker/job/job_files.h"
#include "worker/script/process/attached_script.h"
#include "worker/script/script_workload.h"

namespace gg {
namespace {

// A variable that refers to a secret becomes one, so that it stays out of a wrapper's arguments.
void ResolveSecretReferences(ScriptLaunch& launch) {
  Variables values;
  for (const auto& [name, value] : launch.secrets) values[SecretReference(name)] = value;
  for (std::string& word : launch.spec.command) absl::StrReplaceAll(values, &word);
  absl::StrReplaceAll(values, &launch.spec.setup);
  for (auto& [name, value] : launch.spec.env) {
    if (absl::StrReplaceAll(values, &value) > 0) launch.secrets[name] = value;
  }
  for (const auto& [name, value] : launch.secrets) launch.spec.env.erase(name);
}

// Returns "" if the worker has no place for such directories.
std::string DirectoryOfJob(const JobParts& parts, const JobSpec& spec, const std::string& job) {
  const std::string& root = parts.job_directories;
  return root.empty() ? "" : absl::StrCat(root, "/", FirstJobOf(spec, job));
}

// A checkpoint directory that the job names is no part of them, but a named output is.
WrittenFiles WrittenFilesOf(const JobSpec& spec, const std::string& root) {
  const auto below_root = [&](const std::filesystem::path& path) {
    return path.lexically_relative(root).string();
  };
  const std::string output = below_root(spec.model.output);
  return {root,
          {.arrived_nanos = InputNanosIn(root),
           .output = output.empty() || IsWorkersOwnPath(output) ? "" : output + "/",
           .skipped = {below_root(spec.checkpoint.folder)}}};
}

// Runs the set-up command, and returns how to start the script.
absl::StatusOr<ScriptLaunch> PrepareScript(const ScriptHost& host, const JobParts& parts,
                                           const std::string& job, const JobSpec& spec,
                                           const Variables& secrets,
                                           const std::function<absl::Status()>& may_continue) {
  if (!host.allowed) {
    return absl::PermissionDeniedError(
        "spec.script.command: this worker runs no scripts; start it with gg-worker "
        "--allow-scripts");
  }
  if (host.attached != nullptr) return ScriptLaunch();
  const auto threads = static_cast<int>(spec.workers.threads);
  ScriptLaunch launch{
      .spec = spec.script,
      .wrapper = host.wrapper,
      .environment = host.environment,
      .threads = threads > 0 ? threads : parts.compute.threads,
      .sink =
          [log = parts.log, job](absl::string_view stream, const std::string& line) {
            log->Info(line, {{"job", job}, {"stream", std::string(stream)}});
          },
      .worker_signal = host.worker_signal,
      .grace = host.grace,
      .hidden = host.hidden};
  for (const std::string& name : spec.script.secrets) {
    if (!secrets.contains(name)) {
      return absl::FailedPreconditionError(
          absl::StrCat("the coordinator no longer has the secret ", name,
                       ", which no snapshot holds: export it, and run `ggctl restart`"));
    }
    launch.secrets[name] = secrets.at(name);
  }
  ResolveSecretReferences(launch);
  GG_RETURN_IF_ERROR(RunSetup(launch, DirectoryOfJob(parts, spec, job), may_continue));
  return launch;
}

absl::StatusOr<std::unique_ptr<ScriptProcess>> ScriptFor(const ScriptHost& host,
                                                         const ScriptLaunch& launch) {
  return host.attached != nullptr ? host.attached->Take() : StartScript(launch);
}

absl::StatusOr<std::unique_ptr<Workload>> MakeScript(const ScriptHost& host,
                                                     const WorkloadRequest& request) {
  GG_ASSIGN_OR_RETURN(ScriptLaunch launch,
                      PrepareScript(host, request.parts, request.job_id, request.spec,
                                    request.secrets, request.may_continue));
  launch.on_thread_start = request.on_thread_start;
  request.bind_thread();  // the script inherits the CPUs
  GG_ASSIGN_OR_RETURN(std::unique_ptr<ScriptProcess> process, ScriptFor(host, launch));
  return MakeScriptWorkload({.spec = request.spec,
                             .device = &request.device,
                             .metrics = request.parts.metrics,
                             .rank = request.rank,
                             .size = request.size,
                             .view = request.view,
                             .joins = request.joins,
                             .group = request.group,
                             .may_continue = request.may_continue,
                             .may_wait_for_members = request.may_wait_for_members,
                             .cache_dir = request.parts.cache_dir,
                             .resumes = request.resumes,
                             .set_up_results = request.set_up_results},
                            std::move(process));
}

// Returns that of the job's newest checkpoint on this machine, or 0 if there is none.
uint64_t StoredDataFingerprint(const JobSpec& spec, const std::string& job_id) {
  const std::string own = spec.checkpoint.folder.empty() ? "" : RunDirectory(spec, job_id);
  for (const std::string& directory : {own, spec.checkpoint.resume_from}) {
    if (directory.empty()) continue;
    for (const StoredCheckpoint& checkpoint : ListCheckpoints(directory)) {
      for (const Rank replica : checkpoint.replicas) {
        if (const auto manifest = ManifestOf(checkpoint, replica); manifest.ok())
          return manifest->data_fingerprint;
      }
    }
  }
  return 0;
}

absl::StatusOr<std::unique_ptr<Workload>> MakeEngine(const WorkloadRequest& request) {
  const JobSpec& spec = request.spec;
  Logger& log = *request.parts.log;
  const bool resumes = request.joins || request.view > 1 || !spec.checkpoint.resume_from.empty() ||
                       !spec.checkpoint.resume_job.empty();
  const uint64_t stored = resumes ? StoredDataFingerprint(spec, request.job_id) : 0;
  GG_ASSIGN_OR_RETURN(OpenedData data,
                      OpenData(spec.data, {.seed = spec.train.seed,
                                           .cache_dir = request.parts.cache_dir,
                                           .float_targets = spec.model.loss != ModelSpec().loss,
                                           .squared_error = spec.model.loss == "mean-squared-error",
                                           .resumes = resumes,
                                           .stored_fingerprint = stored,
                                           .may_continue = request.may_continue}));
  GG_RETURN_IF_ERROR(RefuseLeak(spec.data, data));
  for (const DataWarning& warning : data.warnings) {
    request.warn(absl::StrCat(warning.field, ": ", warning.message,
                              warning.remedy.empty() ? "" : "; ", warning.remedy));
  }
  GG_RETURN_IF_ERROR(request.may_continue());
  // The data, which are read once a step, lie wherever there is room.
  request.bind_thread();
  const auto tell = [&log, job = request.job_id,
                     device = std::string(request.device.name())](const std::string& text) {
    if (!text.empty()) log.Info(text, {{"job", job}, {"device", device}});
  };
  GG_ASSIGN_OR_RETURN(
      std::unique_ptr<Engine> engine,
      Engine::Make({.spec = spec,
                    .data = std::move(data),
                    .device = &request.device,
                    .rank = request.rank,
                    .on_thread_start = request.on_thread_start,
                    .on_finished = [tell](Network& network) { tell(network.CaptureText()); }}));
  for (const std::string& note : engine->file().notes) {
    if (request.rank == 0) log.Warning(note, {{"job", request.job_id}});
  }
  log.Debug("network planned", {{"job", request.job_id}, {"plan", engine->network().PlanText()}});
  tell(engine->network().FallbackText());
  return engine;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Workload>> MakeWorkload(const WorkloadRequest& request) {
  return MakeWorkloadOn({}, request);
}

absl::StatusOr<std::unique_ptr<Workload>> MakeWorkloadOn(const ScriptHost& host,
                                                         const WorkloadRequest& request) {
  if (request.spec.runs_script()) return MakeScript(host, request);
  if (host.attached == nullptr) return MakeEngine(request);
  return absl::PermissionDeniedError(
      "this worker was started by a script and serves only that: the job has no "
      "spec.script.command");
}

absl::Status RunDdpOn(const ScriptHost& host, const DdpRequest& request) {
  GG_ASSIGN_OR_RETURN(
      const int processes,
      ProcessCount(static_cast<int>(request.spec.script.processes), host.environment));
  const gossipgrad::v1::Assign& assign = request.assign;
  const Variables secrets(assign.secrets().begin(), assign.secrets().end());
  GG_ASSIGN_OR_RETURN(ScriptLaunch launch,
                      PrepareScript(host, request.parts, assign.job_id(), request.spec, secrets,
                                    [&] { return request.orders.stop(); }));
  const auto start = [&](ScriptWorld world, const ErrorLineSink& errors) {
    launch.sink = [errors, log = launch.sink](absl::string_view stream, const std::string& line) {
      if (stream == "stderr") errors(line);
      log(stream, line);
    };
    launch.world = std::move(world);
    return ScriptFor(host, launch);
  };
  DdpHost ddp{host.host, processes, start};
  for (const char* const name : {"GLOO_SOCKET_IFNAME", "NCCL_SOCKET_IFNAME"})
    ddp.names_interface |=
        host.environment.contains(name) || request.spec.script.env.contains(name);
  ddp.has_own_group = host.attached != nullptr;
  ddp.grace = host.grace;
  ddp.has_tls = host.has_tls;
  for (const Variables* variables : {&host.environment, &request.spec.script.env}) {
    if (const auto trust = variables->find(kTrustNetworkVariable); trust != variables->end())
      ddp.trusts_network = trust->second == "1";
  }
  ddp.on_site = host.on_site;
  if (host.worker_signal) ddp.worker_signal = host.worker_signal;
  const JobSpec& spec = request.spec;
  const CheckpointSpec& checkpoint = spec.checkpoint;
  const bool is_uploaded = !spec.script.archive.empty();
  const std::string root =
      is_uploaded ? DirectoryOfJob(request.parts, spec, assign.job_id()) : spec.script.directory;
  const Descriptor held = is_uploaded ? HoldJobDirectory(root) : Descriptor();
  const bool has_written_output =
      is_uploaded && spec.model.output == absl::StrCat(root, "/", kWrittenFilesOutput);
  if (has_written_output || (is_uploaded && checkpoint.upload && checkpoint.folder.empty()))
    ddp.written = WrittenFilesOf(spec, root);
  if (checkpoint.upload) {
    if (!is_uploaded &&
        !IsBelowJobDirectory(std::filesystem::path(checkpoint.folder).lexically_relative(root))) {
      return absl::InvalidArgumentError(absl::StrCat(
          "spec.checkpoint.folder: ", checkpoint.folder, " is not below the program's directory, ",
          root, "; if all workers share it, set spec.checkpoint.upload to false"));
    }
    ddp.checkpoints = {
        .client = host.transfers->ClientOfJob(),
        .path = checkpoint.folder,
        // Checkpoints are moved into it, so it must be on their file system.
        .scratch = absl::StrCat(root, "/.gossipgrad", is_uploaded ? "" : "/" + assign.job_id()),
        .resume_job = checkpoint.resume_job,
        .root = root,
        .output = ddp.written.has_value() ? "" : host.transfers->OutputToDeliver(),
        .written = ddp.written};
  } else if (!checkpoint.folder.empty()) {
    std::error_code ignored;
    std::filesystem::path path = std::filesystem::weakly_canonical(checkpoint.folder, ignored);
    ddp.checkpoints.emplace().path = path.has_filename() ? path : path.parent_path();
  }
  if (host.transfers != nullptr) {
    const bool is_in_folder = !checkpoint.folder.empty() &&
                              (spec.model.output + "/").starts_with(checkpoint.folder + "/");
    if (!checkpoint.upload || !(is_in_folder || has_written_output))
      ddp.salvage_output = std::bind_front(&WorkerTransfers::SalvageOutput, host.transfers);
    ddp.divide_output = std::bind_front(&WorkerTransfers::DivideOutput, host.transfers);
    ddp.on_start = std::bind_front(&WorkerTransfers::MarkProgramStart, host.transfers);
  }
  return RunDdpJob(request, ddp);
}

}  // namespace gg
