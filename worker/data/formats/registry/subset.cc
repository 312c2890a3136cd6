// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/registry/subset.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/apportion.h"

namespace gg {
namespace {

class SubsetView final : public Dataset {
 public:
  SubsetView(std::shared_ptr<const Dataset> source, std::vector<int64_t> samples)
      : Dataset(*source), source_(std::move(source)), samples_(std::move(samples)) {}

  int64_t size() const override { return std::ssize(samples_); }
  int32_t label(int64_t i) const override { return source_->label(InSource(i)); }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    return source_->Read(InSource(i), record);
  }
  std::string Name(int64_t i) const override { return source_->Name(InSource(i)); }
  uint64_t Length(int64_t i) const override { return source_->Length(InSource(i)); }

 private:
  int64_t InSource(int64_t i) const { return samples_[static_cast<size_t>(i)]; }

  const std::shared_ptr<const Dataset> source_;
  const std::vector<int64_t> samples_;
};

// How many samples each class gives.
std::vector<int64_t> ClassQuotas(const std::vector<int64_t>& counts, int64_t total, Rng& rng) {
  std::vector<size_t> present;
  for (size_t label = 0; label < counts.size(); ++label) {
    if (counts[label] > 0) present.push_back(label);
  }
  if (total < std::ssize(present)) {
    rng.Shuffle(absl::MakeSpan(present));
    present.resize(static_cast<size_t>(total));
  }
  std::vector<int64_t> weights;
  for (const size_t label : present) weights.push_back(counts[label]);
  const std::vector<int64_t> parts = Apportion(total, weights);
  std::vector<int64_t> quotas(counts.size());
  for (size_t k = 0; k < present.size(); ++k) quotas[present[k]] = parts[k];
  return quotas;
}

}  // namespace

std::vector<int64_t> CountLabels(const Dataset& set) {
  std::vector<int64_t> counts(static_cast<size_t>(set.classes));
  for (int64_t i = 0; i < set.size(); ++i) ++counts[static_cast<size_t>(set.label(i))];
  return counts;
}

std::vector<bool> DrawStratified(const Dataset& set, int64_t count, Rng rng) {
  std::vector<int64_t> left = CountLabels(set);
  std::vector<int64_t> wanted = ClassQuotas(left, count, rng);
  std::vector<bool> chosen(static_cast<size_t>(set.size()));
  // Selection sampling within each class: all of its subsets are equally likely.
  for (size_t i = 0; i < chosen.size(); ++i) {
    const auto label = static_cast<size_t>(set.label(static_cast<int64_t>(i)));
    chosen[i] =
        rng.Below(static_cast<uint64_t>(left[label]--)) < static_cast<uint64_t>(wanted[label]);
    if (chosen[i]) --wanted[label];
  }
  return chosen;
}

std::shared_ptr<const Dataset> SubsetOf(std::shared_ptr<const Dataset> set,
                                        const std::vector<bool>& chosen) {
  std::vector<int64_t> samples;
  samples.reserve(static_cast<size_t>(std::count(chosen.begin(), chosen.end(), true)));
  for (size_t i = 0; i < chosen.size(); ++i) {
    if (chosen[i]) samples.push_back(static_cast<int64_t>(i));
  }
  return std::make_shared<SubsetView>(std::move(set), std::move(samples));
}

}  // namespace gg
