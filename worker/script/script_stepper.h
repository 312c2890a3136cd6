// SPDX-License-Identifier: Apache-2.0
//
// A script's steps in one view. Whenever a call returns, the script is parked in `next` or `finish`,
// or in `gather` between two rounds, unless it has failed or the job was stopped.
// Thread-safety: as Stepper.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_

#include <memory>

#include "worker/script/collectives/script_view.h"
#include "worker/train/workload.h"

namespace gg {

// Whether a script that can encodes the messages itself.
bool GossipsThroughSlots(const ExchangeSpec& spec);

std::unique_ptr<Stepper> MakeScriptStepper(const ScriptParts& parts, const StepperContext& context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_
