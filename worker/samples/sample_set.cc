// SPDX-License-Identifier: Apache-2.0
#include "worker/samples/sample_set.h"

#include <algorithm>
#include <bit>
#include <cassert>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr size_t kWordBits = 64;

}  // namespace

SampleSet::SampleSet(int64_t total)
    : total_(total), words_((static_cast<size_t>(total) + kWordBits - 1) / kWordBits) {}

int64_t SampleSet::count() const {
  int64_t count = 0;
  for (const uint64_t word : words_) count += std::popcount(word);
  return count;
}

bool SampleSet::Contains(SampleId id) const {
  return id < total_ && (words_[id / kWordBits] >> (id % kWordBits) & 1) != 0;
}

void SampleSet::Insert(SampleId id) {
  if (id >= total_) return;
  words_[id / kWordBits] |= uint64_t{1} << (id % kWordBits);
}

void SampleSet::Erase(SampleId id) {
  if (id >= total_) return;
  words_[id / kWordBits] &= ~(uint64_t{1} << (id % kWordBits));
}

void SampleSet::Merge(const SampleSet& other) {
  assert(other.total_ == total_);
  for (size_t i = 0; i < words_.size(); ++i) words_[i] |= other.words_[i];
}

std::vector<SampleId> SampleSet::Missing() const {
  std::vector<SampleId> missing;
  missing.reserve(static_cast<size_t>(total_ - count()));
  for (SampleId id = 0; id < total_; ++id) {
    if (!Contains(id)) missing.push_back(id);
  }
  return missing;
}

void SampleSet::Write(absl::Span<uint8_t> to) const {
  assert(to.size() == WireBytes(total_));
  for (size_t i = 0; i < to.size(); ++i) {
    to[i] = static_cast<uint8_t>(words_[i / sizeof(uint64_t)] >> (i % sizeof(uint64_t) * 8));
  }
}

absl::StatusOr<SampleSet> SampleSet::Read(int64_t total, absl::Span<const uint8_t> from) {
  if (total < 0 || from.size() != WireBytes(total)) {
    return absl::InvalidArgumentError(
        absl::StrCat("a set of ", total, " samples does not take ", from.size(), " bytes"));
  }
  SampleSet set(total);
  for (size_t i = 0; i < from.size(); ++i) {
    set.words_[i / sizeof(uint64_t)] |= uint64_t{from[i]} << (i % sizeof(uint64_t) * 8);
  }
  const size_t used = static_cast<size_t>(total) % kWordBits;
  if (used != 0 && set.words_.back() >> used != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("a set of ", total, " samples has some beyond the last"));
  }
  return set;
}

}  // namespace gg
