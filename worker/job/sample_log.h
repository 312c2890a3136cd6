// SPDX-License-Identifier: Apache-2.0
//
// What becomes of each sample on this worker in one section of a view, as lines of the debug log, two for an epoch: tests/chaos/ledger.py
// adds up those of all workers. Epochs count from 1 there. Samples are written as the bytes of a SampleSet in hexadecimal, followed by
// ",index" for each further time that one occurs; none as nothing.
// Thread-safety: as SampleWitness.
#ifndef GOSSIPGRAD_WORKER_JOB_SAMPLE_LOG_H_
#define GOSSIPGRAD_WORKER_JOB_SAMPLE_LOG_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "telemetry/logging.h"
#include "worker/elastic/standing.h"
#include "worker/samples/sample_witness.h"

namespace gg {

class SampleLog final : public SampleWitness {
 public:
  // `log` must outlive it.
  SampleLog(Logger& log, std::string job_id, uint64_t section)
      : log_(log), job_id_(std::move(job_id)), section_(section) {}

  // What a worker that has not trained brings to a muster: that of a checkpoint, or nothing.
  void OnRestored(const Standing& own);
  // What it brings there for members that have left, by epoch.
  void OnInherited(const std::map<uint64_t, SampleSet>& read);
  void OnShared(absl::Span<const int64_t> samples) override;
  void OnEntered(uint64_t epoch) override;
  void OnDealt(uint64_t epoch, const SampleSet& known, absl::Span<const SampleId> part) override;
  void OnRead(absl::Span<const int64_t> slots, absl::Span<const SampleId> samples) override;
  void OnTraded(SampleId given, SampleId taken) override;
  void OnEnded() override;

 private:
  Logger& log_;
  const std::string job_id_;
  const uint64_t section_;
  // Of the epoch at hand.
  int64_t total_ = 0;
  std::vector<bool> slot_read_;
  std::vector<SampleId> read_, fillers_, given_, taken_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_SAMPLE_LOG_H_
