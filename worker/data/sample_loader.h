// SPDX-License-Identifier: Apache-2.0
//
// Reads and decodes the rows of a batch on several threads, under the job's policy for bad records.
// The result does not depend on the number of threads.
// Errors: kDataLoss from BadRecords, and those of Dataset::Read for the source as a whole.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_SAMPLE_LOADER_H_
#define GOSSIPGRAD_WORKER_DATA_SAMPLE_LOADER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "core/spec/job_spec.h"
#include "worker/data/bad_records.h"
#include "worker/data/dataset.h"
#include "worker/data/sample_decoder.h"
#include "worker/samples/sample_set.h"

namespace gg {

struct SampleLoaderOptions {
  DataSpec spec = {};
  uint64_t seed = 0;
  int threads = 1;                                    // the caller's included
  std::shared_ptr<BadRecords> bad_records = nullptr;  // null: the loader keeps its own count
  // Called first by each thread that is started, if not empty. A thread starts on the CPUs of its
  // parent, which has them for computing.
  std::function<void()> on_thread_start = nullptr;
};

// Memory for as many samples as there are labels.
struct SampleRows {
  absl::Span<float> x;
  absl::Span<int32_t> labels;
  absl::Span<float> targets;  // empty where samples have labels
};

class SampleLoader {
 public:
  // Fetches the record of a row. Called from several threads.
  using ReadRow = absl::FunctionRef<absl::Status(size_t row, std::vector<uint8_t>& record)>;

  // `data` must outlive the loader. Errors of SampleDecoder::Make.
  static absl::StatusOr<std::unique_ptr<SampleLoader>> Make(const Dataset& data, Split split,
                                                            SampleLoaderOptions options);

  SampleShape shape() const { return decoder_->shape(); }

  // Fills every row, because a training step needs a full batch: a skipped record is replaced by a
  // sample drawn from the seed, the epoch and its id.
  absl::Status LoadAll(absl::Span<const SampleId> ids, uint64_t epoch, ReadRow read,
                       const SampleRows& rows);
  // The samples from `first` on, one for each row, without the skipped ones. Returns how many rows
  // were filled.
  absl::StatusOr<size_t> LoadGood(int64_t first, const SampleRows& rows);

 private:
  struct Lane {  // of one thread
    std::vector<uint8_t> record;
    std::unique_ptr<SampleDecoder::Scratch> scratch;
  };

  SampleLoader(const Dataset& data, std::unique_ptr<const SampleDecoder> decoder,
               SampleLoaderOptions options);
  absl::Status LoadRow(SampleId id, uint64_t epoch, ReadRow read, Lane& lane,
                       const SampleRows& rows, size_t row) const;
  // Leaves the outcome of each row in outcomes_.
  void LoadRows(absl::Span<const SampleId> ids, uint64_t epoch, ReadRow read,
                const SampleRows& rows);
  // OK if the job goes on without the sample.
  absl::Status Skip(SampleId id, const absl::Status& why);
  absl::Status Substitute(SampleId id, uint64_t epoch, const SampleRows& rows, size_t row);

  const Dataset& data_;
  const std::unique_ptr<const SampleDecoder> decoder_;
  const SampleLoaderOptions options_;
  std::vector<Lane> lanes_;
  std::vector<absl::Status> outcomes_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_SAMPLE_LOADER_H_
