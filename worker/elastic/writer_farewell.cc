// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/writer_farewell.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "core/status.h"
#include "worker/elastic/lent_message.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr Tag kFarewellTag = {Channel::kCollective, kWritersFarewell, 0};
constexpr Rank kLastFarewellRank = 16;
constexpr absl::Duration kFarewellSendTimeout = absl::Seconds(1);
constexpr absl::Duration kFarewellPoll = absl::Milliseconds(100);

}  // namespace

void SendFarewell(PeerGroup& group, Clock& clock) {
  std::vector<std::shared_ptr<LentMessage>> messages;
  for (Rank rank = 1; rank <= std::min(kLastFarewellRank, group.view().size() - 1); ++rank) {
    messages.push_back(std::make_shared<LentMessage>(rank, 0));
    group.Send(rank, kFarewellTag, {}, messages.back()->OnDone());
  }
  const absl::Time deadline = clock.Now() + kFarewellSendTimeout;
  for (const auto& message : messages) message->Await(group.view(), clock, deadline).IgnoreError();
}

absl::Status AwaitFarewell(PeerGroup& group, Clock& clock,
                           absl::FunctionRef<absl::Status()> may_continue) {
  if (group.self() > kLastFarewellRank) return absl::OkStatus();
  const auto message = std::make_shared<LentMessage>(0, 0);
  group.Recv(0, kFarewellTag, {}, message->OnDone());
  for (const absl::Time deadline = clock.Now() + kFarewellTimeout;;) {
    absl::Status heard = message->Await(group.view(), clock, clock.Now() + kFarewellPoll);
    if (!absl::IsDeadlineExceeded(heard) || clock.Now() >= deadline) return heard;
    GG_RETURN_IF_ERROR(may_continue());
  }
}

}  // namespace gg
