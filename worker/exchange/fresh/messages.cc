// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/fresh/messages.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>

#include "kernels/clones.h"
#include "worker/exchange/fresh/blocks.h"
#include "worker/exchange/messaging/fragment_codec.h"

namespace gg::fresh {
namespace {

constexpr float kUpdatesInStep = 8;  // Two neighbouring codes may be so many typical updates apart.
constexpr float kFirstUpdate = 1e-5F;  // stands for the typical one until that is measured

// Where a block lies.
struct Place {
  size_t piece = 0;
  size_t block = 0;   // in the bucket
  size_t offset = 0;  // floats from the start of the bucket
  size_t count = 0;   // up to kBlock
};

// Walks through the blocks of a bucket: for (Walk at(layout); at.Next();).
class Walk : public Place {
 public:
  explicit Walk(const Layout& layout) : pieces_(layout.pieces) {}

  GG_BLOCK_INLINE bool Next() {
    block += count > 0 ? 1 : 0;
    offset += count;
    if (offset == end_) {
      if (next_piece_ == pieces_.size()) return false;
      piece = next_piece_++;
      offset = pieces_[piece].offset;
      end_ = offset + pieces_[piece].count;
    }
    count = std::min(kBlock, end_ - offset);
    return true;
  }

 private:
  const absl::Span<const Piece> pieces_;
  size_t next_piece_ = 0;
  size_t end_ = 0;  // of the present piece
};

// The index in the bucket of the value that stands for its block. It moves through the columns.
size_t SampleOf(const Layout& layout, const Place& at) {
  const size_t column = (at.block - layout.pieces[at.piece].first_block) % kBlock;
  return at.offset + std::min(column, at.count - 1);
}

GG_BLOCK_INLINE void Load(ConstFlat vector, const Place& at, Block& values) {
  if (at.count == kBlock) {
    std::memcpy(values.data(), vector.data() + at.offset, sizeof(Block));
    return;
  }
  values.fill(0);
  std::copy_n(vector.data() + at.offset, at.count, values.data());
}

GG_BLOCK_INLINE void Store(const Block& values, const Place& at, Flat vector) {
  if (at.count == kBlock) {
    std::memcpy(vector.data() + at.offset, values.data(), sizeof(Block));
  } else {
    std::copy_n(values.data(), at.count, vector.data() + at.offset);
  }
}

GG_BLOCK_INLINE void AddHalfDifference(const Block& theirs, const Block& ours, Block& values) {
  for (size_t i = 0; i < kBlock; ++i) values[i] += 0.5F * (theirs[i] - ours[i]);
}

GG_BLOCK_INLINE const uint8_t* BytesOf(ConstFlat message) {
  return reinterpret_cast<const uint8_t*>(message.data());
}

GG_BLOCK_INLINE uint8_t* WritableBytesOf(Flat message) {
  return reinterpret_cast<uint8_t*>(message.data());
}

GG_BLOCK_INLINE void WriteSection(const Block& values, float largest, Section section, int bits,
                                  size_t block, Flat message) {
  uint8_t* const bytes = WritableBytesOf(message);
  EncodeLinear(values, largest, bits, bytes + section.scales + 2 * block,
               bytes + section.codes + block * BlockBytes(bits));
}

GG_BLOCK_INLINE void ReadSection(ConstFlat message, Section section, int bits, size_t block,
                                 Block& values) {
  const uint8_t* const bytes = BytesOf(message);
  DecodeLinear(bytes + section.scales + 2 * block, bytes + section.codes + block * BlockBytes(bits),
               bits, values);
}

// Sums the squares of the blocks' largest magnitudes, which the receiver's guard takes for a norm.
class Norm {
 public:
  GG_BLOCK_INLINE void Add(float largest) { squared_ += double{largest} * double{largest}; }

  void Write(size_t bytes, Flat message) const {
    const double norm = std::sqrt(squared_);
    const double limit = std::numeric_limits<float>::max();
    MessageSlots::WriteHeader(std::isfinite(norm) ? std::min(norm, limit) : norm,
                              bytes / sizeof(float), message);
  }

 private:
  double squared_ = 0;
};

// Decodes a message of weights, whose blocks differ in width, from its first block on.
class WeightReader {
 public:
  WeightReader(const Layout& layout, ConstFlat message)
      : widths_(BytesOf(message) + layout.widths),
        scales_(BytesOf(message) + layout.weights.scales),
        codes_(BytesOf(message) + layout.weights.codes) {}

  // Returns the block's bits.
  GG_BLOCK_INLINE int Read(Block& values) {
    const uint8_t width = *widths_++;
    const int bits = width == 1 || width == 2 ? 8 * width : kExactBits;
    DecodeLinear(scales_, codes_, bits, values);
    scales_ += 2;
    codes_ += BlockBytes(bits);
    return bits;
  }

