// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/host_codec.h"

#include <optional>
#include <utility>

#include "core/status.h"
#include "worker/exchange/messaging/block_kinds.h"
#include "worker/exchange/norm.h"
#include "worker/exchange/rule.h"

namespace gg {
namespace {

class HostCodec final : public MessageCodec {
 public:
  HostCodec(const ExchangeContext& context, const std::vector<Parcel>& parcels, WireFormat format)
      : device_(*context.device),
        stream_(*context.stream),
        arena_(*context.arena),
        format_(format) {
    for (const Parcel& parcel : parcels) {
      Entry& entry = entries_.emplace_back();
      entry.has_weights = parcel.has_weights();
      entry.parts = PartsOf(parcel);
    }
  }

  size_t Floats(size_t parcel) const override {
    const std::vector<Flat>& parts = entries_[parcel].parts;
    return parts.empty() ? 0 : parts.size() * parts.front().size();
  }

  WireFormat format() const override { return format_; }

  BlockKinds Kinds(size_t parcel) override {
    Entry& entry = entries_[parcel];
    if (!entry.kinds.has_value()) {
      entry.kinds = KindsOf(arena_, {entry.parts.begin(), entry.parts.end()});
    }
    return *entry.kinds;
  }

  absl::Status Encode(size_t parcel, uint64_t /*draw*/, Flat message) override {
    return ForEachPart(parcel, [&](Flat live, size_t at) {
      return device_.Copy(stream_, live, message.subspan(at, live.size()));
    });
  }

  absl::Status Mix(size_t parcel, ConstFlat theirs, ConstFlat ours, float share) override {
    return ForEachPart(parcel, [&](Flat live, size_t at) {
      const ConstFlat other = theirs.subspan(at, live.size());
      if (ours.empty()) return device_.Axpby(stream_, share, other, 1 - share, live);
      return device_.AddDifference(stream_, share, other, ours.subspan(at, live.size()), live);
    });
  }

  absl::Status MeasureNorm(size_t parcel) override {
    Entry& entry = entries_[parcel];
    if (!entry.has_weights) return absl::OkStatus();
    const std::vector<ConstFlat> parts(entry.parts.begin(), entry.parts.end());
    GG_ASSIGN_OR_RETURN(entry.norm, NormOf(device_, stream_, parts));
    return absl::OkStatus();
  }

  double Norm(size_t parcel) override { return entries_[parcel].norm; }

  absl::StatusOr<double> SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                         bool is_due) override {
    if (!is_due) return -1.0;
    const ConstFlat live = entries_[parcel].parts.front();
    return device_.SquaredDistance(stream_, ours.empty() ? live : ours.first(live.size()),
                                   theirs.first(live.size()));
  }

 private:
  struct Entry {
    bool has_weights = false;
    std::vector<Flat> parts;  // These are equally long.
    std::optional<BlockKinds> kinds;
    double norm = 0;
  };

  std::vector<Flat> PartsOf(const Parcel& parcel) const {
    if (parcel.content == Content::kGradients) return {parcel.fragment.Of(arena_.gradients())};
    std::vector<Flat> parts;
    if (parcel.has_weights()) parts.push_back(parcel.fragment.Of(arena_.weights()));
    if (parcel.content != Content::kWeights && !arena_.momentum().empty()) {
      parts.push_back(parcel.fragment.Of(arena_.momentum()));
    }
    return parts;
  }

  // Calls `visit` with each vector of the parcel and its offset in the message.
  absl::Status ForEachPart(size_t parcel, absl::FunctionRef<absl::Status(Flat, size_t)> visit) {
    size_t at = 0;
    for (const Flat part : entries_[parcel].parts) {
      GG_RETURN_IF_ERROR(visit(part, at));
      at += part.size();
    }
    return absl::OkStatus();
  }

  Device& device_;
  Stream& stream_;
  ParamArena& arena_;
  const WireFormat format_;
  std::vector<Entry> entries_;  // by parcel
};

}  // namespace

Content ContentOf(Payload payload) {
  if (payload == Payload::kGradients) return Content::kGradients;
  return payload == Payload::kWeights ? Content::kWeights : Content::kWeightsAndMomentum;
}

absl::StatusOr<std::shared_ptr<MessageCodec>> MakeCodec(const ExchangeContext& context,
                                                        const std::vector<Parcel>& parcels) {
  if (context.make_codec) return context.make_codec(parcels, context.spec.encoding);
  GG_ASSIGN_OR_RETURN(const WireFormat format, ParseEncoding(context.spec, context.seed));
  return std::make_shared<HostCodec>(context, parcels, format);
}

}  // namespace gg
