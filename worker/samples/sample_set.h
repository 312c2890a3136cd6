// SPDX-License-Identifier: Apache-2.0
//
// Which samples of a training set: a bit for each, by its index in the Dataset. Unions do not mind being made twice, so
// that workers can put together what each of them has read.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_SET_H_
#define GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_SET_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"

namespace gg {

// The index of a sample in the training Dataset. It accompanies the sample wherever that travels.
using SampleId = uint32_t;

class SampleSet {
 public:
  SampleSet() = default;
  // None of the samples 0 .. total - 1.
  explicit SampleSet(int64_t total);

  int64_t total() const { return total_; }
  int64_t count() const;
  bool Contains(SampleId id) const;  // false for an id that is not below total()
  void Insert(SampleId id);          // nothing for an id that is not
  void Erase(SampleId id);           // likewise
  // Adds what is in `other`, a set of the same samples.
  void Merge(const SampleSet& other);
  // Those that are not in it, in ascending order.
  std::vector<SampleId> Missing() const;

  // The form on the wire: a bit for each sample, the first one the lowest of the first byte; the last byte is filled with zeros.
  static size_t WireBytes(int64_t total) { return (static_cast<size_t>(total) + 7) / 8; }
  void Write(absl::Span<uint8_t> to) const;  // WireBytes(total())
  // kInvalidArgument: bytes that no Write has made.
  static absl::StatusOr<SampleSet> Read(int64_t total, absl::Span<const uint8_t> from);

  friend bool operator==(const SampleSet&, const SampleSet&) = default;

 private:
  int64_t total_ = 0;
  std::vector<uint64_t> words_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SAMPLES_SAMPLE_SET_H_
