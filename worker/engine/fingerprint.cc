// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/fingerprint.h"

#include "core/hasher.h"

namespace gg {

uint64_t ModelFingerprint(const ParamArena& arena, ConstFlat weights, const ModelSpec& model) {
  Hasher hash;
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& tensor : arena.block(b).tensors) {
      hash.AddText(tensor.name);
      hash.AddNumber(tensor.shape.size()).AddValues(tensor.shape);
      hash.AddNumber(tensor.offset);
    }
  }
  hash.AddNumber(weights.size()).AddValues(weights);
  hash.AddText(model.loss).AddBytes(ObjectBytes(model.label_smoothing));
  return hash.value();
}

}  // namespace gg
