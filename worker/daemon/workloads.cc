// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/workloads.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/ddp/ddp_run.h"
#include "worker/engine/engine.h"
#include "worker/script/process/attached_script.h"
#include "worker/script/script_workload.h"

namespace gg {
namespace {

absl::StatusOr<std::unique_ptr<ScriptProcess>> ScriptFor(
    const ScriptHost& host, const JobParts& parts, const std::string& job, const JobSpec& spec,
    std::function<void()> on_thread_start, std::optional<ScriptWorld> world = std::nullopt) {
  if (!host.allowed) {
    return absl::PermissionDeniedError(
        "spec.script.command: this worker runs no scripts; start it with gg-worker "
        "--allow-scripts");
  }
  if (host.attached != nullptr) return host.attached->Take();
  const auto threads = static_cast<int>(spec.workers.threads);
  return StartScript(
      {.spec = spec.script,
       .wrapper = host.wrapper,
       .environment = host.environment,
       .threads = threads > 0 ? threads : parts.compute.threads,
       .sink =
           [log = parts.log, job](absl::string_view stream, const std::string& line) {
             log->Info(line, {{"job", job}, {"stream", std::string(stream)}});
           },
       .on_thread_start = std::move(on_thread_start),
       .worker_signal = host.worker_signal,
       .world = std::move(world)});
}

absl::StatusOr<std::unique_ptr<Workload>> MakeScript(const ScriptHost& host,
                                                     const WorkloadRequest& request) {
  if (host.allowed) request.bind_thread();  // the script inherits the CPUs
  GG_ASSIGN_OR_RETURN(
      std::unique_ptr<ScriptProcess> process,
      ScriptFor(host, request.parts, request.job_id, request.spec, request.on_thread_start));
  return MakeScriptWorkload({.spec = request.spec,
                             .device = &request.device,
                             .metrics = request.parts.metrics,
                             .rank = request.rank,
                             .size = request.size,
                             .view = request.view,
                             .joins = request.joins,
                             .group = request.group,
                             .may_continue = request.may_continue,
                             .cache_dir = request.parts.cache_dir},
                            std::move(process));
}

absl::StatusOr<std::unique_ptr<Workload>> MakeEngine(const WorkloadRequest& request) {
  const JobSpec& spec = request.spec;
  Logger& log = *request.parts.log;
  GG_ASSIGN_OR_RETURN(OpenedData data,
                      OpenData(spec.data, {.seed = spec.train.seed,
                                           .cache_dir = request.parts.cache_dir,
                                           .float_targets = spec.model.loss != ModelSpec().loss,
                                           .may_continue = request.may_continue}));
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
  const auto start = [&](ScriptWorld world) {
    return ScriptFor(host, request.parts, request.assign.job_id(), request.spec, nullptr,
                     std::move(world));
  };
  return RunDdpJob(request, {host.host, processes, start});
}

}  // namespace gg
