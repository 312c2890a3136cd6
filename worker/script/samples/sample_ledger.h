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
#include <vector>

#include "absl/types/span.h"
#include "core/ids.h"
#include "worker/elastic/standing.h"
#include "worker/samples/sample_set.h"
#include "worker/script/samples/epoch_deal.h"

namespace gg {

// How far a rank has come: it is past all epochs before `epoch`, and has taken `steps` steps of that
// one in this view. Only grows.
constexpr uint64_t ReadMark(uint64_t epoch, uint64_t steps) {
  return epoch << 32 | steps;
}

class SampleLedger {
 public:
  struct Options {
    int64_t samples = 0;                               // of the longest epoch
    std::function<int64_t(uint64_t epoch)> length_of;  // Each has only so many of those.
    PartsOfStep parts;
  };

  // Keeps `own` up to date, which must outlive this and has entered the view. `known`: by epoch,
  // what the view's rendezvous has found to be read.
  SampleLedger(Standing& own, std::map<uint64_t, SampleSet> known, Options options);

  SampleSet Known(uint64_t epoch) const;
  // It lives until Note closes its epoch.
  const EpochDeal& DealOf(uint64_t epoch);

  // Notes a ReadMark for each rank, and closes the epochs that all are past.
  void Note(absl::Span<const uint64_t> marks);

 private:
  void NoteRank(Rank rank, uint64_t mark);

  Standing& own_;
  const std::map<uint64_t, SampleSet> known_;
  const Options options_;
  std::map<uint64_t, EpochDeal> deals_;
  std::vector<uint64_t> noted_;  // by rank
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_SAMPLE_LEDGER_H_
