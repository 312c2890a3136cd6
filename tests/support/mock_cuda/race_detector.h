// SPDX-License-Identifier: Apache-2.0
//
// Remembers the last write and the later reads of every address. Two accesses race if one of them
// writes, and the clock of the second does not cover the first.
// Thread-safety: the caller serializes all calls.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_RACE_DETECTOR_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_RACE_DETECTOR_H_

#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "tests/support/mock_cuda/vector_clock.h"

namespace gg::mock_cuda {

struct Access {
  const void* begin;
  size_t bytes;
  bool writes;
  const char* name;  // Says in a finding what has made the access.
};

class RaceDetector {
 public:
  // Reports each recorded access that races with this one.
  void Check(const Access& access, const VectorClock& clock);

  void Record(const Access& access, Operation operation);

  // Drops the accesses to this memory that the clock covers.
  void Forget(const void* begin, size_t bytes, const VectorClock& clock);

 private:
  struct Use {
    Operation operation;
    const char* name = "";
  };
  struct History {
    Use write;
    std::map<int, Use> reads;  // By stream.
  };
  using Ranges = std::map<const char*, History>;  // Each ends where the next begins.

  // Returns the range that begins at this offset, after splitting one if necessary.
  Ranges::iterator CutAt(const void* begin, size_t offset = 0);

  Ranges ranges_ = {{nullptr, {}}};
  std::set<std::string> names_;  // Owns the names of all uses.
};

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_RACE_DETECTOR_H_
