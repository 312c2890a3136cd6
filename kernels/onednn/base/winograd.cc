// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/winograd.h"

#include <algorithm>
#include <functional>

namespace gg::onednn {
namespace {

constexpr int64_t kLineFloats = 16;  // of the cache
// Threads with images of their own never wait for each other, but they read all transformed filters for each chunk: up to so many.
constexpr int64_t kMostFilterFloats = int64_t{3} << 19;
// Tiles of a chunk, at most. The first stay near the core; the second pay for transforming all filters once more.
constexpr int64_t kChunkOfImages = 48, kChunkOfChannels = 256;

int64_t Parts(int64_t n, int64_t unit) {
  return (n + unit - 1) / unit;
}
int64_t RoundUp(int64_t n, int64_t unit) {
  return Parts(n, unit) * unit;
}

// An odd number of cache lines: what lies a power of two apart competes for the same few places there.
int64_t OddLines(int64_t floats) {
  return (Parts(floats, kLineFloats) | 1) * kLineFloats;
}

// Whether the tiles reach all of an input's lines or columns, so that they write all of its gradient.
bool Reaches(const WinogradShape& shape, int64_t in, int64_t out, int64_t before) {
  return (RoundUp(out, kTileSide) - 1) * shape.stride + shape.taps - before >= in;
}

bool Fits(const WinogradLoops& loops, const WinogradShape& shape) {
  const auto &x = shape.x, &y = shape.y;
  const auto whole_vectors = [&](const WinogradShape::Images& images) {
    return !images.channels_last || images.channels % loops.width == 0;
  };
  return loops.taps == shape.taps && loops.stride == shape.stride && whole_vectors(x) &&
         whole_vectors(y) && Reaches(shape, x.height, y.height, shape.top) &&
         Reaches(shape, x.width, y.width, shape.left);
}

}  // namespace

const WinogradTable* WinogradTableOf(int64_t width) {
#if defined(__x86_64__)
  if (width == 16 && __builtin_cpu_supports("avx512f")) return &kAvx512WinogradLoops;
  if (width == 8 && __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) {
    return &kAvx2WinogradLoops;
  }
#endif
  return nullptr;
}

const WinogradLoops* FindWinogradLoops(const WinogradTable& table, const WinogradShape& shape) {
  const auto found = std::find_if(table.begin(), table.end(),
                                  [&](const WinogradLoops& loops) { return Fits(loops, shape); });
  return found == table.end() ? nullptr : &*found;
}

// One for each point.
struct Winograd::Matrices {
  float* data;
  int64_t point, strip, row;
  int64_t floats;

