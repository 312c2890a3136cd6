// SPDX-License-Identifier: Apache-2.0
//
// One worker's arithmetic in the coded mean of one chunk. The caller moves the messages between
// Encode, Average and Decode. Two workers need no second hop: both own every tile.
//
// Its only state from step to step is the feedback, which a new view may drop.
// Errors: none. A value that is not finite makes its tile NaN on all workers.
// Thread-safety: thread-compatible. A call works on a large chunk with several threads.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_CODED_MEAN_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_CODED_MEAN_H_

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "worker/exchange/coded/layout.h"
#include "worker/transport/transport.h"

namespace gg {

// Squared norms, which have the same bits on all workers.
struct CodedSquares {
  double mean = 0;
  double noise = 0;  // The part of `mean` that the codec has added.
};

class CodedMean {
 public:
  static int OwnersAmong(int size) { return size == 2 ? 1 : size; }

  // `values` are the whole arena's, on the host. They must outlive the calls.
  CodedMean(CodedChunk chunk, int bits, Rank rank, int size, Flat values);

  const CodedChunk& chunk() const { return chunk_; }
  bool has_second_hop() const { return size_ > 2; }

  // Writes each message_to(). `serial` is equal on all workers, and differs by step.
  void Encode(uint32_t serial, float weight);
  // Reads each message_from(), and writes this worker's answer_of() if there is a second hop.
  void Average();
  // Reads each answer_of(), and leaves the mean in the values.
  void Decode();
  // Adds the figures of the last Decode to those of each tensor.
  void AddSquares(std::vector<CodedSquares>& by_tensor) const;

  // Any of these may be empty.
  Bytes message_to(Rank owner) { return absl::MakeSpan(sent_[has_second_hop() ? owner : 0]); }
  Bytes message_from(Rank sender);
  Bytes answer_of(Rank owner) { return absl::MakeSpan(answers_[owner]); }

 private:
  struct TileState {
    std::vector<uint16_t> feedback;
    std::vector<uint16_t> answer_feedback;
    float noise = 0;  // The norm.
    double squares = 0;
  };

  void ForEachTile(absl::FunctionRef<void(const CodedTile&, TileState&)> work);
  codec::Batch BatchOf(const CodedTile& tile, int sender) const;
  void EncodeTile(const CodedTile& tile, int sender, float earlier_noise,
                  std::vector<uint16_t>& feedback, Bytes message);

  const CodedChunk chunk_;
  const int bits_;
  const Rank rank_;
  const int size_;
  const int own_part_ = has_second_hop() ? rank_ : 0;
  const Flat values_;
  uint32_t serial_ = 0;
  std::vector<TileState> states_;
  std::vector<std::vector<uint8_t>> sent_;
  std::vector<uint8_t> received_;
  std::vector<std::vector<uint8_t>> answers_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_CODED_MEAN_H_
