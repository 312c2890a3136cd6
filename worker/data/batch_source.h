// SPDX-License-Identifier: Apache-2.0
//
// From owned samples to training batches. The order of reads and of sample trades is fixed, so that
// a run is a function of its seed: the batch of step t is assembled after the trades committed by
// StartNext(t) and by no later one.
//   Next(t)           gives batch t (waits for the background thread) and thereby guarantees that
//   it reads nothing [trades commit]   the training thread may now replace samples of the store
//   StartNext(t + 1)  the background thread assembles batch t + 1 while the network computes on
//   batch t
// Thread-safety: thread-compatible, used by the training thread; the background thread is private.
#ifndef GOSSIPGRAD_WORKER_DATA_BATCH_SOURCE_H_
#define GOSSIPGRAD_WORKER_DATA_BATCH_SOURCE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "worker/data/sample_loader.h"
#include "worker/data/shard_store.h"
#include "worker/samples/sample_set.h"

namespace gg {

struct Batch {
  absl::Span<const float> x;         // (N,C,H,W), as SampleDecoder gives them
  absl::Span<const int32_t> labels;  // N
  absl::Span<const int64_t>
      slots;  // where they lie in the store; distinct unless the shard is smaller than N
  absl::Span<const SampleId> ids = {};   // which samples they are
  absl::Span<const float> targets = {};  // N x Dataset::targets
  absl::Duration loading = {};           // The real time that the background thread took for it.
};

struct BatchSourceOptions {
  int64_t batch_size = 1;
  int64_t steps_per_epoch = 1;
  uint64_t seed = 0;  // of the order
  Rank rank = 0;
  SampleLoaderOptions load = {};  // its on_thread_start is for the background thread too
  // Makes memory of the host for so many floats of Batch::x, such as a GPU copies from fastest; its errors are those of MakeBatchSource.
  // Empty: the heap.
  std::function<absl::StatusOr<std::shared_ptr<float[]>>(size_t)> allocate = nullptr;
};

class BatchSource {
 public:
  virtual ~BatchSource() = default;
  // Begins to assemble the batch of `step`. Exactly one Next(step) follows each StartNext(step).
  virtual void StartNext(uint64_t step) = 0;
  // The batch stays valid until the second StartNext() after this call. Any step may be asked for
  // in any order (resume). kResourceExhausted when the background thread does not deliver within `patience`, which is real time whatever
  // clock the worker goes by. Otherwise the errors of SampleLoader.
  virtual absl::StatusOr<Batch> Next(uint64_t step, absl::Duration patience) = 0;
  // Batches that lie ready, so that Next() would not wait: 0 or 1, for the metric.
  virtual int QueueDepth() = 0;
};

// Within an epoch every slot is used once in the order of a permutation drawn from (seed, rank,
// epoch); the last batch is filled up from the permutation's start, and so are all that follow
// where steps_per_epoch is more than this shard needs. `store` must outlive the source.
// kInvalidArgument: an empty store, too few steps per epoch to use every slot, a size below 1, or as
// SampleLoader::Make. Next() out of its protocol is kFailedPrecondition.
absl::StatusOr<std::unique_ptr<BatchSource>> MakeBatchSource(ShardStore& store,
                                                             const BatchSourceOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_BATCH_SOURCE_H_
