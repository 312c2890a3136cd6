// SPDX-License-Identifier: Apache-2.0
// What the kernel shows of this process's shared rings (worker/transport/grpc/shared_ring.h).
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_RING_TRACES_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_RING_TRACES_H_

#include <filesystem>
#include <fstream>
#include <functional>
#include <string>

#include "absl/strings/match.h"
#include "absl/time/clock.h"

namespace gg {

struct RingTraces {
  int mappings = 0;
  int descriptors = 0;
  int resident_kib = 0;  // of all mappings
  bool operator==(const RingTraces&) const = default;
};

inline RingTraces FindRingTraces() {
  constexpr char kName[] = "memfd:gossipgrad-ring";
  RingTraces traces;
  std::ifstream maps("/proc/self/smaps");
  bool in_ring = false;
  for (std::string line; std::getline(maps, line);) {
    if (absl::StrContains(line, kName)) {
      in_ring = true;
      ++traces.mappings;
    } else if (in_ring && absl::StartsWith(line, "Rss:")) {
      in_ring = false;
      traces.resident_kib += std::stoi(line.substr(4));
    }
  }
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    if (absl::StrContains(std::filesystem::read_symlink(entry, closed).string(), kName)) {
      ++traces.descriptors;
    }
  }
  return traces;
}

// Whether `ready` comes to hold, within a deadline that only a failure reaches.
inline bool Soon(const std::function<bool()>& ready) {
  const absl::Time deadline = absl::Now() + absl::Seconds(40);
  while (!ready()) {
    if (absl::Now() > deadline) return false;
    absl::SleepFor(absl::Milliseconds(2));
  }
  return true;
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_RING_TRACES_H_
