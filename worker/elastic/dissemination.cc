// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/dissemination.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/transport/broken_off.h"
#include "worker/transport/member_name.h"

namespace gg {

struct Dissemination::Swap {
  Monitor monitor;
  Message outgoing, incoming;  // lent to the transport until the flags fall
  bool sending ABSL_GUARDED_BY(monitor.mu) = true;
  bool receiving ABSL_GUARDED_BY(monitor.mu) = true;
  absl::Status sent ABSL_GUARDED_BY(monitor.mu);
  absl::Status received ABSL_GUARDED_BY(monitor.mu);
  absl::Status aborted ABSL_GUARDED_BY(monitor.mu);
};

std::string Dissemination::Name(Rank rank) const {
  return MemberName(group_.view(), rank);
}

absl::StatusOr<Dissemination::Message> Dissemination::Exchange(Rank to, Rank from, Tag tag,
                                                               Message outgoing,
                                                               absl::Time deadline) {
  const auto swap = std::make_shared<Swap>();
  swap->incoming.resize(outgoing.size());
  swap->outgoing = std::move(outgoing);
  {
    MutexLock lock(&mu_);
    GG_RETURN_IF_ERROR(aborted_);
    running_ = swap;
  }
  group_.Recv(from, tag, absl::MakeSpan(swap->incoming), [swap](absl::Status status) {
    MutexLock lock(&swap->monitor.mu);
    swap->receiving = false;
    swap->received = std::move(status);
    swap->monitor.changed.NotifyAll();
  });
  group_.Send(to, tag, swap->outgoing, [swap](absl::Status status) {
    MutexLock lock(&swap->monitor.mu);
    swap->sending = false;
    swap->sent = std::move(status);
    swap->monitor.changed.NotifyAll();
  });
  absl::Status aborted, received, sent;
  bool receiving = true, sending = true;
  for (bool over = false; !over;) {
    const absl::Time until = give_up_at_ ? std::min(deadline, give_up_at_()) : deadline;
    over = until == deadline || until <= clock_.Now();
    Swap& s = *swap;
    MutexLock lock(&s.monitor.mu);
    over |= clock_.Await(
        s.monitor,
        [&s]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(s.monitor.mu) {
          return !s.aborted.ok() || !s.received.ok() || !s.sent.ok() ||
                 (!s.sending && !s.receiving);
        },
        until);
    aborted = s.aborted, received = s.received, sent = s.sent;
    receiving = s.receiving, sending = s.sending;
  }
  {
    MutexLock lock(&mu_);
    running_ = nullptr;
  }
  if (receiving) group_.CancelRecv(from, tag);
  GG_RETURN_IF_ERROR(aborted);
  if (absl::IsInvalidArgument(received)) {
    return absl::DataLossError(
        absl::StrCat(Name(from), " sent a message of the wrong length: ", received.message()));
  }
  if (!received.ok()) return BrokenOff(received, absl::StrCat("hearing from ", Name(from)));
  if (!sent.ok()) return BrokenOff(sent, absl::StrCat("telling ", Name(to)));
  if (receiving) {
    return absl::DeadlineExceededError(
        absl::StrCat("nothing from ", Name(from), ", which may itself be waiting for others"));
  }
  if (sending) {
    return absl::DeadlineExceededError(absl::StrCat(Name(to), " has not taken its message"));
  }
  return std::move(swap->incoming);
}

absl::Status Dissemination::GoRound(uint64_t pass, absl::Time deadline,
                                    absl::FunctionRef<Message()> pack,
                                    absl::FunctionRef<absl::Status(const Message&)> take) {
  const int size = group_.view().size();
  const Rank self = group_.self();
  uint32_t round = 0;
  for (int reach = 1; reach < size; reach *= 2, ++round) {
    const Rank from = (self + size - reach) % size;
    absl::StatusOr<Message> heard = Exchange((self + reach) % size, from,
                                             {Channel::kCollective, pass, round}, pack(), deadline);
    if (!heard.ok()) {
      MutexLock lock(&mu_);
      return aborted_.ok() ? Annotate(heard.status(), what_) : aborted_;
    }
    GG_RETURN_IF_ERROR(Annotate(take(*heard), absl::StrCat(what_, ": from ", Name(from))));
  }
  return absl::OkStatus();
}

void Dissemination::Abort(absl::Status why) {
  MutexLock lock(&mu_);
  if (!aborted_.ok() || why.ok()) return;
  aborted_ = why;
  if (running_ == nullptr) return;
  MutexLock running_lock(&running_->monitor.mu);
  running_->aborted = std::move(why);
  running_->monitor.changed.NotifyAll();
}

}  // namespace gg
