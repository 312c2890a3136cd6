// SPDX-License-Identifier: Apache-2.0
//
// Divides the samples of a step among workers of unequal speed (core/README.md#shares). The
// coordinator only says how fast the workers are. Every worker then computes the same division, and
// the coordinator computes it too, to see what other shares would gain.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_CORE_SHARES_H_
#define GOSSIPGRAD_CORE_SHARES_H_

#include <cstdint>
#include <vector>

#include "absl/types/span.h"

namespace gg {

// What a workload lets the job do with its batches, in samples. It is equal on all members.
struct ShareRule {
  // Of all workers in a step, which each reaches with as many batches as it needs. With 0, a step is
  // one batch on each worker, and has fewer samples if a worker is slow or lost.
  int64_t global_batch = 0;
  int64_t least_batch = 0;  // How small a batch may get. With 0, batches have a fixed shape.
  int64_t processes = 1;    // Of a worker, which all take equally many samples.

  bool has_choice() const { return global_batch > 0 || least_batch > 0; }
  friend bool operator==(const ShareRule&, const ShareRule&) = default;
};

// Returns each worker's samples of a step, such that the step ends soonest. All spans are by rank.
// `batches` are the largest that the workers take. `shares` are in proportion to their speeds and
// above 0, or empty for equal ones. Each worker gets a sample for each process, even where that
// exceeds the global batch.
std::vector<int64_t> SamplesOfStep(const ShareRule& rule, absl::Span<const int64_t> batches,
                                   absl::Span<const int64_t> shares);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SHARES_H_
