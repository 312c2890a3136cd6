// SPDX-License-Identifier: Apache-2.0
//
// The messages of sign-mean on the wire: a header, for an answer a verdict on each member, and the
// blocks of one strip. An exact block is its values. Any other is its scale as a bfloat16, and
// unless that is 0 the negative plane, and if the scale's sign bit is set the positive plane too.
// Thread-safety: a message is thread-compatible, and the pool is thread-safe.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_MESSAGE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "core/sync.h"
#include "worker/exchange/signs/layout.h"
#include "worker/exchange/signs/rule.h"
#include "worker/transport/transport.h"

namespace gg {

struct SignHeader {
  enum Kind : uint8_t {
    kTraining,
    kUniting,
    kEnd,      // the owner answers no more in this view
    kDropped,  // it sends no more to this member, which has fallen too far behind
  };
  uint64_t bytes = 0;  // with the header
  uint64_t round = 0;  // of an answer: the latest of its messages
  float norm = 0;      // of the member's messages to all owners together; of a sum: the largest
  uint16_t fragment = 0;
  Kind kind = kTraining;
  uint8_t wants_more = 0;  // while uniting; of an answer: any member does
};

enum class SignVerdict : uint8_t { kAbsent, kIncluded, kRefused };

class SignMessage {
 public:
  explicit SignMessage(size_t capacity)
      : capacity_(capacity), memory_(std::make_unique_for_overwrite<uint8_t[]>(capacity)) {}
  // Enough for any message of `strip` with `verdicts`.
  static size_t CapacityFor(const SignLayout& layout, BlockRange strip, size_t verdicts);

  SignHeader header() const;
  ConstBytes bytes() const { return {memory_.get(), header().bytes}; }
  Bytes room() { return {memory_.get(), capacity_}; }
  SignVerdict verdict(Rank rank) const { return SignVerdict{memory_[sizeof(SignHeader) + rank]}; }
  // Whether what was received holds exactly these, so that a Reader stays within it.
  bool Holds(const SignLayout& layout, BlockRange strip, size_t verdicts) const;

  // Writes the blocks of a strip in order. The message is complete when the writer is gone.
  class Writer {
   public:
    Writer(const SignLayout& layout, SignMessage& message, SignHeader header,
           const std::vector<SignVerdict>& verdicts = {});
    ~Writer();
    void Write(size_t block, BlockRef from);
    // Appends all blocks of `part`, a complete message without verdicts.
    void Append(const SignMessage& part);

   private:
    const SignLayout& layout_;
    SignMessage& message_;
    SignHeader header_;
  };

  class Reader {
   public:
    Reader(const SignLayout& layout, const SignMessage& message, size_t verdicts)
        : layout_(layout), at_(message.memory_.get() + sizeof(SignHeader) + verdicts) {}
    void Read(size_t block, BlockRef into);
    // Passes over the next blocks, which must be these.
    void Skip(BlockRange blocks);

   private:
    const SignLayout& layout_;
    const uint8_t* at_;
  };

 private:
  const size_t capacity_;
  const std::unique_ptr<uint8_t[]> memory_;
};

// Keeps the memory of messages that have ended, because fresh pages are slow.
class SignMessagePool : public std::enable_shared_from_this<SignMessagePool> {
 public:
  SignMessagePool(size_t capacity, size_t max_kept) : capacity_(capacity), max_kept_(max_kept) {}
  std::shared_ptr<SignMessage> Take();

 private:
  const size_t capacity_, max_kept_;
  Mutex mu_;
  std::vector<std::unique_ptr<SignMessage>> kept_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_MESSAGE_H_
