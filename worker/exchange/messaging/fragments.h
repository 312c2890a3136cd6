// SPDX-License-Identifier: Apache-2.0
//
// Fragments: ranges of the arena of nearly equal size, which ignore the borders of layers.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENTS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "kernels/device.h"

namespace gg {

struct Fragment {
  size_t offset = 0, count = 0;  // floats
  Flat Of(Flat whole) const { return whole.subspan(offset, count); }
};

// None is empty and the first is the largest; a tiny model has fewer than `fragments`. They begin at
// multiples of 64 floats, the blocks of int8.
inline std::vector<Fragment> SplitIntoFragments(size_t floats, int64_t fragments) {
  constexpr size_t kBlock = 64;
  const size_t blocks = std::max<size_t>(1, (floats + kBlock - 1) / kBlock);
  const size_t parts = std::min(blocks, static_cast<size_t>(std::max<int64_t>(1, fragments)));
  std::vector<Fragment> split;
  for (size_t part = 0, offset = 0; part < parts; ++part) {
    const size_t count = (blocks / parts + (part < blocks % parts ? 1 : 0)) * kBlock;
    split.push_back({offset, std::min(count, floats - offset)});
    offset += count;
  }
  return split;
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENTS_H_
