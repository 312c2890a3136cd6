// SPDX-License-Identifier: Apache-2.0
//
// The owner of one strip of each fragment: it decides when to answer, and computes the answer. It
// knows no transport and no clock. A gateway (roles.h) has one too, whose answers are its site's
// sums. worker/exchange/signs/README.md#slow-and-lost-workers.
// Thread-safety: thread-compatible. Answer touches only the remainder, so one may run beside the rest.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "worker/exchange/signs/message.h"

namespace gg {

// What one rank sends to an owner or a gateway.
struct SignSender {
  // A gateway's message has a verdict on each rank, as an answer has.
  bool is_gateway() const { return members > 1; }

  size_t members = 0;  // It speaks for so many. With 0 it sends nothing here.
};

class SignOwner {
 public:
  struct Term {
    std::shared_ptr<const SignMessage> message;
    size_t verdicts = 0;  // The message has so many.
    size_t members = 1;   // It is the sum of so many members' messages.
  };
  // The messages of one answer.
  struct Batch {
    SignHeader header;
    std::vector<SignVerdict> verdicts;  // by rank
    std::vector<Term> included;         // in the order of their ranks
    std::vector<Rank> senders = {};     // Their messages were taken, included or not.
  };

  // `strips` are by fragment, and `senders` by rank. An answer is `factor` times the sum. Messages with
  // `norm_limit` times the norm of the model and of the others are refused; 0 refuses none.
  SignOwner(std::shared_ptr<const SignLayout> layout, std::vector<BlockRange> strips,
            const std::vector<SignSender>& senders, float factor, double norm_limit,
            double model_norm);

  // A member has at most one message here, and sends the next when it has the answer.
  void Receive(Rank from, std::shared_ptr<const SignMessage> message);
  // The member will wait no longer for the others, once it has sent so many messages.
  void Hurry(Rank from, uint64_t messages) { members_[from].hurries_at = messages; }
  void Lose(Rank member) { members_[member].awaited = false; }
  // Returns whether a member has hurried a message that is here, or that was in the last batch.
  bool IsHurried() const;

  // Takes the messages that are to be answered now, if any.
  std::optional<Batch> TakeDue();
  // Shares a large strip among up to `cpus` threads, which end before it returns. Blocks are
  // independent, so the answer has the same bits for any number of them.
  void Answer(const Batch& batch, int cpus, SignMessage& answer);

 private:
  struct Sender {
    SignSender role;
    bool awaited = false;
    std::shared_ptr<const SignMessage> message = nullptr;
    uint64_t received = 0, hurries_at = 0;  // messages
    uint64_t answered_at = 0;               // the value of answers_ after its last one
  };

  bool IsDue();
  // Returns the largest norm that a message of the batch may have.
  double MaxNorm(const Batch& batch);
  void Take(Rank from, double max_norm, Batch& batch);
  // Several threads may call this at once, for disjoint parts of the strip.
  void AnswerPart(const Batch& batch, BlockRange part, SignMessage::Writer& writer);

  const std::shared_ptr<const SignLayout> layout_;
  const std::vector<BlockRange> strips_;
  const float factor_;
  const double norm_limit_;
  double usual_norm_;
  std::vector<Sender> members_;
  uint64_t answers_ = 0;
  std::vector<std::vector<OwnedBlock>> blocks_;  // by fragment
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_OWNER_H_
