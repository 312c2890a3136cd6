// SPDX-License-Identifier: Apache-2.0
//
// Which positions of an epoch each rank of a view reads, and which have been read. Every member
// computes every rank's shard, so one number per rank says what that rank has read.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SAMPLE_LEDGER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SAMPLE_LEDGER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "core/ids.h"
#include "worker/elastic/standing.h"
#include "worker/samples/sample_set.h"

namespace gg {

// How far a rank has come: it is past all epochs before `epoch`, and has read `steps` batches of that
// one in this view. Only grows.
constexpr uint64_t ReadMark(uint64_t epoch, uint64_t steps) {
  return epoch << 32 | steps;
}

class SampleLedger {
 public:
  // Keeps `own` up to date, which must outlive this and has entered the view. `known`: by epoch,
  // what the view's rendezvous has found to be read. `shares`: by rank, each above 0, as in
  // ExchangeTuning; empty in lock step.
  SampleLedger(Standing& own, std::map<uint64_t, SampleSet> known, int64_t samples,
               int64_t batch_size, int size, absl::Span<const int64_t> shares = {});

  // Before any other call: each epoch has only so many of its first positions.
  using Lengths = std::function<int64_t(uint64_t epoch)>;
  void Shorten(Lengths lengths) { lengths_ = std::move(lengths); }

  SampleSet Known(uint64_t epoch) const;
  // The steps that the unread positions take in lock step.
  uint64_t Steps(uint64_t epoch);
  // The unread positions go round the ranks in ascending order, and the first ones are repeated
  // until all ranks have equally many, as with PyTorch's DistributedSampler. With shares they are
  // interleaved in that proportion, and repeated until each rank has whole batches, at least one.
  std::vector<SampleId> Shard(uint64_t epoch, Rank rank);
  // How many at the front of that shard are no repetitions.
  size_t Distinct(uint64_t epoch, Rank rank);

  // Notes a ReadMark for each rank, and closes the epochs that all are past.
  void Note(absl::Span<const uint64_t> marks);

 private:
  // Of one epoch; `positions` stays empty where all are unread.
  struct Unread {
    size_t count = 0;
    std::vector<SampleId> positions;
    SampleId at(size_t i) const {
      return positions.empty() ? static_cast<SampleId>(i) : positions[i];
    }
  };
  const Unread& UnreadOf(uint64_t epoch);
  // Which of the unread positions is the i-th of a rank. Grows with `i`.
  size_t IndexOf(size_t rank, size_t i) const;
  void NoteRank(size_t rank, uint64_t mark);

  Standing& own_;
  const std::map<uint64_t, SampleSet> known_;
  const int64_t samples_;
  const size_t batch_size_, size_;
  const bool whole_batches_;
  // The pattern of ranks repeats after `cycle_` positions. By rank, its places in it, ascending.
  std::vector<std::vector<size_t>> places_;
  size_t cycle_ = 0;
  Lengths lengths_;
  std::map<uint64_t, Unread> unread_;
  std::vector<uint64_t> noted_;  // by rank
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SAMPLE_LEDGER_H_
