// SPDX-License-Identifier: Apache-2.0
//
// The copies to and from pinned memory that the host has not waited for. Until it does, a download's
// target holds NaN, and an upload's source must not change. So a missing wait also shows when
// another process uses that memory.
// Thread-safety: the caller serializes all calls.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_PENDING_COPIES_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_PENDING_COPIES_H_

#include <cstddef>
#include <list>
#include <string>

#include "tests/support/mock_cuda/vector_clock.h"

namespace gg::mock_cuda {

class PendingCopies {
 public:
  // Call it after the bytes have been copied.
  void Add(Operation operation, char* host, size_t bytes, bool is_download);

  void FinishCovered(const VectorClock& clock);
  void FinishOverlapping(const char* host, size_t bytes);

 private:
  struct Copy {
    Operation operation;
    char* host;
    std::string bytes;
    bool is_download;
  };

  template <typename Predicate>
  void FinishIf(Predicate is_due);

  std::list<Copy> copies_;
};

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_PENDING_COPIES_H_
