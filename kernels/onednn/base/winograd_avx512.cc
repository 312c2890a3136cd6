// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cstdint>
#include <utility>

#include "kernels/onednn/base/winograd_matrices.h"

#if defined(__x86_64__)

namespace gg::onednn {
namespace {

#define GG_VECTORS __attribute__((target("avx512f")))
constexpr int kWidth = 16;
#include "kernels/onednn/base/winograd_loops.inc"

}  // namespace

const WinogradTable kAvx512WinogradLoops = MakeWinogradTable();

}  // namespace gg::onednn

#endif
