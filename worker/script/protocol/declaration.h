// SPDX-License-Identifier: Apache-2.0
//
// What a script declares in its `open` request.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_DECLARATION_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_DECLARATION_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <map>
#include <nlohmann/json.hpp>
#include "absl/status/statusor.h"
#include "core/shares.h"
#include "worker/arena/param_arena.h"

namespace gg {

// The tags of a mean number its pieces in 16 bits.
inline constexpr size_t kMaxScriptFloats = 64'000'000'000;

// As in gossipgrad.v1.Prepared.
struct ScriptDescription {
  std::string device = {};
  std::map<std::string, std::string> traits = {};
  std::string set_up_results = {};
};
ScriptDescription ParseDescription(const nlohmann::json& request);

struct ScriptDeclaration {
  ScriptDescription description = {};
  // Offsets count from the start of their kind, and are multiples of 64 bytes.
  std::vector<TensorInfo> weights = {}, buffers = {};
  size_t scratch_offset = 0;  // behind the last weight
  size_t weight_floats = 0;   // with padding and scratch
  size_t buffer_floats = 0;
  uint64_t model = 0;        // fingerprint of names, shapes and layouts
  std::string tensors = {};  // those names and shapes
  bool mirrored = false;     // some weights live elsewhere, and must be fetched
  uint64_t codec = 0;        // fingerprint of the messages that the script can encode; 0: none
  // Likewise, of messages with momentum. If it is 0, the script may have said why.
  uint64_t momentum = 0;
  std::string momentum_obstacle = {};
  bool has_first_moments = false;  // some weight has, which gossip can mix
  bool has_second_moments = false;
  bool has_16_bits = false;  // most weights have
  // Where the shards of the weights begin, as ascending offsets. None: the script cannot keep the
  // state of sign-mean.
  std::optional<std::vector<size_t>> cuts = std::nullopt;
  bool has_unmixed_buffers = false;
  std::set<int> exact_gradients = {};  // The weights that a coded encoding must spare.

  uint64_t epochs = 0;
  uint64_t steps = 0;  // of the job, if the script draws its own batches; else 0
  // With `steps`, each step of an epoch stands for one sample, which all workers read.
  int64_t samples = 0;
  int64_t last_samples = 0;           // of the last epoch
  std::vector<int64_t> lengths = {};  // of each epoch, if they differ; `samples` is the longest
  int64_t batch_size = 1;             // this worker's largest, of all its processes
  ShareRule rule = {};      // With `steps`, these two count the batches that the script draws.
  uint64_t dataset = 0;     // its length, where an epoch is only a slice of it
  uint64_t start = 0;       // where a new run begins: a step with `steps`, else an epoch
  uint64_t start_read = 0;  // the positions of that epoch before it
  bool rounds = false;

  int64_t SamplesOf(uint64_t epoch) const {
    if (epoch < lengths.size()) return lengths[epoch];
    return epoch + 1 == epochs ? last_samples : samples;
  }
};

// kFailedPrecondition: malformed. kInvalidArgument: nothing to train, or too much.
absl::StatusOr<ScriptDeclaration> ParseDeclaration(const nlohmann::json& open);
// Likewise, but only `weights` and `mirrored`, which is all that a DDP program declares.
absl::StatusOr<ScriptDeclaration> ParseWeights(const nlohmann::json& open);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_DECLARATION_H_
