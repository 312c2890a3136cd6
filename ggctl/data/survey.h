// SPDX-License-Identifier: Apache-2.0
//
// Decodes the records of a data set, or a seeded sample of them, and measures them.
// Thread-safety: pure functions; they read on all CPUs.
#ifndef GOSSIPGRAD_GGCTL_DATA_SURVEY_H_
#define GOSSIPGRAD_GGCTL_DATA_SURVEY_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/spec/job_spec.h"
#include "ggctl/data/records.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/open_data.h"

namespace gg {

struct SurveyOptions {
  static constexpr int64_t kAll = std::numeric_limits<int64_t>::max();

  uint64_t seed = 0;
  int64_t max_samples = 2000;                         // of each split
  absl::Duration timeout = absl::InfiniteDuration();  // each split gets half
  RecordProgress progress = nullptr;
};

template <typename T>
struct SurveyRange {
  T smallest = {}, median = {}, largest = {};
};

struct SurveyedSize {
  int64_t width = 0, height = 0;
  friend bool operator==(const SurveyedSize&, const SurveyedSize&) = default;
};

struct SplitSurvey {
  int64_t samples = 0;
  int64_t checked = 0;             // of `samples`, bad ones included
  std::vector<int64_t> histogram;  // of all samples, by label; empty for float targets
};

struct DataSurvey {
  static constexpr size_t kMaxBadListed = 100;

  SampleShape input;  // of the network
  SplitSurvey train, test;

  // Of the valid records that were checked, in both splits.
  SurveyRange<SurveyedSize> image_size;  // as stored, ordered by area; zeros for float features
  SurveyRange<int64_t> record_bytes;
  int64_t longest_side = 0;
  bool grey = true;  // no pixel has colour

  // Of the valid training records that were checked, after the test transforms and before
  // normalisation. Pixels count from 0 to 1.
  int64_t measured = 0;
  std::vector<double> mean, stddev;  // by channel; empty if nothing was measured
  double overall_mean = 0, overall_stddev = 0;
  std::vector<double> target_mean, target_stddev;  // by float target

  int64_t bad_count = 0;
  std::vector<UnreadableRecord> bad;  // the training split's first, each in the order of the data
};

// Whether a measured deviation is no more than rounding error.
bool IsConstant(double mean, double stddev);

// Those of `data`, and what only the decoded samples show.
std::vector<DataWarning> SurveyWarnings(const OpenedData& data, const DataSurvey& survey);

// `spec` with its preset resolved, and with a mean and deviation that change nothing.
DataSpec WithoutNormalization(const DataSpec& spec);

// Bad records are results, not errors. Errors: those of SampleDecoder::Make, and a source that
// cannot be read as a whole.
absl::StatusOr<DataSurvey> SurveyData(const DataSpec& spec, const OpenedData& data,
                                      const SurveyOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_SURVEY_H_
