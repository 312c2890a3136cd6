// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs whose members change, workers as threads over the in-process transport. The harness is the coordinator: it says when one
// dies and when one joins, and who is in the next view.
// Thread-safety: RunViews joins all its threads before it returns.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_VIEW_JOBS_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_VIEW_JOBS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/inproc/inproc_transport.h"
#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/train/trainer.h"

namespace gg {

// What ends a view.
struct MemberChange {
  uint64_t after_steps =
      0;             // of the worker `dies` or `sickens`, or else of the first member, in that view
  int dies = -1;     // number of the worker; -1: nobody
  int joins = 0;     // new workers, whose numbers follow those that there are
  int sickens = -1;  // number of one whose weights become NaN, and who stays
  int misses = -1;   // number of one that is not in the next view, but in the one after it again
  uint64_t alone = 0;          // steps that it trains on for by itself
  ExchangeTuning tuning = {};  // of the next view
};

// Where a worker was in one view.
struct Stay {
  uint64_t view = 0;
  uint64_t steps_per_epoch = 0;
  size_t seen = 0;  // by ViewJob::seen, when it began
  // The first that was measured of this replica to others: where some had trained apart, to the average of all.
  double distance = -1;
  uint64_t samples = 0;  // that it has trained with by its end, where it went on in another
};

struct ViewWorker {
  // The links may still hold its buffers when the transport ends, which goes first.
  std::unique_ptr<Device> device;
  std::unique_ptr<Network> network;
  std::unique_ptr<Transport> transport;
  std::unique_ptr<PeerGroup> group;
  TrainingState carried;
  Recorder recorder;
  std::vector<Stay> stays;
  bool finished = false;
  absl::Status status;  // of its last run
  TrainingResult result;
  std::vector<float> weights;  // where it has finished
};

struct ViewJob {
  JobSpec spec;
  Data data;
  int size = 4;  // workers at the beginning
  std::vector<MemberChange> changes;
  std::vector<int64_t> batches = {};  // by rank of the first view; empty: the spec's
  std::function<std::unique_ptr<Network>(Device&, int worker, int64_t batch)> make_network;
  // The size of a network's log before a view; may be empty.
  std::function<size_t(Network&)> seen = nullptr;
};

// By number. A failure of the test where a worker that should go on does not.
std::vector<std::unique_ptr<ViewWorker>> RunViews(const ViewJob& job);

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_VIEW_JOBS_H_
