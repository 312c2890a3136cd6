// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/sample_ledger.h"

#include <algorithm>
#include <utility>

namespace gg {

SampleLedger::SampleLedger(Standing& own, std::map<uint64_t, SampleSet> known, int64_t samples,
                           int64_t batch_size, int size, absl::Span<const int64_t> shares)
    : own_(own),
      known_(std::move(known)),
      samples_(samples),
      batch_size_(static_cast<size_t>(batch_size)),
      size_(static_cast<size_t>(size)),
      whole_batches_(!shares.empty()),
      places_(size_),
      noted_(size_, ReadMark(own.epoch, 0)) {
  // A rank's turns are evenly spaced in the cycle. All members round these quotients alike.
  std::vector<std::pair<double, size_t>> turns;
  for (size_t rank = 0; rank < size_; ++rank) {
    const int64_t share = shares.empty() ? 1 : shares[rank];
    for (int64_t turn = 0; turn < share; ++turn) {
      turns.emplace_back(static_cast<double>(2 * turn + 1) / static_cast<double>(share), rank);
    }
  }
  std::ranges::sort(turns);
  for (const auto& turn : turns) places_[turn.second].push_back(cycle_++);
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
  const auto length = static_cast<size_t>(lengths_ ? lengths_(epoch) : samples_);
  std::erase_if(unread.positions, [length](SampleId position) { return position >= length; });
  unread.count = known != known_.end() ? unread.positions.size() : length;
  return unread;
}

size_t SampleLedger::IndexOf(size_t rank, size_t i) const {
  const std::vector<size_t>& places = places_[rank];
  return i / places.size() * cycle_ + places[i % places.size()];
}

uint64_t SampleLedger::Steps(uint64_t epoch) {
  const size_t per_step = size_ * batch_size_;
  return (UnreadOf(epoch).count + per_step - 1) / per_step;
}

std::vector<SampleId> SampleLedger::Shard(uint64_t epoch, Rank rank) {
  const Unread& unread = UnreadOf(epoch);
  if (unread.count == 0) return {};
  const size_t batches = (std::max<size_t>(1, Distinct(epoch, rank)) - 1) / batch_size_ + 1;
  std::vector<SampleId> shard(whole_batches_ ? batches * batch_size_
                                             : (unread.count + size_ - 1) / size_);
  for (size_t i = 0; i < shard.size(); ++i) {
    shard[i] = unread.at(IndexOf(static_cast<size_t>(rank), i) % unread.count);
  }
  return shard;
}

size_t SampleLedger::Distinct(uint64_t epoch, Rank rank) {
  const std::vector<size_t>& places = places_[static_cast<size_t>(rank)];
  const size_t count = UnreadOf(epoch).count;
  const auto in_last_cycle = std::ranges::lower_bound(places, count % cycle_) - places.begin();
  return count / cycle_ * places.size() + static_cast<size_t>(in_last_cycle);
}

void SampleLedger::NoteRank(size_t rank, uint64_t mark) {
  for (uint64_t& noted = noted_[rank]; noted < mark;) {
    const uint64_t epoch = noted >> 32, begin = ReadMark(epoch, 0);
    const uint64_t until = std::min(mark, ReadMark(epoch + 1, 0));
    const Unread& unread = UnreadOf(epoch);
    SampleSet& read = own_.read.try_emplace(epoch, samples_).first->second;
    const size_t end =
        std::min<uint64_t>((until - begin) * batch_size_, Distinct(epoch, static_cast<Rank>(rank)));
    for (size_t i = (noted - begin) * batch_size_; i < end; ++i) {
      read.Insert(unread.at(IndexOf(rank, i)));
    }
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