 private:
  const uint8_t* widths_;
  const uint8_t* scales_;
  const uint8_t* codes_;
};

class WeightWriter {
 public:
  WeightWriter(const Layout& layout, Flat message)
      : message_(message),
        widths_(WritableBytesOf(message) + layout.widths),
        scales_(WritableBytesOf(message) + layout.weights.scales),
        codes_(WritableBytesOf(message) + layout.weights.codes) {}

  GG_BLOCK_INLINE void Write(const Block& values, float largest, int bits) {
    norm_.Add(largest);
    *widths_++ = static_cast<uint8_t>(bits / 8);
    EncodeLinear(values, largest, bits, scales_, codes_);
    scales_ += 2;
    codes_ += BlockBytes(bits);
  }

  void Finish() { norm_.Write(static_cast<size_t>(codes_ - BytesOf(message_)), message_); }

 private:
  const Flat message_;
  uint8_t* widths_;
  uint8_t* scales_;
  uint8_t* codes_;
  Norm norm_;
};

struct Moments {
  Block first;
  Block second;
};

// Whether the block's first moments travel divided by the roots of its second ones.
GG_BLOCK_INLINE bool IsRelative(const Layout& layout, const uint8_t* message, size_t block) {
  return layout.format.second > 0 &&
         wire::Load<uint16_t>(message + layout.second.scales + 2 * block) > 0;
}

// Overwrites `moments`. Returns a value that is finite if all of them are.
GG_BLOCK_INLINE float WriteMomentsOfBlock(const Layout& layout, size_t block, Moments& moments,
                                          Flat message) {
  uint8_t* const bytes = WritableBytesOf(message);
  float check = 0;
  if (const int bits = layout.format.second; bits > 0) {
    check += 0 * Largest(moments.second);
    EncodeLogarithmic(moments.second, bits, bytes + layout.second.scales + 2 * block,
                      bytes + layout.second_steps + 2 * block,
                      bytes + layout.second.codes + block * BlockBytes(bits));
  }
  if (layout.format.first == 0) return check;
  if (IsRelative(layout, bytes, block)) {
    for (size_t i = 0; i < kBlock; ++i) {
      const float root = RoughRoot(moments.second[i]);
      moments.first[i] /= root > 0 ? root : std::numeric_limits<float>::infinity();
    }
  }
  const float largest = Largest(moments.first);
  WriteSection(moments.first, largest, layout.first, layout.format.first, block, message);
  return check + 0 * largest;
}

GG_BLOCK_INLINE void ReadMomentsOfBlock(const Layout& layout, size_t block, ConstFlat message,
                                        Moments& moments) {
  const uint8_t* const bytes = BytesOf(message);
  if (const int bits = layout.format.second; bits > 0) {
    DecodeLogarithmic(bytes + layout.second.scales + 2 * block,
                      bytes + layout.second_steps + 2 * block,
                      bytes + layout.second.codes + block * BlockBytes(bits), bits, moments.second);
  }
  if (layout.format.first == 0) return;
  ReadSection(message, layout.first, layout.format.first, block, moments.first);
  if (!IsRelative(layout, bytes, block)) return;
  for (size_t i = 0; i < kBlock; ++i) moments.first[i] *= RoughRoot(moments.second[i]);
}

}  // namespace

Resolution::Resolution(const Layout& layout)
    : samples_(layout.blocks), max_steps_(layout.pieces.size(), kUpdatesInStep * kFirstUpdate) {}

void Resolution::BeforeUpdate(const Layout& layout, ConstFlat weights) {
  for (Walk at(layout); at.Next();) samples_[at.block] = weights[SampleOf(layout, at)];
}

void Resolution::AfterUpdate(const Layout& layout, ConstFlat weights) {
  std::vector<double> squares(layout.pieces.size());
  for (Walk at(layout); at.Next();) {
    const double change = weights[SampleOf(layout, at)] - samples_[at.block];
    squares[at.piece] += change * change;
  }
  for (size_t piece = 0; piece < squares.size(); ++piece) {
    const size_t blocks = (layout.pieces[piece].count + kBlock - 1) / kBlock;
    const double typical = std::sqrt(squares[piece] / static_cast<double>(blocks));
    const auto step = static_cast<float>(kUpdatesInStep * typical);
    if (step > 0 && std::isfinite(step)) max_steps_[piece] = step;
  }
}

GG_VECTOR_CLONES void WriteWeights(const Layout& layout, ConstFlat weights, ConstFlat max_steps,
                                   Flat message) {
  WeightWriter writer(layout, message);
  Block values;
  for (Walk at(layout); at.Next();) {
    Load(weights, at, values);
    const float largest = Largest(values);
    int bits = layout.format.weights;
    while (bits < kExactBits && !(largest <= max_steps[at.piece] * LargestCode(bits))) bits *= 2;
    writer.Write(values, largest, bits);
  }
  writer.Finish();
}

GG_VECTOR_CLONES void WriteMoments(const Layout& layout, ConstFlat first, ConstFlat second,
                                   Flat message) {
  Norm norm;
  Moments moments = {};
  for (Walk at(layout); at.Next();) {
    if (!first.empty()) Load(first, at, moments.first);
    if (!second.empty()) Load(second, at, moments.second);
    norm.Add(WriteMomentsOfBlock(layout, at.block, moments, message));
  }
  norm.Write(layout.moments_bytes, message);
}

GG_VECTOR_CLONES void WriteUpdate(const Layout& layout, ConstFlat weights, ConstFlat sent,
                                  Flat message) {
  WeightReader reader(layout, sent);
  Norm norm;
  Block values;
  Block known;
  for (Walk at(layout); at.Next();) {
    Load(weights, at, values);
    reader.Read(known);
    const float largest_weight = Largest(values);
    for (size_t i = 0; i < kBlock; ++i) values[i] -= known[i];
    const float largest = Largest(values);
    norm.Add(largest_weight + 0 * largest);
    WriteSection(values, largest, layout.update, layout.format.update, at.block, message);
  }
  norm.Write(layout.update_bytes, message);
}

GG_VECTOR_CLONES void RelayWeights(const Layout& layout, Pair weights, Flat message) {
  WeightReader our_reader(layout, weights.ours);
  WeightReader their_reader(layout, weights.theirs);
  WeightWriter writer(layout, message);
  Block ours;
  Block theirs;
  for (size_t block = 0; block < layout.blocks; ++block) {
    const int bits = our_reader.Read(ours);
    their_reader.Read(theirs);
    AddHalfDifference(theirs, ours, ours);
    writer.Write(ours, Largest(ours), bits);
  }
  writer.Finish();
}

GG_VECTOR_CLONES void RelayMoments(const Layout& layout, Pair moments, Flat message) {
  Norm norm;
  Moments ours = {};
  Moments theirs = {};
  for (size_t block = 0; block < layout.blocks; ++block) {
    ReadMomentsOfBlock(layout, block, moments.ours, ours);
    ReadMomentsOfBlock(layout, block, moments.theirs, theirs);
    AddHalfDifference(theirs.first, ours.first, ours.first);
    AddHalfDifference(theirs.second, ours.second, ours.second);
    norm.Add(WriteMomentsOfBlock(layout, block, ours, message));
  }
  norm.Write(layout.moments_bytes, message);
}

GG_VECTOR_CLONES void MixMoments(const Layout& layout, absl::Span<const Pair> moments, Flat first,
                                 Flat second) {
  Moments live = {};
  Moments ours = {};
  Moments theirs = {};
  for (Walk at(layout); at.Next();) {
    if (!first.empty()) Load(first, at, live.first);
    if (!second.empty()) Load(second, at, live.second);
    for (const Pair& pair : moments) {
      ReadMomentsOfBlock(layout, at.block, pair.ours, ours);
      ReadMomentsOfBlock(layout, at.block, pair.theirs, theirs);
      AddHalfDifference(theirs.first, ours.first, live.first);
      AddHalfDifference(theirs.second, ours.second, live.second);
    }
    // A script may have reset its optimizer since it wrote its message.
    for (float& value : live.second) value = value < 0 ? 0 : value;
    if (!first.empty()) Store(live.first, at, first);
    if (!second.empty()) Store(live.second, at, second);
  }
}

GG_VECTOR_CLONES void MixWeights(const Layout& layout, Pair sent, Pair updates, Flat weights) {
  WeightReader our_reader(layout, sent.ours);
  WeightReader their_reader(layout, sent.theirs);
  Block values;
  Block ours;
  Block theirs;
  Block our_update;
  Block their_update;
  for (Walk at(layout); at.Next();) {
    our_reader.Read(ours);
    their_reader.Read(theirs);
    ReadSection(updates.ours, layout.update, layout.format.update, at.block, our_update);
    ReadSection(updates.theirs, layout.update, layout.format.update, at.block, their_update);
    Load(weights, at, values);
    for (size_t i = 0; i < kBlock; ++i) {
      values[i] += 0.5F * ((theirs[i] - ours[i]) + (their_update[i] - our_update[i]));
    }
    Store(values, at, weights);
  }
}

GG_VECTOR_CLONES double SquaredDistance(const Layout& layout, Pair weights) {
  WeightReader our_reader(layout, weights.ours);
  WeightReader their_reader(layout, weights.theirs);
  std::array<double, kBlock> sums = {};
  Block ours;
  Block theirs;
  for (size_t block = 0; block < layout.blocks; ++block) {
    our_reader.Read(ours);
    their_reader.Read(theirs);
    for (size_t i = 0; i < kBlock; ++i) {
      const double difference = theirs[i] - ours[i];
      sums[i] += difference * difference;
    }
  }
  return std::accumulate(sums.begin(), sums.end(), 0.0);
}

}  // namespace gg::fresh
