// SPDX-License-Identifier: Apache-2.0
#include "worker/hybrid/group_link.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/transport/broken_off.h"
#include "worker/transport/member_name.h"
#include "worker/wire/prepared_buffer.h"

namespace gg {
namespace {

Bytes BytesIn(Flat buffer, Range range) {
  return {reinterpret_cast<uint8_t*>(buffer.data() + range.begin), range.size() * sizeof(float)};
}

}  // namespace

GroupLink::GroupLink(const ExchangeContext& context, int size, uint64_t first_number)
    : context_(context),
      size_(size),
      first_(context.rank / size * size),
      number_(first_number),
      sending_(static_cast<size_t>(size)),
      receiving_(static_cast<size_t>(size)) {
  for (int member = 0; member < size; ++member) {
    names_.push_back(MemberName(context.group->view(), RankOf(member)));
  }
}

absl::StatusOr<std::shared_ptr<GroupLink>> GroupLink::Create(const ExchangeContext& context,
                                                             int group_size, size_t floats,
                                                             uint64_t first_number) {
  std::shared_ptr<GroupLink> link(new GroupLink(context, group_size, first_number));
  for (std::unique_ptr<Buffer>* buffer : {&link->outgoing_, &link->incoming_}) {
    GG_ASSIGN_OR_RETURN(*buffer,
                        AllocatePrepared(*context.device, *context.group, floats * sizeof(float)));
  }
  return link;
}

absl::Status GroupLink::Swap(RangeOf sent, RangeOf received, absl::Duration timeout,
                             ExchangeStats& stats) {
  {
    MutexLock lock(&monitor_.mu);
    GG_RETURN_IF_ERROR(status_);
    for (int member = 0; member < size_; ++member) {
      sending_[member] = receiving_[member] = member != place();
    }
    open_ = 2 * (size_ - 1);
  }
  const absl::Time start = context_.clock->Now();
  PeerGroup& group = *context_.group;
  const Tag tag{Channel::kExchange, number_++, 0};
  group.Expire(tag.channel, tag.step);
  for (int member = 0; member < size_; ++member) {
    if (member == place()) continue;
    group.Recv(RankOf(member), tag, BytesIn(incoming(), received(member)), DoneOf(member, false));
  }
  // Each begins with another, so that no link gets all first messages.
  for (int ahead = 1; ahead < size_; ++ahead) {
    const int member = (place() + ahead) % size_;
    const Bytes bytes = BytesIn(outgoing(), sent(member));
    group.Send(RankOf(member), tag, bytes, DoneOf(member, true));
    ++stats.messages_sent;
    stats.bytes_sent += bytes.size();
    CountTraffic(context_, "sent", RankOf(member), 1, bytes.size());
  }
  const Range own = sent(place());
  std::copy_n(outgoing().data() + own.begin, own.size(),
              incoming().data() + received(place()).begin);
  const absl::Status status = Await(tag, timeout);
  stats.waited += context_.clock->Now() - start;
  GG_RETURN_IF_ERROR(status);
  for (int member = 0; member < size_; ++member) {
    if (member == place()) continue;
    CountTraffic(context_, "received", RankOf(member), 1, received(member).size() * sizeof(float));
  }
  return absl::OkStatus();
}

Done GroupLink::DoneOf(int member, bool sent) {
  return [self = shared_from_this(), member, sent](const absl::Status& ended) {
    MutexLock lock(&self->monitor_.mu);
    (sent ? self->sending_ : self->receiving_)[member] = false;
    if (!ended.ok()) {
      self->status_.Update(BrokenOff(
          ended, absl::StrCat(sent ? "sending to " : "receiving from ", self->names_[member])));
    }
    if (--self->open_ == 0 || !ended.ok()) self->monitor_.changed.NotifyAll();
  };
}

absl::Status GroupLink::Await(Tag tag, absl::Duration timeout) {
  {
    MutexLock lock(&monitor_.mu);
    const auto over = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
      return open_ == 0 || !status_.ok();
    };
    for (absl::Duration silence; silence < timeout; silence = context_.group->ViewSilence()) {
      if (context_.clock->Await(monitor_, over, context_.clock->Now() + timeout - silence)) break;
    }
    if (open_ == 0) return status_;
    std::vector<std::string> missing;
    for (int member = 0; member < size_; ++member) {
      if (sending_[member] || receiving_[member]) missing.push_back(names_[member]);
    }
    status_.Update(absl::DeadlineExceededError(absl::StrCat(
        "no answer within ", absl::FormatDuration(timeout), " from ", absl::StrJoin(missing, ", "),
        " of this worker's group, which may itself be waiting")));
  }
  for (int member = 0; member < size_; ++member) {
    if (member != place()) context_.group->CancelRecv(RankOf(member), tag);
  }
  return status();
}

absl::Status GroupLink::status() const {
  MutexLock lock(&monitor_.mu);
  return status_;
}

void GroupLink::Abort(absl::Status why) {
  MutexLock lock(&monitor_.mu);
  status_.Update(std::move(why));
  monitor_.changed.NotifyAll();
}

}  // namespace gg
