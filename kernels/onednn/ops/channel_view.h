// SPDX-License-Identifier: Apache-2.0
//
// Where the values of each channel lie in a layout, as rows that channel_loops.h works on.
//
// Channels are computed in slices: one channel, a block of them, or some of those that lie last. The values of a slice are in `parts`
// of equal size (samples, or groups of samples), and each part is rows in which the slice's channels take turns.
// Thread-safety: values; pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_CHANNEL_VIEW_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_CHANNEL_VIEW_H_

#include <algorithm>
#include <array>
#include <cstdint>

#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/channel_loops.h"
#include "kernels/tensor.h"

namespace gg::onednn {

// Sums of a slice, by the number of the channel in it.
using ChannelSums = std::array<double, kRowLanes>;

class ChannelView {
 public:
  // Of a tensor (N, C, ...) of at least two dimensions in a layout that HasView takes.
  explicit ChannelView(const TensorDesc& tensor);

  int64_t channels() const { return channels_; }
  int64_t slices() const { return (channels_ + slice_channels_ - 1) / slice_channels_; }
  int64_t slice_channels() const { return slice_channels_; }  // a power of two
  int64_t parts() const { return parts_; }
  int64_t values_in_part() const { return values_in_part_; }  // of each channel

  // fn(place of the first element, rows) for the rows of one part of a slice.
  template <typename Fn>
  void ForRows(int64_t slice, int64_t part, const Fn& fn) const {
    const int64_t at = slice * slice_stride_ + part * part_stride_;
    if (slice_channels_ == kRowLanes) {
      fn(at, Rows{.count = values_in_part_,
                  .width = std::min(kRowLanes, channels_ - slice * kRowLanes),
                  .stride = channels_});
      return;
    }
    const int64_t elements = values_in_part_ * slice_channels_, whole = elements / kRowLanes;
    if (whole > 0) fn(at, Rows{.count = whole, .width = kRowLanes, .stride = kRowLanes});
    const int64_t rest = elements - whole * kRowLanes;
    if (rest > 0) fn(at + whole * kRowLanes, Rows{.count = 1, .width = rest, .stride = rest});
  }

  // Lane j of a row has the number of its channel, which is number(its place in the slice).
  template <typename Fn>
  Lanes Spread(int64_t slice, const Fn& number) const {
    const int64_t count = std::min(slice_channels_, channels_ - slice * slice_channels_);
    Lanes lanes{};
    for (int64_t j = 0; j < kRowLanes; ++j) {
      const int64_t c = j & (slice_channels_ - 1);
      if (c < count) lanes[static_cast<size_t>(j)] = number(c);
    }
    return lanes;
  }

  // Lanes go to the sums of their channels, and begin anew.
  void Fold(Lanes& lanes, ChannelSums& sums) const {
    for (int64_t j = 0; j < kRowLanes; ++j) {
      sums[static_cast<size_t>(j & (slice_channels_ - 1))] += lanes[static_cast<size_t>(j)];
    }
    lanes = {};
  }

  // The two sums that add(place, rows, lanes, lanes) adds to, over the rows of parts begin .. end-1: of some hundred rows in fp32, and in
  // double over those.
  template <typename Add>
  void Sum(int64_t slice, int64_t begin, int64_t end, const Add& add, ChannelSums& first,
           ChannelSums& second) const {
    constexpr int64_t kTogether = 256;
    first = second = {};
    Lanes one{}, two{};
    int64_t added = 0;
    const auto fold = [&] {
      Fold(one, first);
      Fold(two, second);
      added = 0;
    };
    for (int64_t part = begin; part < end; ++part) {
      ForRows(slice, part, [&](int64_t at, Rows rows) {
        const int64_t count = rows.count;
        for (int64_t row = 0; row < count; row += kTogether) {
          rows.count = std::min(kTogether, count - row);
          add(at + row * rows.stride, rows, one, two);
          added += rows.count;
          if (added >= kTogether) fold();
        }
      });
    }
    fold();
  }

 private:
  int64_t channels_, slice_channels_, parts_, values_in_part_, slice_stride_, part_stride_;
};

bool HasView(const TensorDesc& tensor);

// The element at a place of a tensor; null where there is none.
inline const void* At(DataType type, const void* tensor, int64_t place) {
  if (tensor == nullptr) return nullptr;
  return static_cast<const char*>(tensor) + place * static_cast<int64_t>(SizeOf(type));
}
inline void* At(DataType type, void* tensor, int64_t place) {
  return const_cast<void*>(At(type, static_cast<const void*>(tensor), place));
}

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_CHANNEL_VIEW_H_
