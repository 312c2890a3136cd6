// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/ddp_exchange.h"

#include <algorithm>

#include "core/status.h"
#include "worker/script/replica/script_signs.h"

namespace gg {

absl::StatusOr<std::unique_ptr<DdpExchange>> DdpExchange::Make(nlohmann::json open, Device& device,
                                                               ScriptSession& script, int workers) {
  if (!open["deadline"].is_number() || !open["host_bytes"].is_number())
    return ProtocolViolation("open lacks \"deadline\" or \"host_bytes\"");
  GG_ASSIGN_OR_RETURN(const ScriptDeclaration declared, ParseWeights(open));
  GG_ASSIGN_OR_RETURN(SharedArena shared, MakeSharedArena(declared));
  ParamArena& arena = *shared.arena;
  if (!HostHasRoomForSigns(arena, workers, open["host_bytes"].get<double>()))
    return absl::ResourceExhaustedError("the host has too little free memory for the exchange");
  std::unique_ptr<DdpExchange> made(new DdpExchange(device, std::move(shared)));
  made->min_deadline_seconds_ = open["deadline"].get<double>();
  GG_ASSIGN_OR_RETURN(made->stream_, device.MakeStream());
  GG_ASSIGN_OR_RETURN(made->replica_, declared.mirrored
                                          ? MakeScriptSigns(script, SignLayout(arena))
                                          : MakeHostSignReplica(device, arena, arena.gradients()));
  return made;
}

void DdpExchange::Leave() {
  probe_.reset();
  strategy_.reset();
}

absl::Status DdpExchange::Join(ExchangeContext context) {
  ExchangeSpec& spec = context.spec;
  spec.deadline_seconds = std::max(spec.deadline_seconds, min_deadline_seconds_);
  spec.norm_limit = 0;  // all-reduce refuses no update either
  collective_timeout_ = absl::Seconds(std::max(spec.collective_seconds, spec.deadline_seconds));
  context.device = &device_;
  context.stream = stream_.get();
  context.arena = shared_.arena.get();
  context.sign_replica = replica_;
  context.update = [](BlockIndex, uint64_t) { return absl::OkStatus(); };
  incident_ = absl::OkStatus();
  context.on_incident = [this](const PartnerIncident& incident) {
    incident_.Update(absl::DeadlineExceededError(incident.detail));
  };
  probe_.emplace(*context.group, *context.clock, context.arena->size() * sizeof(float));
  GG_ASSIGN_OR_RETURN(strategy_, MakeExchange(std::move(context)));
  return absl::OkStatus();
}

absl::StatusOr<ExchangeStats> DdpExchange::Step(uint64_t step, bool waits) {
  absl::StatusOr<ExchangeStats> stats = strategy_->EndStep(step);
  if (!stats.ok()) {
    strategy_->GatherOnLeaving(/*continues=*/false);  // so that nobody waits for this update
    return stats;
  }
  if (waits) {
    GG_ASSIGN_OR_RETURN(const ExchangeStats more, strategy_->Settle());
    *stats += more;
  }
  GG_RETURN_IF_ERROR(incident_);
  const absl::Status links = strategy_->BeginStep(step + 1);
  if (links.ok() && stats->exchanges_skipped > 0)
    return absl::AbortedError("another member has left it, as for weights that are not finite");
  // A step that has its answers is complete, even if a member has finished and gone since.
  if (stats->exchanges_done == 0) GG_RETURN_IF_ERROR(links);
  return stats;
}

LinkEstimate DdpExchange::Probe(bool wanted) {
  probe_->Poll(wanted);
  return probe_->estimate();
}

}  // namespace gg
