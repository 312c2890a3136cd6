// SPDX-License-Identifier: Apache-2.0
//
// One end of a reliable connection (RC). Make() one at each end, carry the endpoints over, post receives, Connect(): both ends
// must have connected before one sends, or its first packets wait for a retry.
//
// A request that fails breaks the connection: it completes with its error, everything else that was posted, and whatever is
// posted after it, with kFlushed. An end that only receives hears nothing of a peer that has gone; Flush() gives its memory back.
//
// Thread-safety: thread-safe, but the order of what two threads post is theirs to know.
#ifndef GOSSIPGRAD_RDMA_QUEUE_PAIR_H_
#define GOSSIPGRAD_RDMA_QUEUE_PAIR_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "rdma/completion_queue.h"
#include "rdma/context.h"
#include "rdma/endpoint.h"
#include "rdma/memory_region.h"
#include "rdma/port_choice.h"

struct ibv_qp;  // NOLINT(readability-identifier-naming): the library's name

namespace gg::rdma {

struct QueuePairOptions {
  int sends = 0, receives = 0;  // depths, as of queue_depths.h
  int segments = 2;             // most pieces of memory in one SendWork
  uint32_t inline_bytes = 0;    // longest SendWork::inlined that is wanted
  // Number of the first packet, 24 bits. Not the same for two connections in a row, so that late packets of the first are known.
  uint32_t first_packet = 0;
  // How long a packet waits for its acknowledgement; rounded up to 4.096 us times a power of two.
  absl::Duration ack_timeout = absl::Milliseconds(67);
  // 0 .. 6; the connection ends after (retries + 1) timeouts. Not 7: some devices take it for endless.
  int retries = 6;
  // 0 .. 6, while the receiver has nothing posted, some milliseconds in all.
  int receiver_retries = 6;
};

// A piece of registered memory.
struct Segment {
  // `part` lies in `region`, and is shorter than 4 GiB.
  Segment(const MemoryRegion& region, absl::Span<const uint8_t> part)
      : data(part.data()), bytes(static_cast<uint32_t>(part.size())), key(region.local_key()) {}
  const uint8_t* data;
  uint32_t bytes;
  uint32_t key;
};

struct SendWork {
  enum class Kind {
    kSend,                // into a buffer that the peer has posted
    kWrite,               // to `remote_address`; the peer is not told
    kWriteWithImmediate,  // likewise; then the peer's next receive completes with `immediate`
  };
  uint64_t id = 0;
  Kind kind = Kind::kSend;
  absl::Span<const Segment> from = {};
  uint64_t remote_address = 0;
  uint32_t remote_key = 0;
  uint32_t immediate = 0;
  // One without it completes only when it fails. Its place in the queue is free when a later signalled one has completed: signal
  // at least one in as many as the queue is deep.
  bool signalled = true;
  bool inlined = false;  // copied now: the memory is free at once, and its key is not looked at
};

class QueuePair {
 public:
  // `port` of the device of `context`; it also gives partition, traffic class and service level.
  // kInvalidArgument: a value of `options` out of its range; kResourceExhausted: deeper than
  // the device has.
  static absl::StatusOr<std::unique_ptr<QueuePair>> Make(std::shared_ptr<Context> context,
                                                         const ChosenPort& port,
                                                         std::shared_ptr<CompletionQueue> sends,
                                                         std::shared_ptr<CompletionQueue> receives,
                                                         const QueuePairOptions& options);
  // What is posted is dropped; completions that came before stay to be polled.
  ~QueuePair();
  QueuePair(const QueuePair&) = delete;
  QueuePair& operator=(const QueuePair&) = delete;

  const Endpoint& local() const { return local_; }
  uint32_t inline_bytes() const {
    return inline_bytes_;
  }  // as the device has it, at least what was wanted

  // Once. kFailedPrecondition: the two cannot reach each other, or it is connected already.
  absl::Status Connect(const Endpoint& remote);

  // All of Post and PostReceive: kResourceExhausted: the queue is full, nothing was posted; kInvalidArgument, kFailedPrecondition:
  // the request or the moment is wrong.
  absl::Status Post(const SendWork& work);
  // `into` may be null: for messages without bytes, and writes with an immediate.
  absl::Status PostReceive(uint64_t id, const Segment* into);

  // Ends the connection: everything that is posted completes soon with kFlushed.
  absl::Status Flush();

 private:
  QueuePair(std::shared_ptr<Context> context, std::shared_ptr<CompletionQueue> sends,
            std::shared_ptr<CompletionQueue> receives, ibv_qp* pair, const ChosenPort& port,
            const QueuePairOptions& options);
  absl::Status Initialise();
  absl::Status ReadyToReceive(const Endpoint& remote);
  absl::Status ReadyToSend();
  absl::Status PostError(int error, absl::string_view queue) const;

  const std::shared_ptr<Context> context_;
  const std::shared_ptr<CompletionQueue> sends_, receives_;
  ibv_qp* const pair_;
  const int port_, gid_index_, pkey_index_;
  const uint8_t traffic_class_, service_level_;
  const uint32_t longest_message_bytes_;
  const QueuePairOptions options_;
  Endpoint local_;
  uint32_t inline_bytes_ = 0;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_QUEUE_PAIR_H_