  Strips At(int64_t p, int64_t s = 0) const { return {data + p * point + s * strip, strip, row}; }
  PointVectors Strip(int64_t s) const { return {data + s * strip, point, row}; }
};

// The memory that a thread works in.
struct Winograd::Share {
  float* tiles;     // of what is read, all strips; of all threads where they divide channels
  float* filters;   // all, or those of a panel where threads divide channels
  float* panel;     // tiles of the other side, kPanelStrips strips
  float* channels;  // a float for each of the output
};

Winograd::Division Winograd::DivisionFor(const WinogradLoops& loops, const WinogradShape& shape,
                                         int threads) {
  const int64_t floats = loops.points * shape.x.channels * shape.y.channels;
  return shape.batch >= threads && floats <= kMostFilterFloats ? Division::kImages
                                                               : Division::kChannels;
}

Winograd::Winograd(const Context& context, const WinogradLoops& loops, const WinogradShape& shape,
                   Division division)
    : context_(context),
      loops_(loops),
      batch_(shape.batch),
      by_images_(division == Division::kImages),
      x_(SideOf(shape, /*input=*/true)),
      y_(SideOf(shape, /*input=*/false)) {
  const int64_t images = by_images_ ? Parts(batch_, context.threads) : batch_;
  const int64_t tiles = images * y_.tiles.lines * y_.tiles.columns;
  const int64_t most = by_images_ ? kChunkOfImages : kChunkOfChannels;
  chunk_ = RoundUp(Parts(tiles, Parts(tiles, most)), loops.width / 2);
  const auto filters = [&](const Side& rows, const Side& columns) {
    return Filters(rows, by_images_ ? columns.strips : kPanelStrips, nullptr).floats;
  };
  tiles_floats_ = Tiles(std::max(x_.strips, y_.strips), nullptr).floats;
  filters_floats_ = std::max(filters(x_, y_), filters(y_, x_));
  panel_floats_ = Tiles(kPanelStrips, nullptr).floats;
  channels_floats_ = OddLines(y_.strips * loops.width);
}

Winograd::Side Winograd::SideOf(const WinogradShape& shape, bool input) const {
  const WinogradShape::Images& images = input ? shape.x : shape.y;
  const int64_t strips = Parts(images.channels, loops_.width);
  const int64_t plane = images.height * images.width * loops_.width;
  const int64_t element = shape.bfloat16 ? sizeof(uint16_t) : sizeof(float);
  return {.channels = images.channels,
          .strips = strips,
          .strip_bytes = (images.channels_last ? loops_.width : plane) * element,
          .tiles = {.bfloat16 = shape.bfloat16,
                    .image = strips * plane,
                    .pixel = images.channels_last ? images.channels : loops_.width,
                    .height = images.height,
                    .width = images.width,
                    .top = input ? shape.top : 0,
                    .left = input ? shape.left : 0,
                    .lines = Parts(shape.y.height, kTileSide),
                    .columns = Parts(shape.y.width, kTileSide)}};
}

// (tile, channel). In a small chunk the points of a tile lie side by side: a transform waits for memory, a product has the time to ask
// for it early. In a large one a product's rows would be too far apart.
Winograd::Matrices Winograd::Tiles(int64_t strips, float* data) const {
  if (!by_images_) {
    const int64_t strip = OddLines(chunk_ * loops_.width), point = OddLines(strips * strip);
    return {data, point, strip, loops_.width, loops_.points * point};
  }
  const int64_t row = OddLines(loops_.points * loops_.width), strip = OddLines(chunk_ * row);
  return {data, loops_.width, strip, row, strips * strip};
}

// (channel of `rows`, channel)
Winograd::Matrices Winograd::Filters(const Side& rows, int64_t strips, float* data) const {
  const int64_t strip = OddLines(rows.strips * loops_.width * loops_.width);
  const int64_t point = OddLines(strips * strip);
  return {data, point, strip, loops_.width, loops_.points * point};
}

FilterStrip Winograd::StripOf(const Side& columns, int64_t strip) const {
  return {y_.channels, x_.channels, &columns == &y_, strip * loops_.width};
}

size_t Winograd::scratch_bytes() const {
  const int64_t own = filters_floats_ + panel_floats_ + channels_floats_;
  const int64_t floats =
      (by_images_ ? context_.threads : 1) * tiles_floats_ + context_.threads * own;
  return static_cast<size_t>(floats) * sizeof(float);
}

Winograd::Share Winograd::ShareOf(int64_t thread, float* scratch) const {
  const int64_t own = filters_floats_ + panel_floats_ + channels_floats_;
  float* const filters = scratch + thread * own;
  return {.tiles = scratch + context_.threads * own + (by_images_ ? thread * tiles_floats_ : 0),
          .filters = filters,
          .panel = filters + filters_floats_,
          .channels = filters + filters_floats_ + panel_floats_};
}

void Winograd::Call(Transform transform, const Share& share, const Side& side, Range tiles,
                    int64_t strip, PointVectors points) const {
  TileRun run = side.tiles;
  run.first = tiles.begin;
  run.count = tiles.size();
  transform(share, run, strip * side.strip_bytes, strip * loops_.width, points);
}

// Chunk by chunk: transforms `from` into the share's tiles, and calls fn for each few strips of `to`.
void Winograd::ForPanels(const Side& from, const Side& to, float* scratch, Transform read,
                         Panel fn) const {
  const auto transform = [&](const Share& share, Range tiles, int64_t strip) {
    const PointVectors points = Tiles(from.strips, share.tiles).Strip(strip);
    Call(read, share, from, tiles, strip, points);
    // Nobody reads what comes of the rows that fill up, but subnormal numbers in them would be slow.
    for (int64_t row = tiles.size(); row % (loops_.width / 2) != 0; ++row) {
      for (int64_t p = 0; p < loops_.points; ++p) {
        std::fill_n(points.data + p * points.point + row * points.row, loops_.width, 0.0f);
      }
    }
  };
  const auto panels = [&](const Share& share, Range tiles, Range strips) {
    // Of equal size: one strip alone has too few sums in flight.
    const int64_t count = Parts(strips.size(), kPanelStrips);
    const auto begin = [&](int64_t i) { return strips.begin + strips.size() * i / count; };
    for (int64_t i = 0; i < count; ++i) fn(share, tiles, {begin(i), begin(i + 1)});
  };
  const int64_t threads = context_.threads, of_image = y_.tiles.lines * y_.tiles.columns;
  if (by_images_) {
    return context_.ForEach(threads, [&](int64_t t) {
      const Share share = ShareOf(t, scratch);
      const int64_t end = batch_ * (t + 1) / threads * of_image;
      for (int64_t first = batch_ * t / threads * of_image; first < end; first += chunk_) {
        const Range tiles = {first, std::min(first + chunk_, end)};
        for (int64_t s = 0; s < from.strips; ++s) transform(share, tiles, s);
        panels(share, tiles, {0, to.strips});
      }
    });
  }
  for (int64_t first = 0, end = batch_ * of_image; first < end; first += chunk_) {
    const Range tiles = {first, std::min(first + chunk_, end)};
    context_.ForEach(threads, [&](int64_t t) {
      for (int64_t s = from.strips * t / threads; s < from.strips * (t + 1) / threads; ++s) {
        transform(ShareOf(t, scratch), tiles, s);
      }
    });
    context_.ForEach(threads, [&](int64_t t) {
      panels(ShareOf(t, scratch), tiles, {to.strips * t / threads, to.strips * (t + 1) / threads});
    });
  }
}

// Images of one side times the filters are those of the other.
void Winograd::Map(const Side& from, const Side& to, const float* w, float* scratch, Transform read,
                   Transform write) const {
  const Matrices all = Filters(from, to.strips, ShareOf(0, scratch).filters);
  if (by_images_) {
    context_.ForEach(to.strips,
                     [&](int64_t s) { loops_.from_filters(StripOf(to, s), w, all.Strip(s)); });
  }
  ForPanels(from, to, scratch, read, [&](const Share& share, Range tiles, Range strips) {
    const Matrices a = Tiles(from.strips, share.tiles), c = Tiles(kPanelStrips, share.panel);
    const Matrices b = by_images_ ? all : Filters(from, kPanelStrips, share.filters);
    for (int64_t s = 0; !by_images_ && s < strips.size(); ++s) {
      loops_.from_filters(StripOf(to, strips.begin + s), w, b.Strip(s));
    }
    for (int64_t p = 0; p < loops_.points; ++p) {
      loops_.multiply(RoundUp(tiles.size(), loops_.width / 2), strips.size(), from.channels,
                      a.At(p), b.At(p, by_images_ ? strips.begin : 0), c.At(p));
    }
    for (int64_t s = 0; s < strips.size(); ++s) {
      Call(write, share, to, tiles, strips.begin + s, c.Strip(s));
    }
  });
}

void Winograd::Forward(const void* x, const float* w, const float* bias, bool relu, float* scratch,
                       void* y) const {
  float* const shift = ShareOf(0, scratch).channels;
  std::fill_n(shift, channels_floats_, 0.0f);
  if (bias != nullptr) std::copy_n(bias, y_.channels, shift);
  Map(
      x_, y_, w, scratch,
      [&](const Share&, const TileRun& run, int64_t byte, int64_t, PointVectors to) {
        loops_.from_input(run, static_cast<const char*>(x) + byte, to);
      },
      [&](const Share&, const TileRun& run, int64_t byte, int64_t channel, PointVectors from) {
        loops_.to_output(run, from, shift + channel, relu, static_cast<char*>(y) + byte);
      });
}

void Winograd::BackwardData(const void* dy, const float* w, float* scratch, void* dx) const {
  Map(
      y_, x_, w, scratch,
      [&](const Share&, const TileRun& run, int64_t byte, int64_t, PointVectors to) {
        loops_.from_output(run, static_cast<const char*>(dy) + byte, /*sum=*/nullptr, to);
      },
      [&](const Share&, const TileRun& run, int64_t byte, int64_t, PointVectors from) {
        loops_.to_input(run, from, static_cast<char*>(dx) + byte);
      });
}

void Winograd::BackwardParameters(const void* x, const void* dy, float* scratch, float* dw,
                                  float* db) const {
  const int64_t threads = context_.threads;
  context_.ForEach(threads, [&](int64_t t) {
    const Share share = ShareOf(t, scratch);
    std::fill_n(share.channels, channels_floats_, 0.0f);
    if (by_images_) std::fill_n(share.filters, filters_floats_, 0.0f);
  });
  const auto read_x = [&](const Share&, const TileRun& run, int64_t byte, int64_t,
                          PointVectors to) {
    loops_.from_input(run, static_cast<const char*>(x) + byte, to);
  };
  const auto read_dy = [&](const Share& share, const TileRun& run, int64_t byte, int64_t channel,
                           PointVectors to) {
    loops_.from_output(run, static_cast<const char*>(dy) + byte, share.channels + channel, to);
  };
  const int64_t rows = RoundUp(x_.channels, loops_.width / 2);
  ForPanels(x_, y_, scratch, read_x, [&](const Share& share, Range tiles, Range strips) {
    const Matrices a = Tiles(x_.strips, share.tiles), b = Tiles(kPanelStrips, share.panel);
    const Matrices c = Filters(x_, by_images_ ? y_.strips : kPanelStrips, share.filters);
    for (int64_t s = 0; s < strips.size(); ++s) {
      Call(read_dy, share, y_, tiles, strips.begin + s, b.Strip(s));
    }
    for (int64_t p = 0; p < loops_.points; ++p) {
      loops_.multiply_transposed(rows, strips.size(), tiles.size(), a.At(p), b.At(p),
                                 c.At(p, by_images_ ? strips.begin : 0), /*add=*/by_images_);
    }
    for (int64_t s = 0; !by_images_ && s < strips.size(); ++s) {
      loops_.to_filters(StripOf(y_, strips.begin + s), c.Strip(s), /*add=*/tiles.begin > 0, dw);
    }
  });
  const Share all = ShareOf(0, scratch);
  const auto add_other_shares = [&](float* to, int64_t n) {
    for (int64_t t = 1; t < threads; ++t) {
      std::transform(to, to + n, to + (ShareOf(t, scratch).filters - all.filters), to,
                     std::plus<>());
    }
  };
  if (by_images_) {
    context_.ForEach(y_.strips, [&](int64_t s) {
      const PointVectors sums = Filters(x_, y_.strips, all.filters).Strip(s);
      for (int64_t p = 0; p < loops_.points; ++p) {
        add_other_shares(sums.data + p * sums.point, rows * loops_.width);
      }
      loops_.to_filters(StripOf(y_, s), sums, /*add=*/false, dw);
    });
  }
  if (db == nullptr) return;
  add_other_shares(all.channels, y_.channels);
  std::copy_n(all.channels, y_.channels, db);
}

}  // namespace gg::onednn
