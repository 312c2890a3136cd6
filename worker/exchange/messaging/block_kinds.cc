// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/block_kinds.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace gg {

BlockKinds KindsOf(ParamArena& arena, const std::vector<ConstFlat>& parts, bool differences) {
  std::vector<ConstFlat> vectors = {arena.weights(), arena.gradients()};
  for (int i = 0; i < arena.state_count(); ++i) vectors.emplace_back(arena.state(i));
  std::vector<BlockKind> kinds;
  size_t end = 0;  // of the part, in the message
  for (const ConstFlat part : parts) {
    const size_t begin = std::exchange(end, end + part.size());
    kinds.resize(end / kWideBlock, BlockKind::kExact);
    const auto home = std::ranges::find_if(vectors, [&](ConstFlat vector) {
      return !std::less()(part.data(), vector.begin()) && std::less()(part.data(), vector.end());
    });
    if (home == vectors.end()) continue;
    const bool weights = home == vectors.begin() && !differences;
    const auto offset = static_cast<size_t>(part.data() - home->data());
    const auto place = [&](size_t in_arena) {
      return begin + std::clamp(in_arena, offset, offset + part.size()) - offset;
    };
    for (BlockIndex b = 0; b < arena.block_count(); ++b) {
      for (const TensorInfo& tensor : arena.block(b).tensors) {
        const size_t last = place(tensor.offset + tensor.count) / kWideBlock;
        for (size_t k = (place(tensor.offset) + kWideBlock - 1) / kWideBlock; k < last; ++k) {
          kinds[k] = weights ? BlockKind::kWeights : BlockKind::kChanges;
        }
      }
    }
  }
  return BlockKinds(std::move(kinds));
}

}  // namespace gg
