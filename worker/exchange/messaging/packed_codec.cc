// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/packed_codec.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/rng.h"
#include "core/spec/exchange/plan.h"
#include "worker/exchange/norm.h"
#include "worker/wire/loops.h"

namespace gg {
namespace {

constexpr size_t kMaxExactVector = 1 << 16;  // values

bool IsSmallVector(const TensorInfo& tensor) {
  const auto is_whole = [&](int64_t length) { return std::cmp_equal(length, tensor.count); };
  return tensor.count <= kMaxExactVector &&
         (tensor.shape.empty() || std::ranges::any_of(tensor.shape, is_whole));
}

class PackedCodec final : public FragmentCodec,
                          public MessageSlots,
                          public std::enable_shared_from_this<PackedCodec> {
 public:
  PackedCodec(Device& device, ParamArena& arena, Flat momentum, const std::vector<Parcel>& parcels,
              uint64_t seed)
      : MessageSlots(device), seed_(seed) {
    for (const Parcel& parcel : parcels) {
      layouts_.push_back(LayOut(arena, parcel.has_weights() ? arena.weights() : momentum, parcel));
    }
  }

  void OnArrived(ConstFlat /*message*/) override {}
  std::shared_ptr<MessageSlots> slots() override { return shared_from_this(); }
  size_t Floats(size_t parcel) const override { return layouts_[parcel].floats; }
  double Norm(size_t parcel) override { return layouts_[parcel].norm; }

  absl::Status Encode(size_t parcel, uint64_t draw, Flat message) override {
    MessageLayout& layout = layouts_[parcel];
    Rng rng(seed_, "packed", draw);
    rng.SetPosition(2 * parcel);
    Dither dither = {.first = rng.NextU32(), .second = rng.NextU32()};
    double squared = 0;
    for (const Piece& piece : layout.pieces) {
      if (piece.is_exact) {
        std::ranges::copy(piece.live, message.begin() + piece.at);
        squared += std::pow(NormOf({ConstFlat(piece.live)}), 2);
        continue;
      }
      auto* const bytes = reinterpret_cast<uint8_t*>(message.data() + piece.at);
      wire::EncodeInt8(piece.live.data(), piece.live.size(), dither, bytes);
      squared += wire::SquaredNormOfInt8(bytes, piece.live.size());
      dither.place += static_cast<uint32_t>(piece.live.size());
    }
    // Momentum may differ by any factor, so its norm only shows whether it is finite.
    layout.norm = layout.has_weights ? std::sqrt(squared) : 0 * squared;
    message[0] = static_cast<float>(layout.norm);
    return absl::OkStatus();
  }

  absl::Status Mix(size_t parcel, ConstFlat theirs, ConstFlat ours, float share) override {
    for (const Piece& piece : layouts_[parcel].pieces) {
      const Flat live = piece.live;
      if (!piece.is_exact) {
        wire::AddInt8Difference(BytesOf(theirs, piece), BytesOf(ours, piece), live.size(), share,
                                live.data());
        continue;
      }
      for (size_t i = 0; i < live.size(); ++i) {
        live[i] += share * (theirs[piece.at + i] - ours[piece.at + i]);
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<double> SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                         bool is_due) override {
    if (!is_due) return -1.0;
    double squared = 0;
    for (const Piece& piece : layouts_[parcel].pieces) {
      if (!piece.is_exact) {
        squared += wire::SquaredDistanceOfInt8(BytesOf(theirs, piece), BytesOf(ours, piece),
                                               piece.live.size());
        continue;
      }
      for (size_t i = piece.at; i < piece.at + piece.live.size(); ++i) {
        squared += std::pow(double{theirs[i]} - double{ours[i]}, 2);
      }
    }
    return squared;
  }
  using MessageSlots::SquaredDistance;

  absl::Status Pull(size_t /*parcel*/, ConstFlat /*theirs*/, float /*share*/, Flat /*difference*/,
                    absl::FunctionRef<absl::Status()> /*round*/) override {
    return NotForRequests();
  }
  absl::Status Subtract(size_t /*parcel*/, ConstFlat /*difference*/) override {
    return NotForRequests();
  }
  absl::Status Replace(size_t /*parcel*/, ConstFlat /*theirs*/) override {
    return NotForRequests();
  }

 private:
  // A tensor's part of a parcel.
  struct Piece {
    Flat live;
    size_t at = 0;  // in floats from the start of the message
    bool is_exact = false;
  };

  struct MessageLayout {
    bool has_weights = false;
    std::vector<Piece> pieces = {};
    size_t floats = kHeaderFloats;
    double norm = 0;  // of the last message
  };

  static MessageLayout LayOut(const ParamArena& arena, Flat values, const Parcel& parcel) {
    MessageLayout layout = {.has_weights = parcel.has_weights()};
    const Fragment& range = parcel.fragment;
    for (BlockIndex block = 0; block < arena.block_count() && !values.empty(); ++block) {
      for (const TensorInfo& tensor : arena.block(block).tensors) {
        const size_t begin = std::max(tensor.offset, range.offset);
        const size_t end = std::min(tensor.offset + tensor.count, range.offset + range.count);
        if (begin >= end) continue;
        const bool is_exact = layout.has_weights && IsSmallVector(tensor);
        layout.pieces.push_back({values.subspan(begin, end - begin), layout.floats, is_exact});
        const size_t bytes = WireBytes({is_exact ? Encoding::kFp32 : Encoding::kInt8}, end - begin);
        layout.floats += (bytes + sizeof(float) - 1) / sizeof(float);
      }
    }
    return layout;
  }

  static const uint8_t* BytesOf(ConstFlat message, const Piece& piece) {
    return reinterpret_cast<const uint8_t*>(message.data() + piece.at);
  }

  static absl::Status NotForRequests() {
    return absl::FailedPreconditionError("the packed codec serves only fresh partners");
  }

  const uint64_t seed_;
  std::vector<MessageLayout> layouts_;  // by parcel
};

}  // namespace

bool MayPack(const ExchangeSpec& exchange) {
  return exchange.encoding == "int8" && PlanOf(exchange).fresh_workers > 0;
}

std::shared_ptr<FragmentCodec> MakePackedCodec(Device& device, ParamArena& arena, Flat momentum,
                                               const std::vector<Parcel>& parcels, uint64_t seed) {
  return std::make_shared<PackedCodec>(device, arena, momentum, parcels, seed);
}

}  // namespace gg
