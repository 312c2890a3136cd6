// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/start_weights.h"

#include <algorithm>

#include "core/status.h"
#include "worker/arena/lazy_device.h"

namespace gg {

absl::StatusOr<StartWeights> StartWeights::Copy(Device& device, Stream& stream, ParamArena& arena) {
  const Flat weights = arena.weights();
  GG_ASSIGN_OR_RETURN(auto buffer, device.AllocateShared(weights.size() * sizeof(float)));
  StartWeights start(device, weights, std::move(buffer));
  GG_RETURN_IF_ERROR(start.ForEachPiece(
      stream, [&](Flat live, Flat copy) { return device.Copy(stream, live, copy); }));
  return start;
}

absl::Status StartWeights::MakeAnchor(Stream& stream, SignReplica& replica) {
  // A replica, which may live in a script, takes its anchor only from the weights.
  GG_RETURN_IF_ERROR(SwapWithWeights(stream));
  absl::Status status = replica.Reset(stream, {replica.layout()->all()});
  status.Update(SwapWithWeights(stream));
  if (status.ok()) replica.anchor = SignReplica::Anchor::kCurrent;
  return status;
}

absl::Status StartWeights::SwapWithWeights(Stream& stream) {
  const size_t floats = std::min(live_.size(), kMirrorPieceFloats);
  GG_ASSIGN_OR_RETURN(const auto buffer, device_->AllocateShared(floats * sizeof(float)));
  return ForEachPiece(stream, [&](Flat live, Flat copy) {
    const Flat scratch = buffer->floats().first(live.size());
    GG_RETURN_IF_ERROR(device_->Copy(stream, live, scratch));
    GG_RETURN_IF_ERROR(device_->Copy(stream, copy, live));
    return device_->Copy(stream, scratch, copy);
  });
}

// A mirror of weights that live elsewhere holds only one piece at a time.
absl::Status StartWeights::ForEachPiece(
    Stream& stream, absl::FunctionRef<absl::Status(Flat live, Flat copy)> visit) {
  for (size_t at = 0; at < live_.size(); at += kMirrorPieceFloats) {
    const Flat live = live_.subspan(at, kMirrorPieceFloats);
    GG_RETURN_IF_ERROR(visit(live, copy_->floats().subspan(at, live.size())));
    GG_RETURN_IF_ERROR(stream.Synchronize());
    if (MirrorSource* const source = MirrorSourceOf(*device_)) GG_RETURN_IF_ERROR(source->Evict());
  }
  return absl::OkStatus();
}

}  // namespace gg
