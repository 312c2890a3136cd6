// SPDX-License-Identifier: Apache-2.0
//
// A script's sample accounting in one view: its shard of each epoch, the position of each step, and
// what the members have read. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "worker/script/collectives/script_view.h"
#include "worker/script/samples/sample_ledger.h"

namespace gg {

class ShardReader {
 public:
  // `shared` must outlive this.
  explicit ShardReader(ScriptView& shared);

  EpochShare BeginEpoch(uint64_t epoch);
  void BeginStep(uint64_t position);
  // Returns the samples of the step.
  size_t EndStep(const ExchangeStats& stats);
  // This worker is past `epoch`.
  void Pass(uint64_t epoch) { mark_ = ReadMark(epoch + 1, 0); }
  // A meeting has shown that all members are at least at `mark`.
  void AllHaveReached(uint64_t mark) { floor_ = mark; }
  // Brings the standing up to date.
  void UpdateState();

  uint64_t epoch() const { return epoch_; }
  uint64_t end_of_epoch() const;  // the position after its last step
  size_t batch_size() const { return batch_size_; }
  // Of the present step.
  uint64_t step() const { return step_; }
  uint64_t position() const { return position_; }  // as step(), but never moved to the job's end
  uint64_t next() const { return next_; }  // the position after it; the same one if that repeats
  bool first_of_epoch() const { return taken_ == 0; }
  bool last_of_epoch() const { return taken_ + 1 == share_.own_steps; }
  bool last_of_job() const { return next_ == shared_.context.plan.total_steps; }
  // The shard's positions, as the protocol writes them.
  std::string ShardBytes() const;

 private:
  uint64_t FirstPosition() const;
  bool TakesAllSteps(Rank rank) const;
  uint64_t MarkOfFullShares() const;
  void NoteShared(const ExchangeStats& stats);

  ScriptView& shared_;
  const bool has_samples_;
  const size_t batch_size_;
  std::optional<SampleLedger> ledger_;  // from the first epoch on
  uint64_t epoch_ = 0, step_ = 0, position_ = 0, next_ = 0;
  EpochShare share_;
  std::vector<SampleId> shard_;      // of the epoch
  size_t taken_ = 0;                 // batches of the shard
  uint64_t mark_ = 0, floor_ = 0;    // ReadMarks: this worker's, and the least of any
  std::deque<uint64_t> sent_marks_;  // of the steps that its last messages hold
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_
