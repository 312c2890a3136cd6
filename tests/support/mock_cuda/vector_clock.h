// SPDX-License-Identifier: Apache-2.0
//
// Says which operations of the GPUs are known to be complete at some point of a stream or a thread.
// Thread-safety: plain values.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_VECTOR_CLOCK_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_VECTOR_CLOCK_H_

#include <algorithm>
#include <cstdint>
#include <map>

namespace gg::mock_cuda {

// A stream numbers its operations from 1. Every clock covers number 0.
struct Operation {
  int stream = 0;
  int64_t number = 0;
};

struct VectorClock {
  std::map<int, int64_t> latest;  // The number of the last complete operation, by stream.
  double seconds = 0;  // When a GPU would get here, on the monotonic clock that processes share.

  Operation LatestOf(int stream) const {
    const auto found = latest.find(stream);
    return {stream, found == latest.end() ? 0 : found->second};
  }

  bool Covers(Operation operation) const {
    return LatestOf(operation.stream).number >= operation.number;
  }

  bool CoversAll(const VectorClock& other) const {
    for (const auto& [stream, number] : other.latest) {
      if (!Covers({stream, number})) return false;
    }
    return true;
  }

  void Join(const VectorClock& other) {
    for (const auto& [stream, number] : other.latest) {
      int64_t& own = latest[stream];
      own = std::max(own, number);
    }
    seconds = std::max(seconds, other.seconds);
  }
};

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_VECTOR_CLOCK_H_
