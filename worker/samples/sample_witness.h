// SPDX-License-Identifier: Apache-2.0
//
// Who is told of every sample that a worker gets, reads and trades in one view, to prove that none is lost or repeated. Epochs count from 0.
// Thread-safety: called from the training thread only; arguments are valid during the call.
#ifndef GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_WITNESS_H_
#define GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_WITNESS_H_

#include <cstdint>

#include "absl/types/span.h"
#include "worker/samples/sample_set.h"

namespace gg {

class SampleWitness {
 public:
  virtual ~SampleWitness() = default;
  // Before OnEntered: the samples of each step, by rank.
  virtual void OnShared(absl::Span<const int64_t> samples) = 0;
  // The view goes on with `epoch`; those before are closed.
  virtual void OnEntered(uint64_t epoch) = 0;
  // An epoch begins, or goes on with what is not `known` to be read. `part`: by slot; slots beyond it only fill batches up.
  virtual void OnDealt(uint64_t epoch, const SampleSet& known, absl::Span<const SampleId> part) = 0;
  // Of a step that was completed.
  virtual void OnRead(absl::Span<const int64_t> slots, absl::Span<const SampleId> samples) = 0;
  // The ring has put one sample in the place of another.
  virtual void OnTraded(SampleId given, SampleId taken) = 0;
  // No more is read of that epoch in this view.
  virtual void OnEnded() = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_WITNESS_H_
