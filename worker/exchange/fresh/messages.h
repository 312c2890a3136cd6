// SPDX-License-Identifier: Apache-2.0
//
// Writes and mixes the messages of fresh gossip in host memory (worker/exchange/fresh/README.md).
// python/gossipgrad/_exchange/fresh_codec.py does the same on a script's device.
//
// Vectors are those of one bucket. A moment that the format lacks is empty. Messages have the sizes
// of the layout, and any bytes in them decode.
// Thread-safety: pure functions. A Resolution is thread-compatible.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_FRESH_MESSAGES_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_FRESH_MESSAGES_H_

#include <vector>

#include "absl/types/span.h"
#include "kernels/device.h"
#include "worker/exchange/fresh/layout.h"

namespace gg::fresh {

// The two messages of one kind in an exchange.
struct Pair {
  ConstFlat ours;
  ConstFlat theirs;
};

// Measures how finely the weights of each piece must travel, on one value of each block.
class Resolution {
 public:
  explicit Resolution(const Layout& layout);

  void BeforeUpdate(const Layout& layout, ConstFlat weights);
  // A piece that has not moved keeps its last figure.
  void AfterUpdate(const Layout& layout, ConstFlat weights);
  // The largest distance between two neighbouring codes, by piece.
  ConstFlat max_steps() const { return max_steps_; }

 private:
  std::vector<float> samples_;
  std::vector<float> max_steps_;
};

// Leaves the notes alone.
void WriteWeights(const Layout& layout, ConstFlat weights, ConstFlat max_steps, Flat message);
void WriteMoments(const Layout& layout, ConstFlat first, ConstFlat second, Flat message);
// Writes what `weights` have beyond their message `sent`.
void WriteUpdate(const Layout& layout, ConstFlat weights, ConstFlat sent, Flat message);

// These write the mean of a pair, for the next partner. With the same message twice, they copy it.
void RelayWeights(const Layout& layout, Pair weights, Flat message);
void RelayMoments(const Layout& layout, Pair moments, Flat message);

// These add half of each difference between their messages and ours.
void MixMoments(const Layout& layout, absl::Span<const Pair> moments, Flat first, Flat second);
void MixWeights(const Layout& layout, Pair sent, Pair updates, Flat weights);

double SquaredDistance(const Layout& layout, Pair weights);

}  // namespace gg::fresh

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_FRESH_MESSAGES_H_
