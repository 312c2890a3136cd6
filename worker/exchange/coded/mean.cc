// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/coded/mean.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <cstring>
#include <numeric>
#include <utility>

#include "platform/affinity.h"
#include "platform/parallel.h"

namespace gg {
namespace {

constexpr size_t kCodedValuesPerThread = 1 << 19;
constexpr size_t kMaxCodingThreads = 8;

float NoiseIn(ConstBytes message, const CodedTile& tile) {
  float noise;
  std::memcpy(&noise, message.data() + tile.noise_offset, sizeof(noise));
  return noise;
}

// The products are exact and the order is fixed, so every CPU gives the same bits.
double SquaresOfTile(const codec::Tile& tile, const float* values) {
  std::array<double, codec::kMaxSide> sums = {};
  for (int64_t row = 0; row < tile.rows; ++row) {
    for (int64_t first = 0; first < tile.columns; first += codec::kMaxSide) {
      const float* line = values + tile.offset + row * tile.stride + first;
      const int64_t count = std::min<int64_t>(codec::kMaxSide, tile.columns - first);
      for (int64_t i = 0; i < count; ++i) sums[i] += double{line[i]} * line[i];
    }
  }
  return std::accumulate(sums.begin(), sums.end(), 0.0);
}

}  // namespace

CodedMean::CodedMean(CodedChunk chunk, int bits, Rank rank, int size, Flat values)
    : chunk_(std::move(chunk)),
      bits_(bits),
      rank_(rank),
      size_(size),
      values_(values),
      states_(chunk_.tiles.size()),
      received_(chunk_.message_bytes[own_part_] * size) {
  for (const size_t bytes : chunk_.message_bytes) sent_.emplace_back(bytes);
  if (has_second_hop()) answers_ = sent_;
}

Bytes CodedMean::message_from(Rank sender) {
  const size_t bytes = chunk_.message_bytes[own_part_];
  return absl::MakeSpan(received_).subspan(sender * bytes, bytes);
}

void CodedMean::ForEachTile(absl::FunctionRef<void(const CodedTile&, TileState&)> work) {
  size_t threads = std::min(kMaxCodingThreads, (chunk_.end - chunk_.begin) / kCodedValuesPerThread);
  if (threads > 1) threads = std::min<size_t>(threads, UsableCpus());
  std::atomic<size_t> next = 0;
  RunOnThreads(std::max<size_t>(threads, 1), [&](size_t /*thread*/) {
    for (size_t i = next++; i < states_.size(); i = next++) work(chunk_.tiles[i], states_[i]);
  });
}

// The owners count as one more sender after the workers.
codec::Batch CodedMean::BatchOf(const CodedTile& tile, int sender) const {
  return {.tiles = &tile.place,
          .tile_count = 1,
          .bits = bits_,
          .seed = int64_t{serial_} * (size_ + 1) + sender,
          .message_bytes = static_cast<int64_t>(chunk_.message_bytes[tile.owner])};
}

void CodedMean::EncodeTile(const CodedTile& tile, int sender, float earlier_noise,
                           std::vector<uint16_t>& feedback, Bytes message) {
  if (tile.place.is_exact == 0)
    feedback.resize(static_cast<size_t>(tile.place.rows * tile.place.columns));
  const codec::Batch batch = BatchOf(tile, sender);
  float noise = 0;
  codec::gg_encode_v1(&batch, values_.data(), feedback.data(), &noise, message.data());
  noise = std::hypot(noise, earlier_noise);
  std::memcpy(message.data() + tile.noise_offset, &noise, sizeof(noise));
}

void CodedMean::Encode(uint32_t serial, float weight) {
  serial_ = serial;
  if (weight != 1) {
    for (size_t i = chunk_.begin; i < chunk_.end; ++i) values_[i] *= weight;
  }
  ForEachTile([this](const CodedTile& tile, TileState& state) {
    EncodeTile(tile, rank_, 0, state.feedback, message_to(tile.owner));
  });
  std::ranges::copy(message_to(rank_), message_from(rank_).begin());
}

void CodedMean::Average() {
  ForEachTile([this](const CodedTile& tile, TileState& state) {
    if (tile.owner != own_part_) return;
    const codec::Batch batch = BatchOf(tile, 0);
    codec::gg_decode_v1(&batch, received_.data(), size_, 1 / static_cast<float>(size_),
                        values_.data());
    double squares = 0;
    for (Rank sender = 0; sender < size_; ++sender) {
      const double noise = NoiseIn(message_from(sender), tile);
      squares += noise * noise;
    }
    state.noise = static_cast<float>(std::sqrt(squares) / size_);
    if (has_second_hop())
      EncodeTile(tile, size_, state.noise, state.answer_feedback, answer_of(rank_));
  });
}

void CodedMean::Decode() {
  ForEachTile([this](const CodedTile& tile, TileState& state) {
    if (has_second_hop()) {
      const codec::Batch batch = BatchOf(tile, size_);
      codec::gg_decode_v1(&batch, answer_of(tile.owner).data(), 1, 1, values_.data());
      state.noise = NoiseIn(answer_of(tile.owner), tile);
    }
    state.squares = SquaresOfTile(tile.place, values_.data());
  });
}

void CodedMean::AddSquares(std::vector<CodedSquares>& by_tensor) const {
  for (size_t i = 0; i < states_.size(); ++i) {
    if (chunk_.tiles[i].tensor < 0) continue;
    CodedSquares& sum = by_tensor[chunk_.tiles[i].tensor];
    sum.mean += states_[i].squares;
    sum.noise += double{states_[i].noise} * states_[i].noise;
  }
}

}  // namespace gg
