// SPDX-License-Identifier: Apache-2.0
#include "kernels/codec/codec.h"

#include <cstring>
#include <limits>

#include "kernels/codec/block.h"

// As GG_VECTOR_CLONES, but with the callees, and with the AVX-512 instructions for bytes and words.
#if defined(__x86_64__) && __GNUC__ >= 12 && !defined(__SANITIZE_THREAD__) && \
    !defined(__SANITIZE_ADDRESS__)
#define GG_CODEC_CLONES [[gnu::flatten, gnu::target_clones("arch=x86-64-v4", "avx2", "default")]]
#else
#define GG_CODEC_CLONES
#endif

namespace gg::codec {
namespace {

constexpr uint32_t kExponentMask = 0x7f800000;
constexpr int32_t kScaleBias = 272;
constexpr float kMinUnit = 0x1p-64f;
constexpr float kMaxUnit = 0x1p120f;
constexpr float kMinDecoded = 0x1p-100f;  // No sum of larger values is subnormal.
constexpr float kNan = std::numeric_limits<float>::quiet_NaN();

// Where the fields of a coded tile begin, in bytes. The unit comes first.
struct Fields {
  explicit Fields(const Tile& tile)
      : blocks((tile.rows * tile.columns + kBlock - 1) / kBlock),
        row_scales(kBlockScales + 2 * blocks),
        column_scales(row_scales + tile.rows),
        codes((column_scales + tile.columns + 3) / 4 * 4) {}

  static constexpr int64_t kBlockScales = 4;
  const int64_t blocks;
  const int64_t row_scales;
  const int64_t column_scales;
  const int64_t codes;
};

template <typename T>
T Load(const uint8_t* bytes) {
  T value;
  std::memcpy(&value, bytes, sizeof(T));
  return value;
}

uint8_t ScaleCode(float squares, int64_t count) {
  const auto bits = std::bit_cast<int32_t>(std::sqrt(squares / static_cast<float>(count)));
  return static_cast<uint8_t>(std::min(std::max(((bits + (1 << 20)) >> 21) - kScaleBias, 0), 255));
}

float ScaleOf(uint8_t code) {
  return code == 0 ? 0 : std::bit_cast<float>((code + kScaleBias) << 21);
}

float InverseScaleOf(uint8_t code) {
  return code == 0 ? 0 : 1 / ScaleOf(code);
}

// Requests a later row. A tile's rows lie in different pages, where the CPU does not look ahead.
void PrefetchAfter(const Tile& tile, const float* values, int64_t row) {
  const float* line = values + std::min(row + 2, tile.rows - 1) * tile.stride;
  for (int64_t i = 0; i < tile.columns; i += 16) __builtin_prefetch(line + i);
}

// Returns the power of two that keeps the tile's squares in range, or NaN if a value is not finite.
float UnitOf(const float* values, int64_t count) {
  uint32_t exponent = 0;
  for (int64_t i = 0; i < count; ++i) {
    const uint32_t own = std::bit_cast<uint32_t>(values[i]) & kExponentMask;
    exponent = own > exponent ? own : exponent;
  }
  if (exponent == kExponentMask) return kNan;
  return std::clamp(std::bit_cast<float>(exponent), kMinUnit, kMaxUnit);
}

// Codes one finite tile, whose rows follow each other. All its arithmetic is in multiples of the tile's unit.
class TileEncoder {
 public:
  TileEncoder(const Tile& tile, int bits, const float* values, float unit, uint16_t* feedback,
              uint8_t* message)
      : tile_(tile),
        fields_(tile),
        bits_(bits),
        values_(values),
        unit_(unit),
        feedback_(feedback),
        message_(message) {}

  // Returns the norm of the error, if it `measures` or has feedback.
  float Run(int64_t seed, bool measures) {
    const bool reconstructs = measures || feedback_ != nullptr;
    ChooseGains();
    Balance();
    alignas(64) float signs[kBlock];
    DrawSigns(seed, tile_.offset, signs);
    for (int64_t block = 0; block < fields_.blocks; ++block) {
      uint8_t* codes = message_ + fields_.codes + block * kBlock * bits_ / 8;
      const uint16_t scale = EncodeBlock(bits_, work_ + block * kBlock, signs, codes);
      std::memcpy(message_ + Fields::kBlockScales + 2 * block, &scale, sizeof(scale));
      if (reconstructs) DecodeBlock(bits_, codes, scale, signs, work_ + block * kBlock);
    }
    return reconstructs ? KeepError() : 0;
  }

