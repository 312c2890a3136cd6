// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/piecewise_mean.h"

#include <algorithm>
#include <cmath>
#include <memory>

#include "core/status.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/finite.h"

namespace gg {
namespace {

// A run of one part, and its place in the buffer.
struct Slice {
  Flat live;
  size_t at;
  bool of_weights;
};

// The ring sums each strip in an order of its own, so a piece takes `length` values of every strip.
std::vector<Slice> SlicesOf(const std::vector<Flat>& parts, size_t count, int size, size_t first,
                            size_t length) {
  std::vector<Slice> slices;
  for (Rank rank = 0; rank < size; ++rank) {
    const Range strip = Strip(count, size, rank);
    const size_t begin = strip.begin + first, end = std::min(strip.end, begin + length);
    size_t offset = 0;
    for (const Flat part : parts) {
      const size_t from = std::max(begin, offset), to = std::min(end, offset + part.size());
      if (from < to) {
        slices.push_back({part.subspan(from - offset, to - from),
                          static_cast<size_t>(rank) * length + from - begin, offset == 0});
      }
      offset += part.size();
    }
  }
  return slices;
}

absl::Status RunPiece(const PiecewiseMean& m, uint32_t piece, BlockingMean::Outcome& outcome) {
  const CollectiveTraffic before = outcome.traffic;
  outcome = m.mean.Run(m.clock, m.number, m.clock.Now() + m.timeout, m.wait, piece);
  outcome.traffic.messages_sent += before.messages_sent;
  outcome.traffic.bytes_sent += before.bytes_sent;
  outcome.traffic.messages_received += before.messages_received;
  outcome.traffic.bytes_received += before.bytes_received;
  return outcome.status;
}

absl::Status NotFinite(bool own) {
  return own ? DivergedError("this replica is not finite: lower the learning rate")
             : absl::AbortedError("the mean is not finite: another worker has diverged");
}

// Piece 0 finds diverged replicas, and sums the shares. Returns the factor of this one's weights.
absl::StatusOr<double> FactorOfWeights(const PiecewiseMean& m, const std::vector<Flat>& parts,
                                       BlockingMean::Outcome& outcome) {
  bool finite = true;
  if (MirrorSource* const source = MirrorSourceOf(m.device); source != nullptr && m.weight > 0) {
    GG_ASSIGN_OR_RETURN(finite, source->WeightsAreFinite());
  } else if (m.weight > 0) {
    finite = AllFinite(parts.front());
  }
  for (size_t i = 1; i < parts.size() && m.weight > 0; ++i) {
    GG_RETURN_IF_ERROR(MakeCurrent(m.device, parts[i]));
    finite &= AllFinite(parts[i]);
  }
  GG_ASSIGN_OR_RETURN(const Flat values, m.mean.Prepare(m.device, m.group, 2));
  const double own = m.weight * m.share.value_or(1);
  values[0] = finite ? 0 : 1;
  values[1] = static_cast<float>(own);
  GG_RETURN_IF_ERROR(RunPiece(m, 0, outcome));
  if (values[0] != 0) return NotFinite(!finite);
  return m.share.has_value() ? own / double{values[1]} : own;
}

}  // namespace

bool AveragesInPieces(Device& device, const ParamArena& arena) {
  return arena.size() > kMirrorPieceFloats && dynamic_cast<LazyDevice*>(&device) != nullptr;
}

absl::StatusOr<double> PiecewiseMean::Run(const std::vector<Flat>& parts,
                                          BlockingMean::Outcome& outcome) const {
  GG_ASSIGN_OR_RETURN(const double of_weights, FactorOfWeights(*this, parts, outcome));
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<Stream> stream, device.MakeStream());
  const int size = group.view().size();
  size_t count = 0;
  for (const Flat part : parts) count += part.size();
  const size_t pieces = count / kMirrorPieceFloats + 1;
  const size_t length = Strip(count, size, 0).size() / pieces + 1;
  double squared = 0;
  for (uint32_t piece = 0; piece < pieces; ++piece) {
    const std::vector<Slice> slices = SlicesOf(parts, count, size, piece * length, length);
    GG_ASSIGN_OR_RETURN(const Flat values,
                        mean.Prepare(device, group, static_cast<size_t>(size) * length));
    for (const Slice& slice : slices) {
      const auto factor = static_cast<float>(slice.of_weights ? of_weights : weight);
      if (factor == 0) continue;
      GG_RETURN_IF_ERROR(device.Axpby(*stream, factor, slice.live, 1,
                                      values.subspan(slice.at, slice.live.size())));
    }
    GG_RETURN_IF_ERROR(RunPiece(*this, piece + 1, outcome));
    if (!AllFinite(values)) return NotFinite(false);
    for (const Slice& slice : slices) {
      const ConstFlat result = values.subspan(slice.at, slice.live.size());
      if (slice.of_weights) {
        GG_ASSIGN_OR_RETURN(const double moved,
                            device.SquaredDistance(*stream, slice.live, result));
        squared += moved;
      }
      GG_RETURN_IF_ERROR(device.Copy(*stream, result, slice.live));
    }
    if (MirrorSource* const source = MirrorSourceOf(device)) GG_RETURN_IF_ERROR(source->Evict());
  }
  return std::sqrt(squared);
}

}  // namespace gg
