// SPDX-License-Identifier: Apache-2.0
//
// How the workers of a view share out samples that none of them owns: the rest of an epoch in which the members of the job have
// changed, and every epoch after it (worker/elastic/README.md#membership-changes). Every worker computes
// its part by itself, from the same arguments.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_SAMPLES_DEAL_H_
#define GOSSIPGRAD_WORKER_SAMPLES_DEAL_H_

#include <cstdint>
#include <vector>

#include "absl/types/span.h"
#include "core/ids.h"
#include "worker/samples/sample_set.h"

namespace gg {

// Steps that workers with these batches, by rank, take for `samples`, all of them equally many: the samples by the sum of the
// batches, rounded up.
int64_t StepsFor(int64_t samples, absl::Span<const int64_t> batches);

// What a deal is drawn by.
struct DealKey {
  uint64_t seed = 0;
  uint64_t turn = 0;  // other for each change of the members
  uint64_t epoch = 0;
};

// The part of `rank`. The parts of all ranks are in proportion to their batches, have no sample in common and all together; each is
// read in StepsFor(samples, batches) steps. Some are empty where there are fewer samples than workers.
std::vector<SampleId> Deal(std::vector<SampleId> samples, absl::Span<const int64_t> batches,
                           Rank rank, const DealKey& key);

// Adds other samples of 0 .. total - 1, drawn for this rank, until the part has `count`, or all there are: its steps take so many,
// and a worker without a part takes part in them.
void FillUp(std::vector<SampleId>& part, int64_t total, int64_t count, Rank rank,
            const DealKey& key);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SAMPLES_DEAL_H_