 private:
  void ReadValues(int64_t row, float* __restrict out) const {
    const float* line = values_ + row * tile_.columns;
    for (int64_t i = 0; i < tile_.columns; ++i) out[i] = line[i] * per_unit_;
  }

  void AddFeedback(int64_t row, float gain, float* __restrict out) const {
    if (gain == 0) return;
    const uint16_t* line = feedback_ + row * tile_.columns;
    for (int64_t i = 0; i < tile_.columns; ++i) out[i] += FromBfloat16(line[i]) * per_unit_ * gain;
  }

  // Decides how much of its feedback each row takes.
  void ChooseGains() {
    if (feedback_ == nullptr) return;
    float all_values = 0;
    float all_errors = 0;
    for (int64_t row = 0; row < tile_.rows; ++row) {
      alignas(64) float line[kMaxSide];
      ReadValues(row, line);
      const float values = Dot(line, line, tile_.columns);
      const uint16_t* kept = feedback_ + row * tile_.columns;
      for (int64_t i = 0; i < tile_.columns; ++i) line[i] = FromBfloat16(kept[i]) * per_unit_;
      const float errors = Dot(line, line, tile_.columns);
      gains_[row] = errors > 0 ? std::min(1.0f, 2 * std::sqrt(values / errors)) : 0;
      all_values += values;
      all_errors += errors;
    }
    // A larger error is the echo of a spike.
    const bool is_usual = all_errors <= all_values * 4 / static_cast<float>(bits_ * bits_);
    if (!is_usual) std::fill_n(gains_, kMaxSide, 0.0f);
  }

  // Fills work_ with the values and their feedback, divided by the scales of rows and columns.
  void Balance() {
    const int64_t columns = tile_.columns;
    alignas(64) float squares[kMaxSide] = {};
    alignas(64) float own_squares[kMaxSide] = {};
    for (int64_t row = 0; row < tile_.rows; ++row) {
      float* line = work_ + row * columns;
      ReadValues(row, line);
      for (int64_t i = 0; i < columns; ++i) own_squares[i] += line[i] * line[i];
      AddFeedback(row, gains_[row], line);
      const uint8_t code = ScaleCode(Dot(line, line, columns), columns);
      message_[fields_.row_scales + row] = code;
      const float inverse = InverseScaleOf(code);
      for (int64_t i = 0; i < columns; ++i) {
        line[i] *= inverse;
        squares[i] += line[i] * line[i];
      }
    }
    alignas(64) float inverses[kMaxSide];
    for (int64_t i = 0; i < columns; ++i) {
      // A column of zeros stays zero, whatever its feedback.
      const uint8_t code = own_squares[i] > 0 ? ScaleCode(squares[i], tile_.rows) : 0;
      message_[fields_.column_scales + i] = code;
      column_scales_[i] = ScaleOf(code);
      inverses[i] = InverseScaleOf(code);
    }
    for (int64_t row = 0; row < tile_.rows; ++row) {
      for (int64_t i = 0; i < columns; ++i) work_[row * columns + i] *= inverses[i];
    }
    std::fill(work_ + tile_.rows * columns, work_ + fields_.blocks * kBlock, 0.0f);
  }

  // Compares the decoded blocks in work_ with the values, and returns the norm of the difference.
  float KeepError() {
    const int64_t columns = tile_.columns;
    const float kept = (bits_ == 1 ? 0.6f : 0.9f) * unit_;
    float squares = 0;
    for (int64_t row = 0; row < tile_.rows; ++row) {
      alignas(64) float error[kMaxSide];
      ReadValues(row, error);
      const float row_scale = ScaleOf(message_[fields_.row_scales + row]);
      for (int64_t i = 0; i < columns; ++i)
        error[i] -= work_[row * columns + i] * column_scales_[i] * row_scale;
      squares += Dot(error, error, columns);
      if (feedback_ == nullptr) continue;
      AddFeedback(row, gains_[row], error);
      for (int64_t i = 0; i < columns; ++i)
        feedback_[row * columns + i] = ToBfloat16(error[i] * kept);
    }
    return std::sqrt(squares) * unit_;
  }

