// SPDX-License-Identifier: Apache-2.0
//
// What one worker reads in one view, epoch by epoch. A run begins with shards of a seeded shuffle of the training set, which stay with their workers or go
// round the ring. In a later view the samples that have not been read of an epoch are dealt to its members, and the ring rests; from the
// first whole epoch on it goes on like a run that begins, with shards of its own deal.
// Thread-safety: thread-compatible, except GoAlone; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_SAMPLE_FEED_H_
#define GOSSIPGRAD_WORKER_ENGINE_SAMPLE_FEED_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/metrics/sink.h"
#include "core/sync.h"
#include "worker/data/batch_source.h"
#include "worker/samples/sample_set.h"
#include "worker/samples/sample_witness.h"
#include "worker/trade/sample_ring.h"
#include "worker/transport/transport.h"

namespace gg {

// Borrowed parts must outlive the feed.
struct SampleFeedOptions {
  std::shared_ptr<const Dataset> data;
  std::vector<int64_t> batches;  // the samples of a step, by rank
  BatchSourceOptions source;     // batch size, steps of a whole epoch, rank, seed, ...
  SampleRingOptions ring;
  uint64_t memory_bytes = ShardStore::kNoBudget;  // for the records of the shard
  PeerGroup* ring_group = nullptr;                // null: samples do not travel
  Clock* clock = nullptr;
  MetricSink* metrics = nullptr;
  SampleWitness* witness = nullptr;  // is told what is dealt; may be null
  // Where the run goes on, what tells this view from those before, the same for all members; 0: it begins.
  uint64_t turn = 0;
  std::map<uint64_t, SampleSet> read = {};  // by epoch, what nobody need read again
};

class SampleFeed {
 public:
  // Errors of MakeBatchSource and MakeSampleRing.
  static absl::StatusOr<std::unique_ptr<SampleFeed>> Create(SampleFeedOptions options);

  // Makes ready what is to be read in `epoch`; they follow each other. Returns the positions that are left, the last ones
  // of the epoch; 0: it has been read, and the rest of this is not to be used.
  absl::StatusOr<uint64_t> Begin(uint64_t epoch);
  BatchSource& source() { return *now_->source; }
  SampleRing& ring() { return *now_->ring; }
  // Whether nothing had been read of that epoch; else the ring rests.
  bool whole() const { return now_ != nullptr && rest_ == nullptr; }

  // Tells the metrics what the store has read and holds.
  void CountMemory();
  TradeStats trades() const;
  // As SampleRing::Drain, at the end of the run.
  absl::Status Drain(absl::Duration patience);
  // As SampleRing::GoAlone. From any thread.
  void GoAlone();

 private:
  struct Shard {
    Shard(const Dataset& data, std::vector<SampleId> samples, uint64_t memory_bytes)
        : store(data, std::move(samples), memory_bytes) {}
    ShardStore store;
    std::unique_ptr<BatchSource> source;
    std::unique_ptr<SampleRing> ring;
  };

  explicit SampleFeed(SampleFeedOptions options) : options_(std::move(options)) {}
  absl::StatusOr<std::unique_ptr<Shard>> MakeShard(std::vector<SampleId> samples,
                                                   uint64_t memory_bytes, PeerGroup* ring_group);
  absl::Status MakeWhole(uint64_t epoch);

  const SampleFeedOptions options_;
  std::unique_ptr<Shard> rest_;  // of an epoch in which the members have changed
  Shard* now_ = nullptr;

  mutable Mutex mu_;
  std::unique_ptr<Shard> whole_;  // from the first whole epoch on; set once, under mu_
  bool alone_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_SAMPLE_FEED_H_
