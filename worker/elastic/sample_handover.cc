// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/sample_handover.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "core/little_endian.h"
#include "core/status.h"
#include "worker/elastic/lent_message.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

// Both are within the time that a worker gives its job to stop.
constexpr absl::Duration kHeirTimeout = absl::Seconds(1), kLeaverTimeout = absl::Seconds(2);

// One message per epoch: its number, how many messages follow, and its set.
constexpr int kEpochFieldBytes = 4;
constexpr size_t kEpochHeaderBytes = size_t{2} * kEpochFieldBytes;

// The next two ranks, and a low one, since scaling down removes the highest together.
bool IsHeir(Rank heir, Rank leaver, int size) {
  constexpr int kLeaversPerLowRank = 16;
  return heir != leaver &&
         ((heir + size - leaver) % size <= 2 || heir == leaver / kLeaversPerLowRank);
}

std::shared_ptr<LentMessage> MakeEpochMessage(Rank peer, int64_t samples) {
  return std::make_shared<LentMessage>(peer, kEpochHeaderBytes + SampleSet::WireBytes(samples));
}

Bytes SetIn(LentMessage& message) {
  return absl::MakeSpan(message.bytes).subspan(kEpochHeaderBytes);
}

absl::Status ReceiveEpochs(PeerGroup& group, Clock& clock, Rank leaver, int64_t samples,
                           absl::Time deadline, std::map<uint64_t, SampleSet>& read) {
  for (Tag tag = {Channel::kCollective, kSampleHandover, 0};; ++tag.block) {
    const auto message = MakeEpochMessage(leaver, samples);
    group.Recv(leaver, tag, absl::MakeSpan(message->bytes), message->OnDone());
    GG_RETURN_IF_ERROR(message->Await(group.view(), clock, deadline));
    GG_ASSIGN_OR_RETURN(const SampleSet set, SampleSet::Read(samples, SetIn(*message)));
    const uint8_t* at = message->bytes.data();
    read.try_emplace(TakeLittleEndian(at, kEpochFieldBytes), samples).first->second.Merge(set);
    if (TakeLittleEndian(at, kEpochFieldBytes) == 0) return absl::OkStatus();
  }
}

}  // namespace

absl::Status SendReadSamples(PeerGroup& group, Clock& clock,
                             const std::map<uint64_t, SampleSet>& read) {
  const View& view = group.view();
  std::vector<std::shared_ptr<LentMessage>> messages;
  for (Rank heir = 0; heir < view.size(); ++heir) {
    if (!IsHeir(heir, group.self(), view.size())) continue;
    Tag tag = {Channel::kCollective, kSampleHandover, 0};
    for (const auto& [epoch, set] : read) {
      LentMessage& message = *messages.emplace_back(MakeEpochMessage(heir, set.total()));
      uint8_t* at = message.bytes.data();
      PutLittleEndian(at, epoch, kEpochFieldBytes);
      PutLittleEndian(at, read.size() - 1 - tag.block, kEpochFieldBytes);
      set.Write(SetIn(message));
      group.Send(heir, tag, message.bytes, message.OnDone());
      ++tag.block;
    }
  }
  const absl::Time deadline = clock.Now() + kHeirTimeout;
  absl::Status status;
  for (const auto& message : messages) status.Update(message->Await(view, clock, deadline));
  return status;
}

absl::Status ReceiveReadSamples(PeerGroup& group, Clock& clock, const View& next, int64_t samples,
                                std::map<uint64_t, SampleSet>& read) {
  const View& view = group.view();
  const absl::Time deadline = clock.Now() + kLeaverTimeout;
  absl::Status status;
  for (Rank rank = 0; rank < view.size(); ++rank) {
    const Member& member = view.members[static_cast<size_t>(rank)];
    if (IsHeir(group.self(), rank, view.size()) &&
        std::ranges::count(next.members, member.worker_id, &Member::worker_id) == 0) {
      status.Update(ReceiveEpochs(group, clock, rank, samples, deadline, read));
    }
  }
  return status;
}

}  // namespace gg
