// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/offers.h"

#include <algorithm>
#include <cstring>
#include <type_traits>

namespace gg {
namespace {

// Says which version speaks: "gg-ckpt1".
constexpr uint64_t kMagic = 0x3174706b632d6767;
constexpr size_t kHeadNumbers = 3;  // magic, whether somebody trains, how many offers there are

}  // namespace

void CheckpointOffers::DropOld() {
  while (offers_.size() > kMost) offers_.erase(offers_.begin());
}

void CheckpointOffers::Add(const CheckpointId& id, int workers, Rank replica) {
  Offer& offer = offers_[id];
  offer.workers = std::max(offer.workers, static_cast<uint64_t>(workers));
  if (static_cast<size_t>(replica) < kMostWorkers) offer.replicas.set(static_cast<size_t>(replica));
  DropOld();
}

void CheckpointOffers::Merge(const CheckpointOffers& other) {
  trained_ = trained_ || other.trained_;
  for (const auto& [id, theirs] : other.offers_) {
    Offer& offer = offers_[id];
    offer.workers = std::max(offer.workers, theirs.workers);
    offer.replicas |= theirs.replicas;
  }
  DropOld();
}

std::optional<CheckpointId> CheckpointOffers::Choice() const {
  std::optional<CheckpointId> best;
  uint64_t fewest = 0;
  for (const auto& [id, offer] : offers_) {
    const uint64_t missing = offer.workers - std::min(offer.workers, offer.replicas.count());
    if (best.has_value() && missing > fewest) continue;
    best = id;
    fewest = missing;
  }
  return best;
}

int CheckpointOffers::WorkersOf(const CheckpointId& id) const {
  return static_cast<int>(offers_.at(id).workers);
}

// For each offer number, view, workers and a bit for each replica; numbers as this machine has them, which all workers share.
std::vector<uint8_t> CheckpointOffers::Write() const {
  constexpr size_t kWords = kMostWorkers / 64;
  std::vector<uint64_t> words = {kMagic, trained_ ? 1u : 0u, offers_.size()};
  for (const auto& [id, offer] : offers_) {
    words.insert(words.end(), {id.number, id.view, offer.workers});
    const size_t begin = words.size();
    words.resize(begin + kWords);
    for (size_t r = 0; r < kMostWorkers; ++r) {
      if (offer.replicas[r]) words[begin + r / 64] |= uint64_t{1} << (r % 64);
    }
  }
  words.resize(kHeadNumbers + kMost * (3 + kWords));
  std::vector<uint8_t> bytes(words.size() * sizeof(uint64_t));
  std::memcpy(bytes.data(), words.data(), bytes.size());
  return bytes;
}

absl::Status CheckpointOffers::MergeWritten(const std::vector<uint8_t>& bytes) {
  constexpr size_t kWords = kMostWorkers / 64;
  std::vector<uint64_t> words(kHeadNumbers + kMost * (3 + kWords));
  if (bytes.size() != words.size() * sizeof(uint64_t)) {
    return absl::DataLossError("a checkpoint message has the wrong length");
  }
  std::memcpy(words.data(), bytes.data(), bytes.size());
  if (words[0] != kMagic || words[1] > 1 || words[2] > kMost) {
    return absl::DataLossError("not a checkpoint message");
  }
  CheckpointOffers theirs;
  theirs.trained_ = words[1] == 1;
  for (size_t i = 0; i < words[2]; ++i) {
    const uint64_t* const at = &words[kHeadNumbers + i * (3 + kWords)];
    Offer& offer = theirs.offers_[{at[0], at[1]}];
    offer.workers = std::min<uint64_t>(at[2], kMostWorkers);
    for (size_t r = 0; r < kMostWorkers; ++r) {
      offer.replicas[r] = (at[3 + r / 64] >> (r % 64) & 1) != 0;
    }
  }
  Merge(theirs);
  return absl::OkStatus();
}

}  // namespace gg
