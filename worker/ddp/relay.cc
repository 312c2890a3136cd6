// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/relay.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/script/link/frames.h"
#include "worker/script/replica/shared_arena.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

constexpr size_t kRelayPieceBytes = 16 << 20;
constexpr absl::Duration kRelayPoll = absl::Milliseconds(50);

}  // namespace

struct DdpRelay::Memory {
  SharedMemory shared;
  Bytes bytes;
  std::unique_ptr<PreparedMemory> prepared;
};

struct DdpRelay::Transfer {
  Monitor monitor;              // Guards the rest.
  std::multiset<Rank> pending;  // The peer of each operation that is under way.
  absl::Status failure;
  Rank failed_peer = -1;
};

absl::StatusOr<int> DdpRelay::Map(size_t bytes) {
  GG_ASSIGN_OR_RETURN(SharedMemory shared, MakeSharedMemory(bytes));
  const Bytes all(reinterpret_cast<uint8_t*>(shared.mapping.get()), bytes);
  memory_ = std::make_shared<Memory>(Memory{std::move(shared), all, group_.Prepare(all)});
  group_.KeepLinks();
  return memory_->shared.descriptor.get();
}

absl::Status DdpRelay::AllToAll(size_t bytes, absl::Duration timeout,
                                absl::FunctionRef<absl::Status()> may_continue) {
  const int size = group_.view().size();
  if (memory_ == nullptr || bytes > memory_->bytes.size() / (2 * size))
    return ProtocolViolation("the messages to relay do not fit into the mapped memory");
  const auto slot = [&](int index) { return memory_->bytes.subspan(index * bytes, bytes); };
  const auto transfer = std::make_shared<Transfer>();
  // Each member begins with another peer, so that no link gets all messages at once.
  for (int distance = 1; distance < size; ++distance) {
    const Rank peer = (group_.self() + distance) % size;
    Tag tag{Channel::kExchange, serial_, 0};
    for (size_t at = 0; at < bytes; at += kRelayPieceBytes, ++tag.block) {
      group_.Recv(peer, tag, slot(size + peer).subspan(at, kRelayPieceBytes),
                  Track(transfer, peer));
      group_.Send(peer, tag, slot(peer).subspan(at, kRelayPieceBytes), Track(transfer, peer));
    }
  }
  std::ranges::copy(slot(group_.self()), slot(size + group_.self()).begin());
  const absl::Status status = Await(*transfer, timeout, may_continue);
  group_.Expire(Channel::kExchange, ++serial_);
  return status;
}

Done DdpRelay::Track(const std::shared_ptr<Transfer>& transfer, Rank peer) {
  MutexLock lock(&transfer->monitor.mu);
  transfer->pending.insert(peer);
  return [transfer, peer, lent = memory_](const absl::Status& status) {
    MutexLock done(&transfer->monitor.mu);
    transfer->pending.erase(transfer->pending.find(peer));
    if (transfer->failure.ok() && !status.ok()) {
      transfer->failure = status;
      transfer->failed_peer = peer;
    }
    transfer->monitor.changed.NotifyAll();
  };
}

// It waits for the other peers after a failure too, because the program will reuse the memory.
absl::Status DdpRelay::Await(Transfer& transfer, absl::Duration timeout,
                             absl::FunctionRef<absl::Status()> may_continue) {
  const absl::Time deadline = clock_.Now() + timeout;
  const auto is_over = [&] { return transfer.pending.empty(); };
  for (;;) {
    GG_RETURN_IF_ERROR(may_continue());
    MutexLock lock(&transfer.monitor.mu);
    if (clock_.Await(transfer.monitor, is_over, clock_.Now() + kRelayPoll)) {
      if (transfer.failure.ok()) return absl::OkStatus();
      return absl::UnavailableError(absl::StrCat("lost ",
                                                 MemberName(group_.view(), transfer.failed_peer),
                                                 ": ", transfer.failure.message()));
    }
    if (clock_.Now() >= deadline && group_.OwnSilence() >= timeout) {
      return absl::DeadlineExceededError(
          absl::StrCat("nothing from ", MemberName(group_.view(), *transfer.pending.begin()),
                       " for ", absl::FormatDuration(timeout)));
    }
  }
}

}  // namespace gg
