// SPDX-License-Identifier: Apache-2.0
//
// The owner of one strip of each fragment: it decides when to answer, and computes the answer. It
// knows no transport and no clock. docs/protocols.md#sign-mean.
// Thread-safety: thread-compatible. Answer touches only the remainder, so one may run beside the rest.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "worker/exchange/signs/message.h"

namespace gg {

class SignOwner {
 public:
  // The messages of one answer.
  struct Batch {
    SignHeader header;
    std::vector<SignVerdict> verdicts;                         // by rank
    std::vector<std::shared_ptr<const SignMessage>> included;  // in the order of their ranks
  };

  // `strips` by fragment. `fast`, by rank: an answer may wait for that member. Messages with
  // `norm_limit` times the norm of the model and of the others are refused; 0 refuses none.
  SignOwner(std::shared_ptr<const SignLayout> layout, std::vector<BlockRange> strips,
            const std::vector<bool>& fast, double norm_limit, double model_norm);

  // A member has at most one message here, and sends the next when it has the answer.
  void Receive(Rank from, std::shared_ptr<const SignMessage> message);
  // The member will wait no longer for the others, once it has sent so many messages.
  void Hurry(Rank from, uint64_t messages) { members_[from].hurries_at = messages; }
  void Lose(Rank member) { members_[member].awaited = false; }

  // Takes the messages that are to be answered now, if any.
  std::optional<Batch> TakeDue();
  // Shares a large strip among up to `cpus` threads, which end before it returns. Blocks are
  // independent, so the answer has the same bits for any number of them.
  void Answer(const Batch& batch, int cpus, SignMessage& answer);

 private:
  struct Sender {
    bool fast = false, awaited = false;
    std::shared_ptr<const SignMessage> message = nullptr;
    uint64_t received = 0, hurries_at = 0;  // messages
    uint64_t answered_at = 0;               // the value of answers_ after its last one
  };

  bool IsDue();
  void Judge(Batch& batch);
  // Several threads may call this at once, for disjoint parts of the strip.
  void AnswerPart(const Batch& batch, BlockRange part, SignMessage::Writer& writer);

  const std::shared_ptr<const SignLayout> layout_;
  const std::vector<BlockRange> strips_;
  const double norm_limit_;
  double usual_norm_;
  std::vector<Sender> members_;
  uint64_t answers_ = 0;
  std::vector<std::vector<OwnedBlock>> blocks_;  // by fragment
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_
