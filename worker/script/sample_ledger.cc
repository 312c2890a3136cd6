// SPDX-License-Identifier: Apache-2.0
#include "worker/script/sample_ledger.h"

#include <algorithm>
#include <utility>

namespace gg {

SampleLedger::SampleLedger(Standing& own, std::map<uint64_t, SampleSet> known, int64_t samples,
                           int64_t batch_size, int size)
    : own_(own),
      known_(std::move(known)),
      samples_(samples),
      batch_size_(static_cast<size_t>(batch_size)),
      size_(static_cast<size_t>(size)),
      noted_(size_, ReadMark(own.epoch, 0)) {
  // What the others have read stays known when they are gone.
  for (const auto& [epoch, read] : known_) own_.read[epoch] = read;
}

SampleSet SampleLedger::Known(uint64_t epoch) const {
  const auto found = known_.find(epoch);
  return found == known_.end() ? SampleSet(samples_) : found->second;
}

const SampleLedger::Unread& SampleLedger::UnreadOf(uint64_t epoch) {
  const auto [entry, inserted] = unread_.try_emplace(epoch);
  Unread& unread = entry->second;
  if (!inserted) return unread;
  const auto known = known_.find(epoch);
  if (known != known_.end()) unread.positions = known->second.Missing();
  unread.count = known != known_.end() ? unread.positions.size() : static_cast<size_t>(samples_);
  return unread;
}

std::vector<SampleId> SampleLedger::Shard(uint64_t epoch, Rank rank) {
  const Unread& unread = UnreadOf(epoch);
  std::vector<SampleId> shard((unread.count + size_ - 1) / size_);
  for (size_t i = 0; i < shard.size(); ++i) {
    shard[i] = unread.at((static_cast<size_t>(rank) + i * size_) % unread.count);
  }
  return shard;
}

size_t SampleLedger::Distinct(uint64_t epoch, Rank rank) {
  return (UnreadOf(epoch).count + size_ - 1 - static_cast<size_t>(rank)) / size_;
}

void SampleLedger::NoteRank(size_t rank, uint64_t mark) {
  for (uint64_t& noted = noted_[rank]; noted < mark;) {
    const uint64_t epoch = noted >> 32, begin = ReadMark(epoch, 0);
    const uint64_t until = std::min(mark, ReadMark(epoch + 1, 0));
    const Unread& unread = UnreadOf(epoch);
    SampleSet& read = own_.read.try_emplace(epoch, samples_).first->second;
    const auto index = [&](uint64_t at) {
      return std::min<uint64_t>((at - begin) * batch_size_, unread.count) * size_ + rank;
    };
    const size_t end = std::min<uint64_t>(index(until), unread.count);
    for (size_t i = index(noted); i < end; i += size_) read.Insert(unread.at(i));
    noted = until;
  }
}

void SampleLedger::Note(absl::Span<const uint64_t> marks) {
  for (size_t rank = 0; rank < size_; ++rank) NoteRank(rank, marks[rank]);
  // `closed` keeps a member that has not heard of it yet from reopening them.
  own_.epoch = own_.closed = *std::ranges::min_element(noted_) >> 32;
  own_.read.erase(own_.read.begin(), own_.read.lower_bound(own_.epoch));
  unread_.erase(unread_.begin(), unread_.lower_bound(own_.epoch));
}

}  // namespace gg
