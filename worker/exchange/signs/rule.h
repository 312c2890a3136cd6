// SPDX-License-Identifier: Apache-2.0
//
// The arithmetic of sign-mean on one block. worker/exchange/signs/README.md has the rule and its
// reasons; python/gossipgrad/_exchange/sign_rule.py is the same for scripts on a device.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_RULE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_RULE_H_

#include <array>
#include <cstddef>

#include "absl/functional/function_ref.h"
#include "worker/exchange/signs/layout.h"

namespace gg {

inline constexpr float kDriftDecay = 0.9f;
inline constexpr float kDriftPull = 0.35f;  // with one fragment
inline constexpr int kOldSignsEvery = 8;    // messages of a block

using SignValues = std::array<float, kSignBlock>;

// One pass over a replica: the drift, then an answer, then the next message.
struct SignStep {
  float decay = 1;  // of the drift, which then moves the weights; with 1 it does not
  BlockRange answered = {};
  float pull = 0;  // the share of a disagreement that joins the drift
  BlockRange sent = {};
  bool renews_old_signs = false;
  bool unites = false;  // the message is wide, and the guard rests
};

// What a replica keeps of a block.
struct BlockState {
  SignValues anchor;
  ExactBlock drift;
  SignPlane old_signs;  // set where an earlier message was negative
  float gain;           // on the next message, up to 1
  float level;          // the usual magnitude of the lead
};

// What an owner keeps of a block.
struct OwnedBlock {
  SignValues remainder;
  int lagging;  // so many more answers are wide, and reach the largest value
};

// A block of a slot.
struct BlockRef {
  SignBlock* signs;
  ExactBlock* exact;  // null: it travels as signs

  BlockRef(SignBlock* of_signs, ExactBlock* of_exact) : signs(of_signs), exact(of_exact) {}
  BlockRef(const SignLayout& layout, SignSlot slot, size_t block)
      : BlockRef(&slot.blocks[block],
                 block < layout.exact_blocks() ? &slot.exact[block] : nullptr) {}
};

// Values that are marked as pruned count as zero. A message marks those that the script has set to
// zero, and an answer those whose anchor becomes zero.
SignPlane PrunedIn(BlockRef block);
void MarkPruned(const SignPlane& pruned, BlockRef block);
void ForEachIn(const SignPlane& plane, absl::FunctionRef<void(size_t)> visit);

// Whether some of its values are zero, so that both planes travel.
bool IsWide(const SignBlock& block);
double SquaredNormOf(BlockRef block);
// sum += factor * block
void AddBlock(BlockRef block, float factor, SignValues& sum);
// The owner's answer for `mean` and its remainder, which keeps what that misses.
void AnswerBlock(const SignValues& mean, bool wide, bool unites, OwnedBlock& state,
                 BlockRef answer);
// The part of `step` that concerns `block`. `own` is its last message, and becomes the next.
void StepBlock(const SignStep& step, size_t block, SignValues& weights, BlockState& state,
               BlockRef answer, BlockRef own);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_RULE_H_
