// SPDX-License-Identifier: Apache-2.0
#include "rdma/check/link_end.h"

#include <poll.h>
#include <sched.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/clock.h"
#include "core/status.h"

namespace gg::rdma {
namespace {

constexpr absl::string_view kLinkGreeting = "GG-RDMA2";
constexpr int kReceives = 2;
// A polled completion is seen sooner than a reported one; two ends on one processor must let each other run.
constexpr absl::Duration kSpin = absl::Microseconds(200);

}  // namespace

absl::StatusOr<std::unique_ptr<LinkEnd>> LinkEnd::Open(
    const std::shared_ptr<const VerbsTable>& verbs, const ChosenPort& port, size_t block_bytes,
    absl::Duration patience) {
  GG_ASSIGN_OR_RETURN(std::shared_ptr<Context> context, Context::Open(verbs, port.device));
  auto end = absl::WrapUnique(new LinkEnd(block_bytes, patience));
  GG_RETURN_IF_ERROR(end->Prepare(std::move(context), port));
  return end;
}

absl::Status LinkEnd::Prepare(std::shared_ptr<Context> context, const ChosenPort& port) {
  GG_ASSIGN_OR_RETURN(channel_, CompletionChannel::Make(context));
  GG_ASSIGN_OR_RETURN(sends_, CompletionQueue::Make(context, kBlocks, channel_));
  GG_ASSIGN_OR_RETURN(receives_, CompletionQueue::Make(context, kReceives, channel_));
  GG_ASSIGN_OR_RETURN(
      region_, MemoryRegion::Register(context, absl::MakeSpan(memory_), Access::kRemoteWrite));
  QueuePairOptions options{.sends = kBlocks, .receives = kReceives};
  options.ack_timeout =
      patience_ / (2 * (options.retries + 1));  // so that the device tells of a dead link first
  if (const std::optional<int> exponent = port.wish.fabric.ack_timeout; exponent.has_value()) {
    options.ack_timeout = AckTimeoutOf(*exponent);
    patience_ = std::max(patience_, 2 * (options.retries + 1) * options.ack_timeout);
  }
  GG_ASSIGN_OR_RETURN(pair_, QueuePair::Make(context, port, sends_, receives_, options));
  for (int i = 0; i < kReceives; ++i) GG_RETURN_IF_ERROR(pair_->PostReceive(0, nullptr));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> LinkEnd::Meet(SideLine& line, uint64_t note) {
  const absl::Time deadline = RealClock().Now() + patience_;
  const std::string own = absl::StrCat(kLinkGreeting, EncodeEndpoint(pair_->local()),
                                       WordBytes(reinterpret_cast<uint64_t>(memory_.data())),
                                       WordBytes(region_->remote_key()), WordBytes(note));
  line_fd_ = line.fd();
  GG_RETURN_IF_ERROR(line.Write(own, deadline));
  GG_ASSIGN_OR_RETURN(const std::string text, line.Read(own.size(), deadline));
  absl::string_view rest = text;
  if (!absl::ConsumePrefix(&rest, kLinkGreeting)) {
    return absl::FailedPreconditionError(
        "the other end is not a `ggctl doctor rdma` of this release: install the same one on both");
  }
  const std::string endpoint(rest.substr(0, kEndpointBytes));
  rest.remove_prefix(kEndpointBytes);
  remote_address_ = TakeWord(rest);
  remote_key_ = static_cast<uint32_t>(TakeWord(rest));
  const uint64_t other_note = TakeWord(rest);
  GG_ASSIGN_OR_RETURN(
      const Endpoint remote,
      DecodeEndpoint({reinterpret_cast<const uint8_t*>(endpoint.data()), endpoint.size()}));
  const absl::Status connected = pair_->Connect(remote);
  // Packets that come before the other end is ready are lost, and waited for: each says when it is, or that it will never be.
  GG_RETURN_IF_ERROR(line.Write(connected.ok() ? "+" : "-", deadline));
  GG_RETURN_IF_ERROR(connected);
  GG_ASSIGN_OR_RETURN(const std::string ready, line.Read(1, deadline));
  if (ready == "+") return other_note;
  return absl::FailedPreconditionError("the other end cannot connect to this one; see its output");
}

absl::StatusOr<Completion> LinkEnd::Next(CompletionQueue& queue, absl::string_view what) {
  const absl::Time begin = RealClock().Now();
  Completion completion;
  for (bool armed = false, gone = false;;) {
    GG_ASSIGN_OR_RETURN(const size_t count, queue.Poll({&completion, 1}));
    if (count == 1) {
      GG_RETURN_IF_ERROR(CompletionError(CauseOf(completion), what));
      return completion;
    }
    const absl::Duration waited = RealClock().Now() - begin;
    if (gone) return absl::AbortedError(absl::StrCat(what, ": the other end has gone"));
    if (waited < kSpin) {
      sched_yield();
    } else if (!armed) {
      // What has come before that is not told of: polled once more.
      GG_RETURN_IF_ERROR(queue.Arm());
      armed = true;
    } else if (waited >= patience_) {
      return absl::DeadlineExceededError(
          absl::StrCat(what, ": nothing within ", absl::FormatDuration(patience_)));
    } else {
      std::array<pollfd, 2> news{{{channel_->fd(), POLLIN, 0}, {line_fd_, POLLRDHUP, 0}}};
      poll(news.data(), news.size(),
           static_cast<int>(absl::ToInt64Milliseconds(patience_ - waited)) + 1);
      GG_RETURN_IF_ERROR(channel_->Drain());
      armed = false;
      gone = news[1].revents != 0;
    }
  }
}

Completion LinkEnd::CauseOf(Completion flushed) {
  Completion other;
  while (flushed.status == WorkStatus::kFlushed && sends_->Poll({&other, 1}).value_or(0) == 1) {
    if (!other.ok()) flushed = other;
  }
  return flushed;
}

absl::Status LinkEnd::FinishOne() {
  GG_RETURN_IF_ERROR(Next(*sends_, "sending to the other end").status());
  --under_way_;
  return absl::OkStatus();
}

absl::Status LinkEnd::Finish() {
  while (under_way_ > 0) GG_RETURN_IF_ERROR(FinishOne());
  return absl::OkStatus();
}

absl::Status LinkEnd::Post(const SendWork& work) {
  if (under_way_ == kBlocks) GG_RETURN_IF_ERROR(FinishOne());
  GG_RETURN_IF_ERROR(pair_->Post(work));
  ++under_way_;
  return absl::OkStatus();
}

absl::Status LinkEnd::Send(uint32_t value) {
  return Post({.kind = SendWork::Kind::kWriteWithImmediate,
               .remote_address = remote_address_,
               .remote_key = remote_key_,
               .immediate = value});
}

absl::StatusOr<uint32_t> LinkEnd::Receive() {
  GG_ASSIGN_OR_RETURN(const Completion completion,
                      Next(*receives_, "waiting for the other end's message"));
  GG_RETURN_IF_ERROR(pair_->PostReceive(0, nullptr));
  return completion.immediate.value_or(0);
}

absl::Status LinkEnd::Write(int index) {
  const size_t offset = static_cast<size_t>(index) * block_bytes_;
  const Segment block(*region_, absl::MakeSpan(memory_).subspan(offset, block_bytes_));
  return Post({.kind = SendWork::Kind::kWrite,
               .from = {&block, 1},
               .remote_address = remote_address_ + offset,
               .remote_key = remote_key_});
}

}  // namespace gg::rdma
