// SPDX-License-Identifier: Apache-2.0
//
// The arithmetic of NCCL's reductions. A `type` is a ncclDataType_t.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REDUCTION_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REDUCTION_H_

#include <cstddef>
#include <string>
#include <vector>

namespace gg::mock_cuda {

struct Reduction {
  int operation;      // A built-in ncclRedOp_t.
  double factor = 1;  // Multiplies each term of a floating-point type.
};

size_t ValueBytes(int type);
double ReadValue(const char* bytes, int type);

// Combines the parts in their order, and rounds to the type after each.
std::string Reduce(const std::vector<std::string>& parts, int type, Reduction reduction);

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REDUCTION_H_
