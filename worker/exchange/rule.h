// SPDX-License-Identifier: Apache-2.0
//
// What of a replica travels, and in which encoding. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_RULE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_RULE_H_

#include <vector>

#include "absl/status/statusor.h"
#include "core/spec/exchange/plan.h"
#include "worker/arena/param_arena.h"
#include "worker/wire/encoding.h"

namespace gg {

// In their order inside a message. Momentum is the first vector of the optimizer's state, if any.
inline std::vector<Flat> PayloadParts(Payload payload, ParamArena& arena) {
  std::vector<Flat> parts = {payload == Payload::kGradients ? arena.gradients() : arena.weights()};
  if (payload == Payload::kWeightsAndMomentum && !arena.momentum().empty())
    parts.push_back(arena.momentum());
  return parts;
}

// `seed` is the job's. Errors as ParseWireFormat.
inline absl::StatusOr<WireFormat> ParseEncoding(const ExchangeSpec& spec, uint64_t seed) {
  return ParseWireFormat(spec.encoding, spec.topk_share, seed);
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_RULE_H_
