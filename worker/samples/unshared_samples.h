// SPDX-License-Identifier: Apache-2.0
//
// The samples that a worker has read, and whose updates may have reached no other replica yet.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_SAMPLES_UNSHARED_SAMPLES_H_
#define GOSSIPGRAD_WORKER_SAMPLES_UNSHARED_SAMPLES_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/types/span.h"
#include "worker/samples/sample_set.h"

namespace gg {

class UnsharedSamples {
 public:
  // After a step. Its `samples` are shared once `exchanges` later steps have `exchanged`.
  void AddStep(uint64_t epoch, absl::Span<const SampleId> samples, bool exchanged,
               uint64_t exchanges);
  // `read`, by epoch, without them. Empty while they are too many to keep track of.
  std::map<uint64_t, SampleSet> RemoveFrom(std::map<uint64_t, SampleSet> read) const;

 private:
  struct Entry {
    uint64_t shared_at, epoch;
    SampleId id;
  };
  std::vector<Entry> entries_;  // oldest first
  uint64_t exchanges_ = 0;      // so far
  uint64_t complete_at_ = 0;    // until then, entries are missing
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SAMPLES_UNSHARED_SAMPLES_H_
