// SPDX-License-Identifier: Apache-2.0
#include "worker/samples/unshared_samples.h"

#include <algorithm>
#include <cstddef>

namespace gg {
namespace {

constexpr size_t kMaxUnshared = size_t{1} << 18;  // a worker may never exchange

}  // namespace

void UnsharedSamples::AddStep(uint64_t epoch, absl::Span<const SampleId> samples, bool exchanged,
                              uint64_t exchanges) {
  if (exchanged) ++exchanges_;
  const auto unshared = [this](const Entry& entry) { return entry.shared_at > exchanges_; };
  entries_.erase(entries_.begin(), std::ranges::find_if(entries_, unshared));
  if (entries_.size() + samples.size() > kMaxUnshared) {
    complete_at_ = exchanges_ + exchanges;
    return;
  }
  for (const SampleId id : samples) entries_.push_back({exchanges_ + exchanges, epoch, id});
}

std::map<uint64_t, SampleSet> UnsharedSamples::RemoveFrom(
    std::map<uint64_t, SampleSet> read) const {
  if (exchanges_ < complete_at_) return {};
  for (const Entry& entry : entries_) {
    if (const auto found = read.find(entry.epoch); found != read.end())
      found->second.Erase(entry.id);
  }
  return read;
}

}  // namespace gg
