// SPDX-License-Identifier: Apache-2.0
#include <algorithm>

#include "kernels/onednn/base/winograd_matrices.h"

#if defined(__x86_64__)

namespace gg::onednn {
namespace {

#define GG_VECTORS __attribute__((target("avx512f")))
constexpr int kWidth = 16;
#include "kernels/onednn/base/winograd_loops.inc"

}  // namespace

const WinogradLoops kAvx512WinogradLoops[2] = {MakeWinogradLoops<3>(), MakeWinogradLoops<5>()};

}  // namespace gg::onednn

#endif
