// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/hasher.h"
#include "core/rng.h"
#include "core/status.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/record_index.h"
#include "worker/data/formats/registry/plausibility.h"

namespace gg {
namespace {

// Of each split. Two such draws from a million samples and their copies still share 16.
constexpr int64_t kProbedRecords = 4096;
constexpr int64_t kProbedBytes = 64 << 20;
constexpr int64_t kRemoteReads = 24;
// For the lengths, and again for the contents. Only a slow file system reaches it.
constexpr absl::Duration kProbeTime = absl::Seconds(1);
// Published sets have a few duplicates, and short rows of a table are often equal by chance.
constexpr double kHarmlessShare = 0.01, kHarmlessShareOfShortRows = 0.5;
constexpr size_t kShortRowBytes = 256;
constexpr size_t kMeasuredRecords = 256, kMinMeasuredRecords = 8;

constexpr char kLeakWarning[] = "test samples are also training samples";

struct Probe {
  bool test;
  int64_t index;
};

// One from each of equal stretches, in random order, so that any prefix is a fair choice.
std::vector<Probe> DrawProbes(const OpenedData& data) {
  Rng rng(0, "data/plausibility");
  std::vector<Probe> probes;
  for (const bool test : {false, true}) {
    const int64_t size = (test ? data.test : data.train)->size(),
                  count = std::min(size, kProbedRecords);
    for (int64_t k = 0; k < count; ++k) {
      const int64_t first = k * size / count, end = (k + 1) * size / count;
      probes.push_back(
          {test, first + static_cast<int64_t>(rng.Below(static_cast<uint64_t>(end - first)))});
    }
  }
  rng.Shuffle(absl::MakeSpan(probes));
  return probes;
}

// The least and the greatest value of each record.
struct Extremes {
  std::vector<float> least, greatest;

  template <typename Value>
  void Add(absl::Span<const Value> values) {
    const auto [low, high] = std::minmax_element(values.begin(), values.end());
    least.push_back(*low);
    greatest.push_back(*high);
  }
  // Without the outermost tenth of the records.
  std::pair<float, float> Range() {
    absl::c_sort(least);
    absl::c_sort(greatest, std::greater());
    return {least[least.size() / 10], greatest[greatest.size() / 10]};
  }
};

class RecordCheck {
 public:
  RecordCheck(OpenedData& data, const OpenOptions& options) : data_(data), options_(options) {}

  absl::Status Run(bool remote) {
    GG_ASSIGN_OR_RETURN(const std::vector<Probe> probes, ProbesOfEqualLength());
    const absl::Time end = RealClock().Now() + kProbeTime;
    int64_t budget = kProbedBytes;
    std::vector<uint8_t> record;
    for (const Probe& probe : probes) {
      if (budget <= 0 || RealClock().Now() > end) {
        --compared_[probe.test];
        continue;
      }
      GG_RETURN_IF_ERROR(options_.may_continue());
      const absl::Status read = SetOf(probe).Read(probe.index, record);
      if (absl::IsDataLoss(read)) continue;
      GG_RETURN_IF_ERROR(read);
      budget -= std::max(std::ssize(record), remote ? kProbedBytes / kRemoteReads : 0);
      by_content_[Hasher().AddBytes(record).value()].push_back(probe);
      Measure(probe, record);
    }
    WarnOfCopies();
    if (!data_.held_out) {
      WarnOfScale("inputs", inputs_);
      WarnOfScale("targets", targets_);
    }
    if (!target_rows_.empty()) JudgeTargets();
    return absl::OkStatus();
  }

 private:
  const Dataset& SetOf(Probe probe) const { return probe.test ? *data_.test : *data_.train; }
  int32_t LabelOf(Probe probe) const { return SetOf(probe).label(probe.index); }
  std::string NameOf(Probe probe) const { return SetOf(probe).Name(probe.index); }

