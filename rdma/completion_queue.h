// SPDX-License-Identifier: Apache-2.0
//
// Where completions arrive, and how a thread sleeps until they do:
//
//   for (;;) {
//     while (queue->Poll(completions) ... > 0) handle them;
//     queue->Arm();
//     poll once more: what came before Arm() is not told of
//     poll(2) on channel->fd(), then channel->Drain()
//   }
//
// Thread-safety: thread-safe; the loop above is for one thread.
#ifndef GOSSIPGRAD_RDMA_COMPLETION_QUEUE_H_
#define GOSSIPGRAD_RDMA_COMPLETION_QUEUE_H_

#include <cstddef>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "rdma/completion.h"
#include "rdma/context.h"

struct ibv_comp_channel;  // NOLINT(readability-identifier-naming): the library's name
struct ibv_cq;            // NOLINT(readability-identifier-naming): the library's name

namespace gg::rdma {

class CompletionChannel {
 public:
  static absl::StatusOr<std::shared_ptr<CompletionChannel>> Make(std::shared_ptr<Context> context);
  ~CompletionChannel();
  CompletionChannel(const CompletionChannel&) = delete;
  CompletionChannel& operator=(const CompletionChannel&) = delete;

  int fd() const;  // readable when an armed queue has got a completion
  // Takes all such news. Never blocks.
  absl::Status Drain();
  ibv_comp_channel* get() const { return channel_; }

 private:
  CompletionChannel(std::shared_ptr<Context> context, ibv_comp_channel* channel)
      : context_(std::move(context)), channel_(channel) {}

  const std::shared_ptr<Context> context_;
  ibv_comp_channel* const channel_;
};

class CompletionQueue {
 public:
  // `channel` may be null: then nothing can be slept on. `depth` as of queue_depths.h.
  static absl::StatusOr<std::shared_ptr<CompletionQueue>> Make(
      std::shared_ptr<Context> context, int depth, std::shared_ptr<CompletionChannel> channel);
  ~CompletionQueue();
  CompletionQueue(const CompletionQueue&) = delete;
  CompletionQueue& operator=(const CompletionQueue&) = delete;

  // Takes the oldest completions, as many as there are and fit; says how many. Never waits.
  absl::StatusOr<size_t> Poll(absl::Span<Completion> into);
  // The next completion that arrives makes the channel readable, once.
  absl::Status Arm();
  ibv_cq* get() const { return queue_; }

 private:
  CompletionQueue(std::shared_ptr<Context> context, std::shared_ptr<CompletionChannel> channel,
                  ibv_cq* queue)
      : context_(std::move(context)), channel_(std::move(channel)), queue_(queue) {}

  const std::shared_ptr<Context> context_;
  const std::shared_ptr<CompletionChannel> channel_;
  ibv_cq* const queue_;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_COMPLETION_QUEUE_H_
