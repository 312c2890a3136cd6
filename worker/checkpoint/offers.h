// SPDX-License-Identifier: Apache-2.0
//
// Which checkpoint the members of a job begin with. Each says which replicas it has found and checked; put together in any order, and as
// often as one likes, that gives all the same choice.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_CHECKPOINT_OFFERS_H_
#define GOSSIPGRAD_WORKER_CHECKPOINT_OFFERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "core/ids.h"
#include "worker/checkpoint/store.h"

namespace gg {

class CheckpointOffers {
 public:
  static constexpr size_t kMost = 8;  // the newest checkpoints; older ones are left out

  // `members`: of the view. Offers that are merged must be of one view.
  explicit CheckpointOffers(int members = 1);

  void Add(const CheckpointId& id, int workers, Rank replica);
  // A replica that stands for those of all `workers`.
  void AddAll(const CheckpointId& id, int workers);
  // Somebody trains already: the others get the model from there.
  void SetTrained() { trained_ = true; }
  bool trained() const { return trained_; }

  void Merge(const CheckpointOffers& other);

  // The newest of those of which the fewest replicas are missing: one that was being written when the power went gives way to the one
  // before. Nothing where there is none.
  std::optional<CheckpointId> Choice() const;
  int WorkersOf(const CheckpointId& id) const;  // of a checkpoint that was offered

  // Equally many bytes on all members.
  std::vector<uint8_t> Write() const;
  // kDataLoss: no such message.
  absl::Status MergeWritten(const std::vector<uint8_t>& bytes);

  friend bool operator==(const CheckpointOffers&, const CheckpointOffers&) = default;

 private:
  struct Offer {
    uint64_t workers = 0;
    std::vector<uint64_t> replicas;  // a bit for each, in words_ words
    friend bool operator==(const Offer&, const Offer&) = default;
  };
  Offer& OfferOf(const CheckpointId& id, uint64_t workers);
  void DropOld();

  size_t words_;  // replicas beyond these are read by no member, and do not count
  std::map<CheckpointId, Offer> offers_;
  bool trained_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CHECKPOINT_OFFERS_H_
