// SPDX-License-Identifier: Apache-2.0
//
// Divides the unread positions of one epoch into steps, and each step among the ranks.
//
// Steps take the positions in ascending order, so a step has DDP's samples whatever the shares are.
// Within it, they go round the ranks as with PyTorch's DistributedSampler. A rank with a small part
// gives up its last ones, so it keeps to its own lane of a stream and to its own whole batches. A
// short last step repeats the first positions until it has a multiple of the ranks.
// Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_EPOCH_DEAL_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_EPOCH_DEAL_H_

#include <cstdint>
#include <vector>

#include "core/ids.h"
#include "worker/samples/sample_set.h"

namespace gg {

struct PartsOfStep {
  std::vector<int64_t> samples;  // of a whole step, by rank; each above 0
  // Their sum is the same in every view. What earlier steps have left unread then enlarges the next
  // ones, at most to twice that sum, instead of adding steps.
  bool is_global_batch = false;
  // Where the parts are multiples of this, so are those of a step of another size, if they can be.
  int64_t whole_batch = 1;
};

class EpochDeal {
 public:
  // `read` may be null if nothing is, and may be longer than the epoch.
  EpochDeal(int64_t length, const SampleSet* read, const PartsOfStep& parts);

  uint64_t steps() const { return steps_; }

  // Counts of positions, with repetitions.
  struct Step {
    size_t own = 0;
    size_t of_all = 0;
    size_t left = 0;  // for all ranks, in this step and the later ones
  };
  // Steps count from the first one of this deal. All is 0 beyond the last.
  Step StepOf(Rank rank, uint64_t step) const;

  // The positions of a rank in the steps from `first` to below `end`, which may exceed steps().
  std::vector<SampleId> Positions(Rank rank, uint64_t first, uint64_t end) const;
  // The same without the repetitions, which come last.
  std::vector<SampleId> Distinct(Rank rank, uint64_t first, uint64_t end) const;

 private:
  // Successive steps of one size.
  struct Run {
    uint64_t first_step = 0;
    uint64_t steps = 0;
    size_t first_index = 0;                   // among the unread positions
    size_t size = 0;                          // of a step
    std::vector<std::vector<size_t>> places;  // in a step, by rank
  };

  void AddSteps(uint64_t steps, size_t size, const PartsOfStep& parts);
  std::vector<SampleId> Collect(Rank rank, uint64_t first, uint64_t end, size_t indices) const;

  size_t unread_ = 0;
  std::vector<SampleId> positions_;  // the unread ones; empty where all are
  std::vector<Run> runs_;
  uint64_t steps_ = 0;
  size_t dealt_ = 0;  // unread_, and the repetitions
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_EPOCH_DEAL_H_
