// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/sample_ledger.h"

#include <algorithm>
#include <utility>

namespace gg {

SampleLedger::SampleLedger(Standing& own, std::map<uint64_t, SampleSet> known, Options options)
    : own_(own),
      known_(std::move(known)),
      options_(std::move(options)),
      noted_(options_.parts.samples.size(), ReadMark(own.epoch, 0)) {
  // What the others have read stays known when they are gone.
  for (const auto& [epoch, read] : known_) own_.read[epoch] = read;
}

SampleSet SampleLedger::Known(uint64_t epoch) const {
  const auto found = known_.find(epoch);
  return found == known_.end() ? SampleSet(options_.samples) : found->second;
}

const EpochDeal& SampleLedger::DealOf(uint64_t epoch) {
  const auto known = known_.find(epoch);
  const SampleSet* const read = known == known_.end() ? nullptr : &known->second;
  return deals_.try_emplace(epoch, options_.length_of(epoch), read, options_.parts).first->second;
}

void SampleLedger::NoteRank(Rank rank, uint64_t mark) {
  for (uint64_t& noted = noted_[static_cast<size_t>(rank)]; noted < mark;) {
    const uint64_t epoch = noted >> 32, begin = ReadMark(epoch, 0);
    const uint64_t until = std::min(mark, ReadMark(epoch + 1, 0));
    SampleSet& read = own_.read.try_emplace(epoch, options_.samples).first->second;
    for (const SampleId position : DealOf(epoch).Distinct(rank, noted - begin, until - begin))
      read.Insert(position);
    noted = until;
  }
}

void SampleLedger::Note(absl::Span<const uint64_t> marks) {
  for (Rank rank = 0; rank < std::ssize(noted_); ++rank)
    NoteRank(rank, marks[static_cast<size_t>(rank)]);
  // `closed` keeps a member that has not heard of it yet from reopening them.
  own_.epoch = own_.closed = *std::ranges::min_element(noted_) >> 32;
  own_.read.erase(own_.read.begin(), own_.read.lower_bound(own_.epoch));
  deals_.erase(deals_.begin(), deals_.lower_bound(own_.epoch));
}

}  // namespace gg
