// SPDX-License-Identifier: Apache-2.0
//
// A script's steps in one view. Whenever a call returns, the script is parked in `next` or `finish`,
// or in `gather` between two rounds, unless it has failed or the job was stopped.
// Thread-safety: as Stepper.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_

#include <memory>

#include "worker/script/declaration.h"
#include "worker/script/replica/script_replica.h"
#include "worker/script/session.h"
#include "worker/train/workload.h"

namespace gg {

// Borrowed parts must outlive the stepper.
struct ScriptParts {
  ScriptSession* session = nullptr;  // parked
  const ScriptDeclaration* declared = nullptr;
  Device* device = nullptr;  // computes in host memory
  ParamArena* arena = nullptr;
  ScriptReplica* replica = nullptr;
  bool all_encode = false;  // the members have the same ScriptDeclaration::codec
};

// Whether a script that can encodes the messages itself.
bool GossipsThroughSlots(const ExchangeSpec& spec);

std::unique_ptr<Stepper> MakeScriptStepper(const ScriptParts& parts, const StepperContext& context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_STEPPER_H_
