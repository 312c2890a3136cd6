// SPDX-License-Identifier: Apache-2.0
//
// The memory of the GPU of tests/support/cuda_on_host, for the cards of tests/support/fake_rdma.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_GPU_OF_CARDS_H_
#define GOSSIPGRAD_TESTS_SUPPORT_GPU_OF_CARDS_H_

#include "tests/support/cuda_on_host/card.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg {

class GpuOfCards final : public rdma::FakeGpuMemory {
 public:
  bool Holds(const void* address) const override { return cuda_on_host::IsGpuMemory(address); }
  void Copy(void* to, const void* from, size_t bytes) override {
    cuda_on_host::CopyByCard(to, from, bytes);
  }
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_GPU_OF_CARDS_H_
