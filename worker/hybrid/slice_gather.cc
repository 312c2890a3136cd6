// SPDX-License-Identifier: Apache-2.0
#include "worker/hybrid/slice_gather.h"

#include <algorithm>

#include "core/status.h"

namespace gg {
namespace {

// Pieces of a megabyte are the cheapest per byte on the wire (docs/benchmarks/network.md#fast-links-and-tls).
constexpr size_t kMaxGatherPieceFloats = (1 << 20) / sizeof(float);

size_t LongestSlice(const LinearLayer& layer, const TensorInfo& parameter, int group_size) {
  size_t longest = 0;
  for (int member = 0; member < group_size; ++member) {
    longest = std::max(longest, SliceOf(layer, parameter, group_size, member).size());
  }
  return longest;
}

absl::Status GatherParameter(const LinearLayer& layer, const TensorInfo& parameter, GroupLink& link,
                             Flat vector, absl::Duration timeout, ExchangeStats& stats) {
  const size_t longest = LongestSlice(layer, parameter, link.size());
  const size_t step = std::min(longest, kMaxGatherPieceFloats);
  for (size_t at = 0; at < longest; at += step) {
    const auto piece = [&](int member) {
      const Range slice = SliceOf(layer, parameter, link.size(), member);
      return vector.subspan(slice.begin, slice.size()).subspan(std::min(at, slice.size()), step);
    };
    const auto landing = [&](int member) {
      const size_t begin = static_cast<size_t>(member) * step;
      return Range{begin, begin + piece(member).size()};
    };
    const Flat own = piece(link.place());
    std::copy(own.begin(), own.end(), link.outgoing().begin());
    GG_RETURN_IF_ERROR(link.Swap(
        [&](int) {
          return Range{0, own.size()};
        },
        landing, timeout, stats));
    for (int member = 0; member < link.size(); ++member) {
      const Flat into = piece(member);
      std::copy_n(link.incoming().begin() + landing(member).begin, into.size(), into.begin());
    }
  }
  return absl::OkStatus();
}

}  // namespace

size_t GatherFloatsOf(const HybridLayout& layout) {
  size_t longest = 0;
  for (const LinearLayer& layer : layout.split) {
    longest = std::max(longest, LongestSlice(layer, layer.parameters.front(), layout.group_size));
  }
  return static_cast<size_t>(layout.group_size) * std::min(longest, kMaxGatherPieceFloats);
}

absl::Status GatherSlices(const HybridLayout& layout, GroupLink& link, Flat vector,
                          absl::Duration timeout, ExchangeStats& stats) {
  GG_RETURN_IF_ERROR(link.status());
  for (const LinearLayer& layer : layout.split) {
    for (const TensorInfo& parameter : layer.parameters) {
      GG_RETURN_IF_ERROR(GatherParameter(layer, parameter, link, vector, timeout, stats));
    }
  }
  return absl::OkStatus();
}

}  // namespace gg
