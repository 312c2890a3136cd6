// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/winograd.h"

#include <algorithm>
#include <functional>

namespace gg::onednn {
namespace {

constexpr int64_t kLineFloats = 16;  // of the cache
// Threads with images of their own never wait for each other, but each has a gradient of all transformed filters: up to so many floats together.
constexpr int64_t kMostOwnFloats = int64_t{2} << 20;
// A chunk has about as many tiles as there are channels, and so the size of the filters that are read for it; within these bounds.
constexpr int64_t kLeastChunk = 32, kMostChunk = 256;

int64_t Parts(int64_t n, int64_t unit) {
  return (n + unit - 1) / unit;
}

// An odd number of cache lines: what lies a power of two apart competes for the same few places there.
int64_t OddLines(int64_t floats) {
  return (Parts(floats, kLineFloats) | 1) * kLineFloats;
}

}  // namespace

const WinogradLoops* FindWinogradLoops(int64_t width, int64_t taps) {
#if defined(__x86_64__)
  if (taps != 3 && taps != 5) return nullptr;
  const int index = taps == 3 ? 0 : 1;
  if (width == 16 && __builtin_cpu_supports("avx512f")) return &kAvx512WinogradLoops[index];
  if (width == 8 && __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) {
    return &kAvx2WinogradLoops[index];
  }
#endif
  return nullptr;
}

// One for each point.
struct Winograd::Matrices {
  float* data;
  int64_t strips, strip;
  int64_t point = OddLines(strips * strip);

  Strips At(int64_t p) const { return {data + p * point, strip}; }
  PointVectors Strip(int64_t s) const { return {data + s * strip, point}; }
};

// Some images of the batch, and the memory in which they are worked on chunk by chunk.
struct Winograd::Share {
  float *filters, *channels;  // the second has a float for each of the output
  Matrices x, y;              // (tile, channel)
  int64_t begin, end, chunk;  // tiles
  int64_t first = begin, count = 0;

