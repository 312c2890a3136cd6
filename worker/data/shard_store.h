// SPDX-License-Identifier: Apache-2.0
//
// The samples that one worker owns, in numbered slots. Owning a sample is holding its id. Its
// record stays in memory once it has been read or received, as far as the budget allows, and is
// read from the data set otherwise, so the budget never changes what is trained on.
// Thread-safety: records are guarded. Replace must not run beside a reader of the same slot; the
// order in batch_source.h sees to that.
#ifndef GOSSIPGRAD_WORKER_DATA_SHARD_STORE_H_
#define GOSSIPGRAD_WORKER_DATA_SHARD_STORE_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/types/span.h"
#include "core/sync.h"
#include "worker/data/dataset.h"
#include "worker/data/record_pool.h"
#include "worker/samples/sample_set.h"

namespace gg {

class ShardStore {
 public:
  static constexpr uint64_t kNoBudget = std::numeric_limits<uint64_t>::max();

  // `dataset` must outlive the store. Nothing is read yet.
  ShardStore(const Dataset& dataset, std::vector<SampleId> ids, uint64_t budget_bytes);
  ShardStore(const Dataset& dataset, ShardRange range, uint64_t budget_bytes = kNoBudget);

  const Dataset& dataset() const { return dataset_; }
  int64_t size() const { return static_cast<int64_t>(ids_.size()); }
  SampleId id(int64_t slot) const { return ids_[static_cast<size_t>(slot)]; }
  int32_t label(int64_t slot) const { return dataset_.label(id(slot)); }
  absl::Span<const SampleId> ids() const { return ids_; }  // by slot

  // Errors of Dataset::Read.
  absl::Status Read(int64_t slot, std::vector<uint8_t>& record);
  // Appends the record if it is in memory and has at most `max_bytes`. Returns the bytes appended.
  size_t AppendResident(int64_t slot, size_t max_bytes, std::vector<uint8_t>& out) const;
  // An empty `record` has not come along.
  void Replace(int64_t slot, SampleId id, absl::Span<const uint8_t> record);

  uint64_t memory_bytes() const;
  // Bytes read from the data set since the last call.
  uint64_t TakeSourceBytes();

 private:
  const Dataset& dataset_;
  std::vector<SampleId> ids_;

  mutable Mutex mu_;
  RecordPool pool_ ABSL_GUARDED_BY(mu_);
  std::vector<RecordPool::Record> records_ ABSL_GUARDED_BY(mu_);  // by slot
  uint64_t source_bytes_ ABSL_GUARDED_BY(mu_) = 0;
};

// The samples of `range`.
std::vector<SampleId> IdsIn(ShardRange range);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_SHARD_STORE_H_
