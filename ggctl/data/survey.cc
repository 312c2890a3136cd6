// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/survey.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/spec/transforms.h"
#include "core/status.h"
#include "platform/affinity.h"
#include "platform/parallel.h"
#include "worker/data/image/image.h"
#include "worker/data/sample_decoder.h"

namespace gg {
namespace {

// What one thread has seen of one split.
struct SurveyTally {
  absl::Status status;
  int64_t checked = 0, bad_count = 0;
  std::map<SampleId, std::string> bad;  // reasons, of the lowest ids
  std::vector<double> sums, squares;    // by channel
  std::vector<double> target_sums, target_squares;
  std::vector<SurveyedSize> sizes;
  std::vector<int64_t> bytes;
  bool grey = true;

  void AddBad(SampleId id, absl::string_view reason) {
    bad.emplace(id, reason);
    if (bad.size() > DataSurvey::kMaxBadListed) bad.erase(std::prev(bad.end()));
  }

  void AddValues(absl::Span<const float> x) {
    const size_t plane = x.size() / sums.size();
    for (size_t c = 0; c < sums.size(); ++c) {
      const absl::Span<const float> values = x.subspan(c * plane, plane);
      double sum = 0, square = 0;
      for (const double value : values) {
        sum += value;
        square += value * value;
      }
      sums[c] += sum;
      squares[c] += square;
      grey = grey && (c == 0 || values == x.first(plane));
    }
  }

  void AddTargets(absl::Span<const float> targets) {
    for (size_t t = 0; t < targets.size(); ++t) {
      const double value = targets[t];
      target_sums[t] += value;
      target_squares[t] += value * value;
    }
  }

