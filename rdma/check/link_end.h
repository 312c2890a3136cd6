// SPDX-License-Identifier: Apache-2.0
//
// One end of a test connection: a queue pair with memory that the other end may write to.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_RDMA_CHECK_LINK_END_H_
#define GOSSIPGRAD_RDMA_CHECK_LINK_END_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "rdma/check/side_line.h"
#include "rdma/queue_pair.h"

namespace gg::rdma {

class LinkEnd {
 public:
  // Blocks that may be written at the same time; they lie one after the other in memory().
  static constexpr int kBlocks = 4;

  static absl::StatusOr<std::unique_ptr<LinkEnd>> Open(
      const std::shared_ptr<const VerbsTable>& verbs, const ChosenPort& port, size_t block_bytes,
      absl::Duration patience);

  // Tells the other end how to reach this one, with `note`, a number for its use, and returns the other's. Afterwards both can
  // send. kFailedPrecondition: the other end is another program, or cannot be reached from here. `line` lives as long as this end,
  // which learns by it that the other has gone (kAborted).
  absl::StatusOr<uint64_t> Meet(SideLine& line, uint64_t note);

  absl::Span<uint8_t> memory() { return absl::MakeSpan(memory_); }
  // A message without bytes that carries `value`, and the next one that comes.
  absl::Status Send(uint32_t value);
  absl::StatusOr<uint32_t> Receive();
  // Begins to write block `index` of memory() to the same place at the other end. kBlocks may be under way, it waits for the others.
  absl::Status Write(int index);
  // Until all is written.
  absl::Status Finish();

 private:
  LinkEnd(size_t block_bytes, absl::Duration patience)
      : block_bytes_(block_bytes), patience_(patience), memory_(kBlocks * block_bytes) {}
  absl::Status Prepare(std::shared_ptr<Context> context, const ChosenPort& port);
  absl::StatusOr<Completion> Next(CompletionQueue& queue, absl::string_view what);
  // What broke the connection, where `flushed` says no more than that it is broken.
  Completion CauseOf(Completion flushed);
  absl::Status Post(const SendWork& work);
  absl::Status FinishOne();

  const size_t block_bytes_;
  absl::Duration patience_;
  std::vector<uint8_t> memory_;
  std::shared_ptr<CompletionChannel> channel_;
  std::shared_ptr<CompletionQueue> sends_, receives_;
  std::unique_ptr<MemoryRegion> region_;
  std::unique_ptr<QueuePair> pair_;
  uint64_t remote_address_ = 0;
  uint32_t remote_key_ = 0;
  int line_fd_ = -1;
  int under_way_ = 0;  // of what was posted
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_CHECK_LINK_END_H_