  bool NextChunk() {
    first += count;
    count = std::min(chunk, end - first);
    return count > 0;
  }
  TileRun Run(const Side& side) const {
    TileRun run = side.tiles;
    run.first = first;
    run.count = count;
    return run;
  }
};

Winograd::Winograd(const Context& context, const WinogradLoops& loops, const WinogradShape& shape)
    : context_(context),
      loops_(loops),
      batch_(shape.batch),
      points_((kTileSide + loops.taps - 1) * (kTileSide + loops.taps - 1)),
      x_(SideOf(shape.x, shape.y, shape.top, shape.left)),
      y_(SideOf(shape.y, shape.y, 0, 0)) {
  const bool own = batch_ >= context.threads && filter_floats() * context.threads <= kMostOwnFloats;
  shares_ = own ? context.threads : 1;
  const int64_t tiles = Parts(batch_, shares_) * y_.tiles.lines * y_.tiles.columns;
  const int64_t most = std::clamp(std::min(x_.channels, y_.channels), kLeastChunk, kMostChunk);
  chunk_ = Parts(Parts(tiles, Parts(tiles, most)), loops.width / 2) * (loops.width / 2);
}

Winograd::Side Winograd::SideOf(const WinogradShape::Images& images, const WinogradShape::Images& y,
                                int64_t top, int64_t left) const {
  const int64_t vectors = Parts(images.channels, loops_.width);
  const int64_t plane = images.height * images.width * loops_.width;
  return {.channels = images.channels,
          .vectors = vectors,
          .vector = images.channels_last ? loops_.width : plane,
          .tiles = {.image = vectors * plane,
                    .pixel = images.channels_last ? images.channels : loops_.width,
                    .height = images.height,
                    .width = images.width,
                    .top = top,
                    .left = left,
                    .lines = Parts(y.height, kTileSide),
                    .columns = Parts(y.width, kTileSide),
                    .first = 0,
                    .count = 0}};
}

Winograd::Matrices Winograd::Tiles(const Side& side, float* data) const {
  return {data, side.vectors, OddLines(chunk_ * loops_.width)};
}

Winograd::Matrices Winograd::Filters(const Side& rows, const Side& columns, float* data) const {
  return {data, columns.vectors, OddLines(rows.vectors * loops_.width * loops_.width)};
}

FilterRun Winograd::FiltersOf(const Side& columns, int64_t vector) const {
  const int64_t lanes = std::min(loops_.width, columns.channels - vector * loops_.width);
  const int64_t input = loops_.taps * loops_.taps, output = x_.channels * input;
  return &columns == &y_ ? FilterRun{x_.channels, lanes, input, output}
                         : FilterRun{y_.channels, lanes, output, input};
}

int64_t Winograd::filter_floats() const {
  return points_ * std::max(Filters(x_, y_, nullptr).point, Filters(y_, x_, nullptr).point);
}

int64_t Winograd::share_floats() const {
  return filter_floats() + OddLines(y_.vectors * loops_.width) +
         points_ * (Tiles(x_, nullptr).point + Tiles(y_, nullptr).point);
}

size_t Winograd::scratch_bytes() const {
  return static_cast<size_t>(shares_ * share_floats()) * sizeof(float);
}

Winograd::Share Winograd::ShareOf(int64_t index, float* scratch) const {
  float* const filters = scratch + index * share_floats();
  float* const channels = filters + filter_floats();
  const Matrices x = Tiles(x_, channels + OddLines(y_.vectors * loops_.width));
  const int64_t tiles = y_.tiles.lines * y_.tiles.columns;
  return {.filters = filters,
          .channels = channels,
          .x = x,
          .y = Tiles(y_, x.data + points_ * x.point),
          .begin = batch_ * index / shares_ * tiles,
          .end = batch_ * (index + 1) / shares_ * tiles,
          .chunk = chunk_};
}

void Winograd::ForShares(float* scratch, absl::FunctionRef<void(Share&)> fn) const {
  const auto one = [&](int64_t index) {
    Share share = ShareOf(index, scratch);
    std::fill_n(share.channels, y_.vectors * loops_.width, 0.0f);
    fn(share);
  };
  if (shares_ == 1) return one(0);
  context_.ForEach(shares_, one);
}

void Winograd::WithinShare(int64_t n, absl::FunctionRef<void(int64_t)> fn) const {
  if (shares_ == 1) return context_.ForEach(n, fn);
  for (int64_t i = 0; i < n; ++i) fn(i);
}

Winograd::Matrices Winograd::TransformFilters(const Side& rows, const Side& columns, const float* w,
                                              float* to) const {
  const Matrices filters = Filters(rows, columns, to);
  context_.ForEach(columns.vectors, [&](int64_t v) {
    const FilterRun run = FiltersOf(columns, v);
    loops_.from_filters(run, w + v * loops_.width * run.lane, filters.Strip(v));
  });
  return filters;
}

void Winograd::TransformInput(const Share& share, const float* x) const {
  WithinShare(x_.vectors, [&](int64_t v) {
    loops_.from_input(share.Run(x_), x + v * x_.vector, share.x.Strip(v));
  });
}

void Winograd::TransformGradient(const Share& share, const float* dy, bool sum) const {
  WithinShare(y_.vectors, [&](int64_t v) {
    loops_.from_output(share.Run(y_), dy + v * y_.vector,
                       sum ? share.channels + v * loops_.width : nullptr, share.y.Strip(v));
  });
}

void Winograd::Multiply(int64_t tiles, const Matrices& a, const Matrices& b,
                        const Matrices& c) const {
  const int64_t width = loops_.width, rows = Parts(tiles, width / 2) * (width / 2);
  WithinShare(points_, [&](int64_t p) {
    // Nobody reads what comes of the rows that fill up, but subnormal numbers in them would be slow.
    for (int64_t s = 0; rows > tiles && s < a.strips; ++s) {
      std::fill_n(a.At(p).data + s * a.strip + tiles * width, (rows - tiles) * width, 0.0f);
    }
    loops_.multiply(rows, c.strips, a.strips * width, a.At(p), b.At(p), c.At(p));
  });
}

void Winograd::Forward(const float* x, const float* w, const float* bias, bool relu, float* scratch,
                       float* y) const {
  const Matrices filters = TransformFilters(x_, y_, w, ShareOf(0, scratch).filters);
  ForShares(scratch, [&](Share& share) {
    if (bias != nullptr) std::copy_n(bias, y_.channels, share.channels);
    while (share.NextChunk()) {
      TransformInput(share, x);
      Multiply(share.count, share.x, filters, share.y);
      WithinShare(y_.vectors, [&](int64_t v) {
        loops_.to_output(share.Run(y_), share.y.Strip(v), share.channels + v * loops_.width, relu,
                         y + v * y_.vector);
      });
    }
  });
}

void Winograd::BackwardData(const float* dy, const float* w, float* scratch, float* dx) const {
  const Matrices filters = TransformFilters(y_, x_, w, ShareOf(0, scratch).filters);
  const int64_t tiles = y_.tiles.lines * y_.tiles.columns, plane = x_.tiles.image / x_.vectors;
  ForShares(scratch, [&](Share& share) {
    while (share.NextChunk()) {
      TransformGradient(share, dy, /*sum=*/false);
      Multiply(share.count, share.y, filters, share.x);
      // Tiles of the input overlap and are added up: the images that begin in this chunk start from zero.
      const int64_t first = Parts(share.first, tiles),
                    end = Parts(share.first + share.count, tiles);
      WithinShare((end - first) * x_.vectors, [&](int64_t i) {
        std::fill_n(dx + first * x_.tiles.image + i * plane, plane, 0.0f);
      });
      WithinShare(x_.vectors, [&](int64_t v) {
        loops_.to_input(share.Run(x_), share.x.Strip(v), dx + v * x_.vector);
      });
    }
  });
}

void Winograd::BackwardParameters(const float* x, const float* dy, float* scratch, float* dw,
                                  float* db) const {
  const int64_t rows = Parts(x_.channels, loops_.width / 2) * (loops_.width / 2);
  ForShares(scratch, [&](Share& share) {
    const Matrices sums = Filters(x_, y_, share.filters);
    while (share.NextChunk()) {
      TransformInput(share, x);
      TransformGradient(share, dy, /*sum=*/db != nullptr);
      WithinShare(points_, [&](int64_t p) {
        loops_.multiply_transposed(rows, y_.vectors, share.count, share.x.At(p), share.y.At(p),
                                   sums.At(p), /*add=*/share.first > share.begin);
      });
    }
  });
  const Share all = ShareOf(0, scratch);
  const auto add_other_shares = [&, apart = share_floats()](float* to, int64_t n) {
    for (int64_t s = 1; s < shares_; ++s)
      std::transform(to, to + n, to + s * apart, to, std::plus<>());
  };
  context_.ForEach(y_.vectors, [&](int64_t v) {
    const PointVectors sums = Filters(x_, y_, all.filters).Strip(v);
    for (int64_t p = 0; p < points_; ++p)
      add_other_shares(sums.data + p * sums.point, rows * loops_.width);
    const FilterRun run = FiltersOf(y_, v);
    loops_.to_filters(run, sums, dw + v * loops_.width * run.lane);
  });
  if (db == nullptr) return;
  add_other_shares(all.channels, y_.channels);
  std::copy_n(all.channels, y_.channels, db);
}

}  // namespace gg::onednn