  void Merge(const SurveyTally& other) {
    status.Update(other.status);
    checked += other.checked;
    bad_count += other.bad_count;
    for (const auto& [id, reason] : other.bad) AddBad(id, reason);
    for (size_t c = 0; c < sums.size(); ++c) {
      sums[c] += other.sums[c];
      squares[c] += other.squares[c];
    }
    for (size_t t = 0; t < target_sums.size(); ++t) {
      target_sums[t] += other.target_sums[t];
      target_squares[t] += other.target_squares[t];
    }
    sizes.insert(sizes.end(), other.sizes.begin(), other.sizes.end());
    bytes.insert(bytes.end(), other.bytes.begin(), other.bytes.end());
    grey = grey && other.grey;
  }
};

absl::Status TallyRecord(const Dataset& data, absl::Span<const uint8_t> record,
                         SurveyTally& tally) {
  if (data.encoding == RecordEncoding::kImage) {
    GG_ASSIGN_OR_RETURN(const ImageInfo info, ProbeImage(record));
    tally.sizes.push_back({info.width, info.height});
  } else if (data.encoding == RecordEncoding::kPixels && tally.sizes.empty()) {
    tally.sizes.push_back({data.shape.width, data.shape.height});
  }
  tally.bytes.push_back(std::ssize(record));
  return absl::OkStatus();
}

SurveyTally TallySplit(const Dataset& data, const SampleDecoder& decoder,
                       const SurveyOptions& options, int64_t done_before, int64_t total) {
  std::vector<SampleId> ids = ShuffledRecords(data, options.seed, "survey");
  ids.resize(static_cast<size_t>(std::min(data.size(), options.max_samples)));
  // In order, each remote shard is fetched once. A pass that may be cut short stays shuffled.
  if (options.timeout == absl::InfiniteDuration()) std::sort(ids.begin(), ids.end());
  const absl::Time deadline = RealClock().Now() + options.timeout / 2;

  SurveyTally all;
  all.sums.resize(static_cast<size_t>(decoder.shape().channels));
  all.squares = all.sums;
  all.target_sums.resize(static_cast<size_t>(data.targets));
  all.target_squares = all.target_sums;
  const size_t threads = std::clamp<size_t>(ids.size(), 1, UsableCpus());
  std::vector<SurveyTally> tallies(threads, all);
  std::atomic<int64_t> done = done_before;
  std::atomic<bool> failed = false;
  RunOnThreads(threads, [&](size_t thread) {
    SurveyTally& tally = tallies[thread];
    const std::unique_ptr<SampleDecoder::Scratch> scratch = decoder.MakeScratch();
    std::vector<uint8_t> record;
    std::vector<float> x(decoder.shape().bytes()), targets(static_cast<size_t>(data.targets));
    for (auto i = thread; i < ids.size() && !failed; i += threads) {
      absl::Status status = data.Read(ids[i], record);
      if (status.ok()) {
        status = decoder.Decode(record, ids[i], /*epoch=*/0, *scratch, absl::MakeSpan(x),
                                absl::MakeSpan(targets));
      }
      if (status.ok()) status = TallyRecord(data, record, tally);
      ++tally.checked;
      if (status.ok()) {
        tally.AddValues(x);
        tally.AddTargets(targets);
      } else if (absl::IsDataLoss(status)) {
        ++tally.bad_count;
        tally.AddBad(ids[i], status.message());
      } else {
        tally.status = status;
        failed = true;
      }
      ++done;
      if (thread == 0 && options.progress != nullptr) options.progress(done, total);
      if (RealClock().Now() >= deadline) break;
    }
  });
  for (const SurveyTally& tally : tallies) all.Merge(tally);
  return all;
}

SplitSurvey SummarizeSplit(const Dataset& data, const SurveyTally& tally, DataSurvey& survey) {
  survey.bad_count += tally.bad_count;
  for (const auto& [id, reason] : tally.bad) {
    if (survey.bad.size() < DataSurvey::kMaxBadListed)
      survey.bad.push_back({data.Name(id), reason});
  }
  SplitSurvey split = {.samples = data.size(), .checked = tally.checked, .histogram = {}};
  if (data.targets > 0) return split;
  split.histogram.resize(static_cast<size_t>(data.classes));
  for (int64_t i = 0; i < data.size(); ++i) ++split.histogram[static_cast<size_t>(data.label(i))];
  return split;
}

void SummarizeMoments(const SurveyTally& tally, DataSurvey& survey) {
  survey.measured = tally.checked - tally.bad_count;
  if (survey.measured == 0) return;
  const auto values =
      static_cast<double>(survey.measured * survey.input.height * survey.input.width);
  const auto channels = static_cast<double>(tally.sums.size());
  const auto deviation = [](double mean, double mean_square) {
    return std::sqrt(std::max(0.0, mean_square - mean * mean));
  };
  double overall_square = 0;
  for (size_t c = 0; c < tally.sums.size(); ++c) {
    const double mean = tally.sums[c] / values, square = tally.squares[c] / values;
    survey.mean.push_back(mean);
    survey.stddev.push_back(deviation(mean, square));
    survey.overall_mean += mean / channels;
    overall_square += square / channels;
  }
  survey.overall_stddev = deviation(survey.overall_mean, overall_square);
  const auto samples = static_cast<double>(survey.measured);
  for (size_t t = 0; t < tally.target_sums.size(); ++t) {
    const double mean = tally.target_sums[t] / samples;
    survey.target_mean.push_back(mean);
    survey.target_stddev.push_back(deviation(mean, tally.target_squares[t] / samples));
  }
}

template <typename T, typename Less>
SurveyRange<T> SortedRange(std::vector<T>& values, Less less) {
  if (values.empty()) return {};
  std::sort(values.begin(), values.end(), less);
  return {values.front(), values[values.size() / 2], values.back()};
}

}  // namespace

bool IsConstant(double mean, double stddev) {
  return stddev <= 1e-6 * std::abs(mean);
}

std::vector<DataWarning> SurveyWarnings(const OpenedData& data, const DataSurvey& survey) {
  std::vector<DataWarning> warnings = data.warnings;
  if (survey.measured > 1 &&
      std::equal(survey.mean.begin(), survey.mean.end(), survey.stddev.begin(), IsConstant)) {
    warnings.push_back(
        {"spec.data.path",
         absl::StrCat("all ", survey.measured,
                      " decoded training inputs are constant (deviation 0), such as ",
                      data.train->Name(0)),
         "check that these are the inputs that you mean"});
  }
  // Beyond this, 32-bit floats skip whole numbers. With a smaller deviation, about a hundred remain.
  constexpr double kMaxExactFloat = 1 << 24;
  constexpr double kMinRelativeDeviation = 1e-5;
  const std::vector<std::string>& names = data.train->feature_names;
  for (size_t c = 0; c < std::min(names.size(), survey.mean.size()); ++c) {
    const double size = std::abs(survey.mean[c]);
    if (size <= kMaxExactFloat || survey.stddev[c] >= kMinRelativeDeviation * size) continue;
    warnings.push_back({"spec.data.path",
                        absl::StrCat("the values of the column ", names[c], " lie too close to ",
                                     survey.mean[c], " for 32-bit floats to tell them apart"),
                        "subtract an offset from them"});
  }
  return warnings;
}

DataSpec WithoutNormalization(const DataSpec& spec) {
  DataSpec plain = WithPreset(spec);
  plain.mean = DataSpec().mean;
  plain.stddev = DataSpec().stddev;
  plain.target_mean = DataSpec().target_mean;
  plain.target_stddev = DataSpec().target_stddev;
  return plain;
}

absl::StatusOr<DataSurvey> SurveyData(const DataSpec& spec, const OpenedData& data,
                                      const SurveyOptions& options) {
  // The job's own decoders are made only for their errors.
  GG_RETURN_IF_ERROR(SampleDecoder::Make(spec, *data.train, Split::kTrain, options.seed).status());
  GG_RETURN_IF_ERROR(SampleDecoder::Make(spec, *data.test, Split::kTest, options.seed).status());
  GG_ASSIGN_OR_RETURN(
      const std::unique_ptr<const SampleDecoder> decoder,
      SampleDecoder::Make(WithoutNormalization(spec), *data.train, Split::kTest, options.seed));
  const int64_t total = std::min(data.train->size(), options.max_samples) +
                        std::min(data.test->size(), options.max_samples);
  SurveyTally train = TallySplit(*data.train, *decoder, options, 0, total);
  GG_RETURN_IF_ERROR(train.status);
  const SurveyTally test = TallySplit(*data.test, *decoder, options, train.checked, total);
  GG_RETURN_IF_ERROR(test.status);

  DataSurvey survey;
  survey.input = decoder->shape();
  survey.train = SummarizeSplit(*data.train, train, survey);
  survey.test = SummarizeSplit(*data.test, test, survey);
  SummarizeMoments(train, survey);
  SurveyTally both = std::move(train);
  both.Merge(test);
  survey.grey = both.grey;
  survey.record_bytes = SortedRange(both.bytes, std::less<>());
  survey.image_size = SortedRange(both.sizes, [](SurveyedSize a, SurveyedSize b) {
    return std::pair(a.width * a.height, a.width) < std::pair(b.width * b.height, b.width);
  });
  for (const SurveyedSize& size : both.sizes)
    survey.longest_side = std::max({survey.longest_side, size.width, size.height});
  return survey;
}

}  // namespace gg
