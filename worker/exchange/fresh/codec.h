// SPDX-License-Identifier: Apache-2.0
//
// The messages of one step of fresh gossip, as the parcels of a PartnerExchange. A bucket has one
// message of each kind for each hop, that is for each partner in turn.
//
// Only the first hop's weights and moments come from the replica. Those of a later hop are the mean
// of the hop before, so they need nothing of a replica that is computing. An update holds what the
// replica has beyond the same hop's weights, which makes up for their rounding too.
//
// The caller encodes the hops of a kind in order, each after it has mixed or given up the one
// before. Messages stay where they are until the next step.
// Errors are those of the replica. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_FRESH_CODEC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_FRESH_CODEC_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/exchange/fresh/replica.h"

namespace gg::fresh {

enum class Kind { kWeights, kMoments, kUpdate };
inline constexpr int kKinds = 3;

class Codec final : public MessageCodec {
 public:
  static absl::StatusOr<std::shared_ptr<Codec>> Create(std::shared_ptr<Replica> replica,
                                                       std::vector<Layout> buckets, int hops);

  int ParcelOf(Kind kind, int hop, int bucket) const;

  // Forgets the messages of the last step.
  void BeginStep();
  // Mixes the moments of all hops that have arrived.
  absl::Status MixMoments(int bucket);
  bool HasArrived(int parcel) const { return !pairs_[parcel].theirs.empty(); }
  // For the rest of the step, updates are answered but not mixed.
  void KeepWeights() { keeps_weights_ = true; }
  // As in StepMixing.
  void SetNotes(absl::string_view notes);
  absl::string_view notes() const { return notes_; }

  size_t Floats(size_t parcel) const override;
  std::shared_ptr<MessageSlots> slots() override { return slots_; }
  absl::Status Encode(size_t parcel, uint64_t draw, Flat message) override;
  // Only an update changes the replica. Other messages are kept for it, or for MixMoments.
  absl::Status Mix(size_t parcel, ConstFlat theirs, ConstFlat ours, float share) override;
  double Norm(size_t parcel) override { return MessageSlots::NormIn(pairs_[parcel].ours); }
  absl::StatusOr<double> SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                         bool is_due) override;

 private:
  struct Name {
    Kind kind = Kind::kWeights;
    int hop = 0;
    int bucket = 0;
  };

  Codec(std::shared_ptr<Replica> replica, std::vector<Layout> buckets, int hops);

  Name NameOf(size_t parcel) const;
  // The hop before this one. Our message stands for a missing partner's.
  Pair Previous(const Name& name) const;
  absl::Status EncodeWeights(const Name& name, Flat message);
  absl::Status EncodeMoments(const Name& name, Flat message);

  const std::shared_ptr<Replica> replica_;
  const std::vector<Layout> buckets_;
  const int hops_;
  std::shared_ptr<MessageSlots> slots_;
  std::vector<Pair> pairs_;  // by parcel; `theirs` is empty unless it was accepted
  std::string notes_;
  bool keeps_weights_ = false;
};

}  // namespace gg::fresh

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_FRESH_CODEC_H_
