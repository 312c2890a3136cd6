// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/coded/layout.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace gg {
namespace {

class CodedCutter {
 public:
  CodedCutter(int64_t floats, int bits, int owners)
      : tile_values_(std::max(floats / (kTilesPerOwner * owners), kMinTileValues)),
        chunk_values_(std::clamp(floats / kWantedChunks, kMaxTileValues, kMaxChunkValues)),
        owned_bytes_(static_cast<size_t>(owners)),
        layout_{.bits = bits} {}

  void AddTensor(const TensorInfo& tensor, bool is_exact) {
    const auto count = static_cast<int64_t>(tensor.count);
    const auto outermost =
        std::ranges::find_if(tensor.shape, [](int64_t size) { return size > 1; });
    const int64_t rows = outermost == tensor.shape.end() ? 1 : *outermost;
    AddExact(static_cast<int64_t>(tensor.offset), -1);
    if (is_exact || rows == count || count < kMinCodedValues) {
      AddExact(next_ + count, layout_.tensors);
    } else {
      AddMatrix(rows, count / rows, layout_.tensors);
    }
    ++layout_.tensors;
  }

  CodedLayout Finish(int64_t floats) {
    AddExact(floats, -1);
    return std::move(layout_);
  }

 private:
  static constexpr int64_t kSide = codec::kMaxSide;
  static constexpr int64_t kMaxTileValues = kSide * kSide;
  static constexpr int64_t kMinTileValues = 32 * kSide;  // Each tile repeats the columns' scales.
  static constexpr int64_t kMinCodedValues = 1024;
  static constexpr int64_t kTilesPerOwner = 4;  // So many give the owners about equal loads.
  static constexpr int64_t kWantedChunks = 16;  // The backward pass cannot hide the last one.
  static constexpr int64_t kMaxChunkValues = 1 << 22;

  void AddExact(int64_t end, int tensor) {
    while (next_ < end) {
      const int64_t count =
          std::min({end - next_, tile_values_ * layout_.bits / 32, kMaxTileValues});
      const int64_t offset = Reserve(count);
      AddTile({offset, 0, 1, count, /*is_exact=*/1, 0, 0, 0}, tensor);
    }
  }

  void AddMatrix(int64_t rows, int64_t columns, int tensor) {
    const int64_t band = std::min(kSide, tile_values_ / std::min(columns, kSide));
    for (int64_t row = 0; row < rows; row += band) {
      const int64_t height = std::min(band, rows - row);
      const int64_t offset = Reserve(height * columns);
      for (int64_t column = 0; column < columns; column += kSide) {
        const int64_t width = std::min(kSide, columns - column);
        AddTile({offset + column, columns, height, width, /*is_exact=*/0, 0, 0, 0}, tensor);
      }
    }
  }

  // Makes the last chunk cover the next `count` floats, and returns their offset.
  int64_t Reserve(int64_t count) {
    std::vector<CodedChunk>& chunks = layout_.chunks;
    if (chunks.empty() || next_ - static_cast<int64_t>(chunks.back().begin) >= chunk_values_) {
      chunks.push_back({.begin = static_cast<size_t>(next_)});
      chunks.back().message_bytes.resize(owned_bytes_.size());
    }
    chunks.back().end = static_cast<size_t>(next_ + count);
    return std::exchange(next_, next_ + count);
  }

  void AddTile(codec::Tile place, int tensor) {
    const auto owner =
        static_cast<int>(std::ranges::min_element(owned_bytes_) - owned_bytes_.begin());
    const auto bytes = static_cast<size_t>(codec::MessageBytes(place, layout_.bits));
    CodedChunk& chunk = layout_.chunks.back();
    place.message_offset = static_cast<int64_t>(chunk.message_bytes[owner]);
    chunk.tiles.push_back({place, owner, tensor, chunk.message_bytes[owner] + bytes});
    chunk.message_bytes[owner] += bytes + sizeof(float);
    owned_bytes_[owner] += bytes;
  }

  const int64_t tile_values_;
  const int64_t chunk_values_;
  std::vector<size_t> owned_bytes_;
  CodedLayout layout_;
  int64_t next_ = 0;  // The first float without a tile.
};

}  // namespace

CodedLayout LayOutCoded(const ParamArena& arena, int64_t floats, int bits, int owners,
                        const std::set<int>& exact) {
  CodedCutter cutter(floats, bits, owners);
  int index = 0;
  for (BlockIndex block = 0; block < arena.block_count(); ++block) {
    for (const TensorInfo& tensor : arena.block(block).tensors)
      cutter.AddTensor(tensor, exact.contains(index++));
  }
  return cutter.Finish(floats);
}

}  // namespace gg
