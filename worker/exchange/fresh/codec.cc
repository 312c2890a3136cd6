// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/fresh/codec.h"

#include <algorithm>

#include "core/status.h"

namespace gg::fresh {

Codec::Codec(std::shared_ptr<Replica> replica, std::vector<Layout> buckets, int hops)
    : replica_(std::move(replica)),
      buckets_(std::move(buckets)),
      hops_(hops),
      pairs_(buckets_.size() * static_cast<size_t>(kKinds * hops)),
      notes_(buckets_.front().note_bytes, '\0') {}

absl::StatusOr<std::shared_ptr<Codec>> Codec::Create(std::shared_ptr<Replica> replica,
                                                     std::vector<Layout> buckets, int hops) {
  std::shared_ptr<Codec> codec(new Codec(std::move(replica), std::move(buckets), hops));
  GG_ASSIGN_OR_RETURN(codec->slots_, codec->replica_->Attach(codec->buckets_));
  return codec;
}

int Codec::ParcelOf(Kind kind, int hop, int bucket) const {
  return (hop * kKinds + static_cast<int>(kind)) * static_cast<int>(buckets_.size()) + bucket;
}

Codec::Name Codec::NameOf(size_t parcel) const {
  const auto message = static_cast<int>(parcel / buckets_.size());
  return {static_cast<Kind>(message % kKinds), message / kKinds,
          static_cast<int>(parcel % buckets_.size())};
}

void Codec::BeginStep() {
  std::ranges::fill(pairs_, Pair());
  keeps_weights_ = false;
}

void Codec::SetNotes(absl::string_view notes) {
  notes_.assign(notes.data(), notes.size());
  notes_.resize(buckets_.front().note_bytes);
}

size_t Codec::Floats(size_t parcel) const {
  const Name name = NameOf(parcel);
  const Layout& layout = buckets_[name.bucket];
  if (name.kind == Kind::kWeights) return layout.max_weights_bytes / sizeof(float);
  return (name.kind == Kind::kMoments ? layout.moments_bytes : layout.update_bytes) / sizeof(float);
}

Pair Codec::Previous(const Name& name) const {
  const Pair& pair = pairs_[ParcelOf(name.kind, name.hop - 1, name.bucket)];
  return {pair.ours, pair.theirs.empty() ? pair.ours : pair.theirs};
}

absl::Status Codec::Encode(size_t parcel, uint64_t /*draw*/, Flat message) {
  const Name name = NameOf(parcel);
  pairs_[parcel].ours = message;
  if (name.kind == Kind::kWeights) return EncodeWeights(name, message);
  if (name.kind == Kind::kMoments) return EncodeMoments(name, message);
  const ConstFlat sent = pairs_[ParcelOf(Kind::kWeights, name.hop, name.bucket)].ours;
  return replica_->WriteUpdate(name.bucket, sent, /*is_first=*/name.hop == 0, message);
}

absl::Status Codec::EncodeWeights(const Name& name, Flat message) {
  const Layout& layout = buckets_[name.bucket];
  if (name.hop == 0) {
    GG_RETURN_IF_ERROR(replica_->WriteWeights(name.bucket, message));
  } else {
    RelayWeights(layout, Previous(name), message);
  }
  notes_.copy(reinterpret_cast<char*>(message.data()) + layout.notes, layout.note_bytes);
  return absl::OkStatus();
}

absl::Status Codec::EncodeMoments(const Name& name, Flat message) {
  if (name.hop == 0) {
    GG_RETURN_IF_ERROR(replica_->WriteMoments(name.bucket, message));
  } else {
    RelayMoments(buckets_[name.bucket], Previous(name), message);
  }
  // Moments may differ by any factor, so their norm is 0 or not finite. With that of the weights,
  // a guard that would refuse those refuses the moments too.
  const double norm =
      MessageSlots::NormIn(message) + Norm(ParcelOf(Kind::kWeights, /*hop=*/0, name.bucket));
  MessageSlots::WriteHeader(norm, message.size(), message);
  return absl::OkStatus();
}

absl::Status Codec::Mix(size_t parcel, ConstFlat theirs, ConstFlat /*ours*/, float /*share*/) {
  const Name name = NameOf(parcel);
  pairs_[parcel].theirs = theirs;
  if (name.kind == Kind::kWeights) {
    const Layout& layout = buckets_[name.bucket];
    const char* const notes = reinterpret_cast<const char*>(theirs.data()) + layout.notes;
    for (size_t i = 0; i < layout.note_bytes; ++i) {
      notes_[i] = static_cast<char>(notes_[i] | notes[i]);
    }
  }
  if (name.kind != Kind::kUpdate || keeps_weights_) return absl::OkStatus();
  return replica_->MixWeights(name.bucket, pairs_[ParcelOf(Kind::kWeights, name.hop, name.bucket)],
                              pairs_[parcel]);
}

absl::Status Codec::MixMoments(int bucket) {
  std::vector<Pair> arrived;
  for (int hop = 0; hop < hops_; ++hop) {
    const int parcel = ParcelOf(Kind::kMoments, hop, bucket);
    if (HasArrived(parcel)) arrived.push_back(pairs_[parcel]);
  }
  return arrived.empty() ? absl::OkStatus() : replica_->MixMoments(bucket, arrived);
}

absl::StatusOr<double> Codec::SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                              bool is_due) {
  return is_due ? fresh::SquaredDistance(buckets_[NameOf(parcel).bucket], {ours, theirs}) : -1.0;
}

}  // namespace gg::fresh