  const Tile tile_;
  const Fields fields_;
  const int bits_;
  const float* const values_;
  const float unit_;
  const float per_unit_ = 1 / unit_;
  uint16_t* const feedback_;
  uint8_t* const message_;
  float gains_[kMaxSide] = {};
  alignas(64) float column_scales_[kMaxSide];
  alignas(64) float work_[kMaxSide * kMaxSide];
};

// Returns the norm of the error. A tile that is not finite leaves its feedback as it is.
GG_CODEC_CLONES float EncodeTile(const Tile& tile, int bits, int64_t seed, const float* values,
                                 uint16_t* feedback, bool measures, uint8_t* message) {
  // Rows that are a power of two apart would evict each other from the cache in each later pass.
  alignas(64) float dense[kMaxSide * kMaxSide];
  for (int64_t row = 0; row < tile.rows; ++row) {
    PrefetchAfter(tile, values, row);
    std::copy_n(values + row * tile.stride, tile.columns, dense + row * tile.columns);
  }
  const float unit = UnitOf(dense, tile.rows * tile.columns);
  std::memcpy(message, &unit, sizeof(unit));
  if (std::isnan(unit)) return 0;
  TileEncoder encoder(tile, bits, dense, unit, feedback, message);
  return encoder.Run(seed, measures);
}

// Sets the values to `weight` times the decoded tile, to which it first `adds` them if asked.
GG_CODEC_CLONES void DecodeTile(const Tile& tile, int bits, int64_t seed, const uint8_t* message,
                                bool adds, float weight, float* values) {
  const Fields fields(tile);
  const int64_t columns = tile.columns;
  alignas(64) float signs[kBlock];
  DrawSigns(seed, tile.offset, signs);
  alignas(64) float work[kMaxSide * kMaxSide];
  for (int64_t block = 0; block < fields.blocks; ++block) {
    DecodeBlock(bits, message + fields.codes + block * kBlock * bits / 8,
                Load<uint16_t>(message + Fields::kBlockScales + 2 * block), signs,
                work + block * kBlock);
  }
  alignas(64) float column_scales[kMaxSide];
  for (int64_t i = 0; i < columns; ++i)
    column_scales[i] = ScaleOf(message[fields.column_scales + i]);
  for (int64_t row = 0; row < tile.rows; ++row) {
    const float row_scale = ScaleOf(message[fields.row_scales + row]) * Load<float>(message);
    float* line = values + row * tile.stride;
    PrefetchAfter(tile, values, row);
    if (!adds) std::fill_n(line, columns, 0.0f);
    for (int64_t i = 0; i < columns; ++i) {
      const float value = work[row * columns + i] * column_scales[i] * row_scale;
      line[i] = (line[i] + (std::abs(value) < kMinDecoded ? 0 : value)) * weight;
    }
  }
}

void DecodeExactTile(const Tile& tile, const uint8_t* message, bool adds, float weight,
                     float* values) {
  for (int64_t i = 0; i < tile.columns; ++i)
    values[i] = ((adds ? values[i] : 0) + Load<float>(message + 4 * i)) * weight;
}

}  // namespace

int64_t MessageBytes(const Tile& tile, int bits) {
  if (tile.is_exact != 0) return tile.columns * int64_t{sizeof(float)};
  const Fields fields(tile);
  return fields.codes + fields.blocks * kBlock * bits / 8;
}

void gg_encode_v1(const Batch* batch, const float* values, uint16_t* feedback, float* noise,
                  uint8_t* messages) {
  const auto bits = static_cast<int>(batch->bits);
  for (int64_t index = 0; index < batch->tile_count; ++index) {
    const Tile& tile = batch->tiles[index];
    uint8_t* message = messages + tile.part * batch->message_bytes + tile.message_offset;
    float error = 0;
    if (tile.is_exact != 0) {
      std::memcpy(message, values + tile.offset, static_cast<size_t>(tile.columns) * sizeof(float));
    } else {
      uint16_t* own = feedback == nullptr ? nullptr : feedback + tile.feedback_offset;
      error =
          EncodeTile(tile, bits, batch->seed, values + tile.offset, own, noise != nullptr, message);
    }
    if (noise != nullptr) noise[index] = error;
  }
}

void gg_decode_v1(const Batch* batch, const uint8_t* messages, int64_t senders, float weight,
                  float* values) {
  const auto bits = static_cast<int>(batch->bits);
  for (int64_t index = 0; index < batch->tile_count; ++index) {
    const Tile& tile = batch->tiles[index];
    for (int64_t sender = 0; sender < senders; ++sender) {
      const uint8_t* message =
          messages + (tile.part * senders + sender) * batch->message_bytes + tile.message_offset;
      const float factor = sender == senders - 1 ? weight : 1;
      if (tile.is_exact != 0) {
        DecodeExactTile(tile, message, sender > 0, factor, values + tile.offset);
      } else {
        DecodeTile(tile, bits, batch->seed + sender, message, sender > 0, factor,
                   values + tile.offset);
      }
    }
  }
}

}  // namespace gg::codec
