// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/offers.h"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstring>
#include <limits>

namespace gg {
namespace {

// Says which version speaks: "gg-ckpt1".
constexpr uint64_t kOfferMagic = 0x3174706b632d6767;
constexpr size_t kHeadNumbers = 3;  // magic, whether somebody trains, how many offers there are

// Part of the protocol: views of up to 4,096 members all have this many words of replicas.
constexpr size_t kMinReplicaWords = 64;

void SetReplicaBit(std::vector<uint64_t>& words, size_t replica) {
  if (replica / 64 < words.size()) words[replica / 64] |= uint64_t{1} << (replica % 64);
}

}  // namespace

CheckpointOffers::CheckpointOffers(int members)
    : words_(std::max(kMinReplicaWords, (static_cast<size_t>(members) + 63) / 64)) {}

CheckpointOffers::Offer& CheckpointOffers::OfferOf(const CheckpointId& id, uint64_t workers) {
  Offer& offer = offers_[id];
  offer.workers = std::max(offer.workers, workers);
  offer.replicas.resize(words_);
  return offer;
}

void CheckpointOffers::DropOld() {
  while (offers_.size() > kMost) offers_.erase(offers_.begin());
}

void CheckpointOffers::Add(const CheckpointId& id, int workers, Rank replica) {
  SetReplicaBit(OfferOf(id, static_cast<uint64_t>(workers)).replicas, static_cast<size_t>(replica));
  DropOld();
}

void CheckpointOffers::AddAll(const CheckpointId& id, int workers) {
  Offer& offer = OfferOf(id, static_cast<uint64_t>(workers));
  for (size_t r = 0; r < static_cast<size_t>(workers); ++r) SetReplicaBit(offer.replicas, r);
  DropOld();
}

void CheckpointOffers::Merge(const CheckpointOffers& other) {
  assert(words_ == other.words_);
  trained_ = trained_ || other.trained_;
  for (const auto& [id, theirs] : other.offers_) {
    Offer& offer = OfferOf(id, theirs.workers);
    for (size_t i = 0; i < words_; ++i) offer.replicas[i] |= theirs.replicas[i];
  }
  DropOld();
}

std::optional<CheckpointId> CheckpointOffers::Choice() const {
  std::optional<CheckpointId> best;
  uint64_t fewest = 0;
  for (const auto& [id, offer] : offers_) {
    uint64_t missing = std::min<uint64_t>(offer.workers, words_ * 64);
    for (const uint64_t word : offer.replicas) {
      missing -= std::min(missing, static_cast<uint64_t>(std::popcount(word)));
    }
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
  std::vector<uint64_t> words = {kOfferMagic, trained_ ? 1u : 0u, offers_.size()};
  for (const auto& [id, offer] : offers_) {
    words.insert(words.end(), {id.number, id.view, offer.workers});
    words.insert(words.end(), offer.replicas.begin(), offer.replicas.end());
  }
  words.resize(kHeadNumbers + kMost * (3 + words_));
  std::vector<uint8_t> bytes(words.size() * sizeof(uint64_t));
  std::memcpy(bytes.data(), words.data(), bytes.size());
  return bytes;
}

absl::Status CheckpointOffers::MergeWritten(const std::vector<uint8_t>& bytes) {
  std::vector<uint64_t> words(kHeadNumbers + kMost * (3 + words_));
  if (bytes.size() != words.size() * sizeof(uint64_t)) {
    return absl::DataLossError("a checkpoint message has the wrong length");
  }
  std::memcpy(words.data(), bytes.data(), bytes.size());
  if (words[0] != kOfferMagic || words[1] > 1 || words[2] > kMost) {
    return absl::DataLossError("not a checkpoint message");
  }
  trained_ = trained_ || words[1] == 1;
  for (size_t i = 0; i < words[2]; ++i) {
    const uint64_t* const at = &words[kHeadNumbers + i * (3 + words_)];
    Offer& offer =
        OfferOf({at[0], at[1]}, std::min<uint64_t>(at[2], std::numeric_limits<int>::max()));
    for (size_t word = 0; word < words_; ++word) offer.replicas[word] |= at[3 + word];
  }
  DropOld();
  return absl::OkStatus();
}

}  // namespace gg
