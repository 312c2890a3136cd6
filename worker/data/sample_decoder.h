// SPDX-License-Identifier: Apache-2.0
//
// One record as the network takes it: decoded, transformed as the job says, and normalised to
// (value - mean) / stddev, where pixels count from 0 to 1. Random transforms depend on the seed,
// the epoch and the sample alone, never on the thread or the worker.
// Thread-safety: immutable; each thread brings its own Scratch.
#ifndef GOSSIPGRAD_WORKER_DATA_SAMPLE_DECODER_H_
#define GOSSIPGRAD_WORKER_DATA_SAMPLE_DECODER_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "core/spec/job_spec.h"
#include "worker/data/dataset.h"
#include "worker/samples/sample_set.h"

namespace gg {

class SampleDecoder {
 public:
  // Memory that is reused from record to record.
  class Scratch {
   public:
    virtual ~Scratch() = default;
  };

  // Keeps nothing of `data`. Only kTrain has random transforms; both splits get the same shape.
  // kInvalidArgument names the field that does not fit the data: a mean per channel for another
  // number of channels, image transforms for float features, a crop larger than the images.
  static absl::StatusOr<std::unique_ptr<const SampleDecoder>> Make(const DataSpec& spec,
                                                                   const Dataset& data, Split split,
                                                                   uint64_t seed);
  virtual ~SampleDecoder() = default;

  // Of the network's input.
  virtual SampleShape shape() const = 0;
  virtual std::unique_ptr<Scratch> MakeScratch() const = 0;

  // `x` has shape().bytes() floats, as (C,H,W), and `targets` has Dataset::targets. kDataLoss gives
  // the reason why the record is bad (corrupt, too many pixels, not finite), without its name.
  virtual absl::Status Decode(absl::Span<const uint8_t> record, SampleId id, uint64_t epoch,
                              Scratch& scratch, absl::Span<float> x,
                              absl::Span<float> targets) const = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_SAMPLE_DECODER_H_
