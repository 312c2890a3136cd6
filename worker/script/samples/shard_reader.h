// SPDX-License-Identifier: Apache-2.0
//
// A script's sample accounting in one view: its part of each step, and what the members have read.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_

#include <cstdint>
#include <deque>
#include <optional>

#include "worker/script/collectives/script_view.h"
#include "worker/script/samples/sample_ledger.h"

namespace gg {

class ShardReader {
 public:
  // `shared` must outlive this.
  explicit ShardReader(ScriptView& shared);

  // Errors as in meetings.h.
  absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch);
  void BeginStep(uint64_t step);
  // Adds to a `step` what the script is to read in it (worker/script/protocol/README.md).
  void Describe(ScriptFrame& step);
  // Returns the samples of the step.
  size_t EndStep(const ExchangeStats& stats);
  // This worker is past `epoch`.
  void Pass(uint64_t epoch) { mark_ = ReadMark(epoch + 1, 0); }
  // A meeting has shown that all members are at least at `mark`.
  void AllHaveReached(uint64_t mark) { floor_ = mark; }
  // Brings the standing up to date.
  void UpdateState();

  uint64_t epoch() const { return epoch_; }
  uint64_t end_of_epoch() const;  // the number after that of its last step
  // Of the present step.
  uint64_t step() const { return step_; }
  uint64_t next() const { return step_ + 1; }
  bool last_of_epoch() const { return next() == end_of_epoch(); }

 private:
  void NoteShared(const ExchangeStats& stats);

  ScriptView& shared_;
  // Without samples, a step stands for one position that all members read.
  const bool has_samples_;
  const Rank rank_;                     // in the ledger
  std::optional<SampleLedger> ledger_;  // from the first epoch on
  std::optional<uint64_t> loop_end_;    // as AgreeOnLoopEnd has found it
  uint64_t epoch_ = 0, step_ = 0;
  uint64_t taken_ = 0;               // steps of the epoch in this view
  size_t slot_ = 0;                  // their positions
  EpochDeal::Step part_;             // of the present step
  size_t dealt_size_ = 0;            // what the script takes a step to have; 0 before a deal
  uint64_t mark_ = 0, floor_ = 0;    // ReadMarks: this worker's, and the least of any
  std::deque<uint64_t> sent_marks_;  // of the steps that its last messages hold
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SHARD_READER_H_
