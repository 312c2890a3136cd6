// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/workloads.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/engine/engine.h"

namespace gg {

absl::StatusOr<std::unique_ptr<Workload>> MakeWorkload(const WorkloadRequest& request) {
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

}  // namespace gg