  // A record whose length no other has is no copy, and need not be read.
  absl::StatusOr<std::vector<Probe>> ProbesOfEqualLength() {
    const absl::Time end = RealClock().Now() + kProbeTime;
    std::map<uint64_t, std::vector<Probe>> by_length;
    for (const Probe& probe : DrawProbes(data_)) {
      GG_RETURN_IF_ERROR(options_.may_continue());
      if (RealClock().Now() > end) break;
      by_length[SetOf(probe).Length(probe.index)].push_back(probe);
      ++compared_[probe.test];
    }
    std::vector<Probe> probes;
    for (const auto& [length, group] : by_length) {
      if (length > 0 && group.size() > 1) absl::c_copy(group, std::back_inserter(probes));
    }
    return probes;
  }

  void Measure(Probe probe, absl::Span<const uint8_t> record) {
    const Dataset& set = SetOf(probe);
    if (set.encoding == RecordEncoding::kImage ||
        inputs_[probe.test].least.size() >= kMeasuredRecords)
      return;
    const size_t pixels = set.encoding == RecordEncoding::kPixels ? set.shape.bytes() : 0;
    std::vector<float> values((record.size() - pixels) / sizeof(float));
    if (!values.empty()) std::memcpy(values.data(), &record[pixels], record.size() - pixels);
    if (pixels > 0) {
      inputs_[probe.test].Add(record.first(pixels));
    } else {
      inputs_[probe.test].Add(absl::MakeConstSpan(values).first(set.shape.bytes()));
    }
    if (set.targets == 0) return;
    target_rows_.emplace_back(values.end() - set.targets, values.end());
    targets_[probe.test].Add(absl::MakeConstSpan(target_rows_.back()));
  }

  void WarnOfCopies() {
    // A record that comes more often is a blank or a placeholder.
    constexpr size_t kMaxCopies = 3;
    std::vector<std::pair<Probe, Probe>> leaks, relabelled;
    for (auto& [hash, group] : by_content_) {
      if (group.size() > kMaxCopies || by_content_.size() == 1) continue;
      absl::c_stable_partition(group, [](Probe probe) { return !probe.test; });
      const Probe first = group.front(), last = group.back();
      if (LabelOf(first) != LabelOf(last)) relabelled.emplace_back(first, last);
      if (first.test != last.test && LabelOf(first) == LabelOf(last))
        leaks.emplace_back(first, last);
    }
    const size_t bytes = data_.train->record_bytes();
    const double harmless =
        bytes > 0 && bytes < kShortRowBytes && data_.train->encoding == RecordEncoding::kFloats
            ? kHarmlessShareOfShortRows
            : kHarmlessShare;
    const double coverage =
        static_cast<double>(compared_[0]) / static_cast<double>(data_.train->size());
    // Beyond what chance gives where only a part of the training split was compared.
    const auto is_many = [&](size_t pairs, int64_t among) {
      const double expected = harmless * coverage * static_cast<double>(among);
      return static_cast<double>(pairs) >
             expected + (coverage < 1 ? 1 + 2 * std::sqrt(expected) : 0);
    };
    if (is_many(relabelled.size(), compared_[0])) {
      const auto [a, b] = relabelled.front();
      WarnOfData(data_,
                 absl::StrCat("equal samples have different labels, such as ", NameOf(a), " (",
                              LabelName(SetOf(a), LabelOf(a)), ") and ", NameOf(b), " (",
                              LabelName(SetOf(b), LabelOf(b)), ")"),
                 "remove the copies, or correct their labels");
    }
    if (is_many(leaks.size(), compared_[1])) {
      WarnOfData(
          data_,
          absl::StrCat(kLeakWarning, " (at least ", leaks.size(), " of ", compared_[1],
                       " compared): ", NameOf(leaks[0].second), " equals ", NameOf(leaks[0].first)),
          "remove the copies, or the test result is too good");
    }
  }

