// SPDX-License-Identifier: Apache-2.0
//
// What a script declares in its `open` request.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_DECLARATION_H_
#define GOSSIPGRAD_WORKER_SCRIPT_DECLARATION_H_

#include <cstdint>
#include <vector>

#include <nlohmann/json.hpp>
#include "absl/status/statusor.h"
#include "worker/arena/param_arena.h"

namespace gg {

// All weights travel as one message. Transports count its bytes in 64 bits, but encodings index its
// floats in 32; this limit keeps it below 4 GiB.
inline constexpr size_t kMaxScriptFloats = 1'000'000'000;

struct ScriptDeclaration {
  // Offsets count from the start of their kind, and are multiples of 64 bytes.
  std::vector<TensorInfo> weights = {}, buffers = {};
  size_t scratch_offset = 0;  // behind the last weight
  size_t weight_floats = 0;   // with padding and scratch
  size_t buffer_floats = 0;
  uint64_t model = 0;  // fingerprint of names, shapes and frozen parameters

  uint64_t epochs = 0;
  uint64_t steps = 0;  // of the job, if the script draws its own batches; else 0
  // With `steps`, each step of an epoch stands for one sample, which all workers read.
  int64_t samples = 0;
  int64_t batch_size = 1;
};

// kFailedPrecondition: malformed. kInvalidArgument: nothing to train, or too much.
absl::StatusOr<ScriptDeclaration> ParseDeclaration(const nlohmann::json& open);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_DECLARATION_H_
