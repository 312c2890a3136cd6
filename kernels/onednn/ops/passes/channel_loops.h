// SPDX-License-Identifier: Apache-2.0
//
// The loops of batch normalisation. They know no layout: a tensor is rows of a few elements that lie together, and each
// place of a row has numbers of its own, those of the channel that lies there (kernels/onednn/ops/channel_view.h).
//
//   z = (x - mean) scale + shift + addend,  y = f(z)
// fp32 or bf16, computed in fp32. NaN passes through. x, the addend, dy and what is written either coincide or do not overlap.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_CHANNEL_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_CHANNEL_LOOPS_H_

#include <array>
#include <cstdint>

#include "kernels/onednn/ops/ending.h"
#include "kernels/tensor.h"

namespace gg::onednn {

inline constexpr int64_t kRowLanes = 64;  // the most elements of a row

// One number for each element of a row.
struct alignas(64) Lanes : std::array<float, kRowLanes> {};

struct Rows {
  int64_t count, width;
  int64_t stride;  // elements from one row to the next
};

struct Normal {
  Lanes mean, scale, shift;
};

// sums += x - centre, squares += (x - centre)^2
void AddMoments(DataType type, const Rows& rows, const void* x, const Lanes& centre, Lanes& sums,
                Lanes& squares);

// Writes y. `addend` may be null.
void Normalize(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
               const void* x, const void* addend, void* y);

// dz = dy f'(z); sums += dz, products += dz (x - mean). Where there was an addend, `dz` is written, and `known` is what f' needs
// besides x: y or the addend, as `ending` says. Without one both are null.
void AddGradients(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
                  const void* x, const void* dy, const void* known, void* dz, Lanes& sums,
                  Lanes& products);

// dx = of_dz dz + of_x (x - mean) + constant, where dz = dy f'(z) without an addend.
struct Slopes {
  Lanes of_dz, of_x, constant;
};
void NormalizeBackward(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
                       const Slopes& slopes, const void* x, const void* dy, void* dx);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_CHANNEL_LOOPS_H_
