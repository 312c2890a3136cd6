// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/anchors.h"

#include <algorithm>
#include <cmath>

#include "core/status.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/finite.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/wire/loops.h"

namespace gg {
namespace {

// The strips of a lost owner cost the pieces that they touch.
constexpr size_t kAnchorPieces = 32;
constexpr size_t kChecksumBits = 32;

}  // namespace

absl::Status SignAnchors::RunMean(absl::Duration timeout, ExchangeStats& stats) {
  const absl::Time start = context_.clock->Now();
  const BlockingMean::Outcome outcome = mean_.Run(*context_.clock, number_++, start + timeout);
  const CollectiveTraffic& traffic = outcome.traffic;
  stats.waited += context_.clock->Now() - start;
  stats.bytes_sent += traffic.bytes_sent;
  const int size = context_.size;
  CountTraffic(context_, "sent", (context_.rank + 1) % size, traffic.messages_sent,
               traffic.bytes_sent);
  CountTraffic(context_, "received", (context_.rank + size - 1) % size, traffic.messages_received,
               traffic.bytes_received);
  return outcome.status;
}

absl::Status SignAnchors::AwaitAll(absl::Duration timeout, ExchangeStats& stats) {
  GG_RETURN_IF_ERROR(mean_.Prepare(*context_.device, *context_.group, 1).status());
  return RunMean(timeout, stats);
}

// A mean of each bit of the checksums is 0 or 1 only if all members agree.
absl::StatusOr<SignAnchors::Comparison> SignAnchors::Compare(absl::Duration timeout,
                                                             ExchangeStats& stats) {
  GG_RETURN_IF_ERROR(replica_.Digest());
  const SignBlock* const digests = replica_.answer().blocks;
  const std::vector<BlockRange> pieces = replica_.layout()->Split(kAnchorPieces);
  GG_ASSIGN_OR_RETURN(const Flat bits, mean_.Prepare(*context_.device, *context_.group,
                                                     pieces.size() * kChecksumBits + 1));
  Comparison found;
  for (size_t piece = 0; piece < pieces.size(); ++piece) {
    uint64_t checksum = 0;
    for (size_t block = pieces[piece].begin; block < pieces[piece].end; ++block) {
      checksum += wire::Load<uint64_t>(digests[block].positive.data());
      checksum *= 0x9E3779B97F4A7C15;
      checksum ^= checksum >> 32;
      found.norm += digests[block].scale;
    }
    for (size_t bit = 0; bit < kChecksumBits; ++bit)
      bits[piece * kChecksumBits + bit] = static_cast<float>((checksum >> bit) & 1);
  }
  found.norm = std::sqrt(found.norm);
  if (!std::isfinite(found.norm))
    return DivergedError("this replica is not finite: lower the learning rate");
  const float current = bits.back() = replica_.anchor == SignReplica::Anchor::kBehind ? 0 : 1;
  GG_RETURN_IF_ERROR(RunMean(timeout, stats));
  if (bits.back() > 0) found.weight = current / bits.back();
  const float margin = 0.5f / static_cast<float>(context_.size);
  for (size_t piece = 0; piece < pieces.size(); ++piece) {
    if (std::ranges::any_of(bits.subspan(piece * kChecksumBits, kChecksumBits),
                            [&](float bit) { return bit > margin && bit < 1 - margin; })) {
      found.apart.push_back(pieces[piece]);
    }
  }
  return found;
}

absl::StatusOr<double> SignAnchors::Align(absl::Duration timeout, ExchangeStats& stats) {
  const SignLayout& layout = *replica_.layout();
  Comparison found;
  if (replica_.anchor == SignReplica::Anchor::kUnset) found.apart = {layout.all()};
  const auto reset_and_compare = [&]() -> absl::Status {
    GG_RETURN_IF_ERROR(replica_.Reset(*context_.stream, found.apart));
    GG_ASSIGN_OR_RETURN(found, Compare(timeout, stats));
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(reset_and_compare());
  // The weights may be equal where the anchors are not, as after a merge.
  if (!found.apart.empty()) GG_RETURN_IF_ERROR(reset_and_compare());
  if (!found.apart.empty()) {
    std::vector<Flat> parts;
    for (const BlockRange piece : found.apart) {
      layout.ForEach(piece, [&](const SignLayout::Segment& segment) {
        parts.push_back(context_.arena->weights().subspan(segment.offset, segment.count));
      });
    }
    GG_RETURN_IF_ERROR(Average(parts, found.weight, timeout, stats));
    // Only rounding to different types can keep them apart.
    GG_RETURN_IF_ERROR(reset_and_compare());
  }
  if (!found.apart.empty()) {
    return absl::FailedPreconditionError(
        "the workers' weights differ even after an exact mean, so sign-mean has no common anchor: "
        "give the parameters the same types on all workers");
  }
  replica_.anchor = SignReplica::Anchor::kCurrent;
  return found.norm;
}

absl::Status SignAnchors::Average(const std::vector<Flat>& parts, float weight,
                                  absl::Duration timeout, ExchangeStats& stats) {
  Device& device = *context_.device;
  Stream& stream = *context_.stream;
  for (size_t part = 0, done = 0; part < parts.size();) {
    // Through a buffer of constant size.
    std::vector<Flat> batch;
    size_t count = 0;
    while (part < parts.size() && count < kMirrorPieceFloats) {
      batch.push_back(parts[part].subspan(done, kMirrorPieceFloats - count));
      count += batch.back().size();
      done += batch.back().size();
      if (done == parts[part].size()) ++part, done = 0;
    }
    if (count == 0) break;
    GG_ASSIGN_OR_RETURN(const Flat values, mean_.Prepare(device, *context_.group, count));
    Flat rest = values;
    for (const Flat live : batch) {
      GG_RETURN_IF_ERROR(device.Axpby(stream, weight, live, 1, rest.first(live.size())));
      rest.remove_prefix(live.size());
    }
    GG_RETURN_IF_ERROR(stream.Synchronize());
    if (!AllFinite(values))
      return DivergedError("this replica is not finite: lower the learning rate");
    GG_RETURN_IF_ERROR(RunMean(timeout, stats));
    rest = values;
    for (const Flat live : batch) {
      GG_RETURN_IF_ERROR(device.Copy(stream, rest.first(live.size()), live));
      rest.remove_prefix(live.size());
    }
    GG_RETURN_IF_ERROR(stream.Synchronize());
    if (MirrorSource* const source = MirrorSourceOf(device)) GG_RETURN_IF_ERROR(source->Evict());
  }
  return absl::OkStatus();
}

}  // namespace gg