  void WarnOfScale(absl::string_view what, std::array<Extremes, 2>& splits) {
    constexpr float kMaxRatio = 10;
    if (std::min(splits[0].least.size(), splits[1].least.size()) < kMinMeasuredRecords) return;
    const auto train = splits[0].Range(), test = splits[1].Range();
    const auto size = [](auto range) { return std::max(-range.first, range.second); };
    // Only `a` is scaled up, or only `a` is centred.
    const auto differs = [&](auto a, auto b, const Extremes& of_a, const Extremes& of_b) {
      return (size(b) > 0 && size(a) > kMaxRatio * size(b)) ||
             (of_a.least[of_a.least.size() * 9 / 10] < 0 && of_b.least.front() >= 0);
    };
    if (!differs(train, test, splits[0], splits[1]) && !differs(test, train, splits[1], splits[0]))
      return;
    WarnOfData(data_,
               absl::StrCat("the splits differ in scale: most training ", what, " lie between ",
                            train.first, " and ", train.second, ", and most test ", what,
                            " between ", test.first, " and ", test.second),
               "scale both splits alike");
  }

  void JudgeTargets() {
    constexpr size_t kMaxClassLikeValues = 20;
    size_t binary = 0, one_hot = 0, whole = 0;
    std::set<float> distinct;
    for (const std::vector<float>& row : target_rows_) {
      const auto ones = absl::c_count(row, 1.0F);
      const bool flags = ones + absl::c_count(row, 0.0F) == std::ssize(row);
      binary += flags;
      one_hot += flags && ones == 1;
      whole += row[0] == std::floor(row[0]);
      distinct.insert(row[0]);
    }
    const size_t rows = target_rows_.size();
    data_.binary_targets = binary == rows;
    const bool like_labels =
        data_.train->targets > 1
            ? 10 * one_hot >= 9 * rows
            : 10 * whole >= 9 * rows && distinct.size() <= std::min(kMaxClassLikeValues, rows / 4);
    if (!like_labels || data_.why_not_labels.empty()) return;
    WarnOfData(data_,
               absl::StrCat("the targets look like class labels, but give no accuracy: ",
                            data_.why_not_labels),
               "to classify, give each sample one label from 0, and set model.loss to "
               "softmax-cross-entropy");
  }

  OpenedData& data_;
  const OpenOptions& options_;
  std::map<uint64_t, std::vector<Probe>> by_content_;
  std::vector<std::vector<float>> target_rows_;
  // Of the training and the test split.
  std::array<int64_t, 2> compared_ = {};
  std::array<Extremes, 2> inputs_, targets_;
};

}  // namespace

absl::Status CheckRecords(OpenedData& data, bool remote, const OpenOptions& options) {
  if (data.train->encoding != RecordEncoding::kImage || data.train->size() <= kProbedRecords) {
    return RecordCheck(data, options).Run(remote);
  }
  // Thousands of files are slow to open, so the findings are kept, in an index without entries.
  const auto check = [&](IndexBuilder& builder) -> absl::Status {
    OpenedData splits = {.format = data.format, .train = data.train, .test = data.test};
    GG_RETURN_IF_ERROR(RecordCheck(splits, options).Run(remote));
    for (const DataWarning& warning : splits.warnings)
      builder.Skip(warning.message, warning.remedy);
    return absl::OkStatus();
  };
  GG_ASSIGN_OR_RETURN(
      const auto kept,
      RecordIndex::Cached(options,
                          absl::StrCat("copies ", data.train->Name(0), "\n", data.test->Name(0)),
                          absl::StrCat(data.fingerprint, " ", data.test->size(), " ",
                                       data.held_out ? options.seed : 0),
                          check));
  for (const auto& [message, remedy] : kept->skipped()) WarnOfData(data, message, remedy);
  return absl::OkStatus();
}

absl::Status RefuseLeak(const DataSpec& spec, const OpenedData& data) {
  if (spec.test_path == spec.path) return absl::OkStatus();
  for (const DataWarning& warning : data.warnings) {
    if (!warning.message.starts_with(kLeakWarning)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("spec.data.path: ", warning.message,
                     "; remove the copies, which would make the test result too good"));
  }
  return absl::OkStatus();
}

}  // namespace gg
