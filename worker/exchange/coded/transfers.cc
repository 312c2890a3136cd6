// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/coded/transfers.h"

#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/spec/exchange/coded.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/transport/broken_off.h"
#include "worker/transport/member_name.h"
#include "worker/wire/host_queue.h"

namespace gg {

class CodedTransfers::Shared : public std::enable_shared_from_this<Shared> {
 public:
  enum class Stage : uint8_t { kIdle, kEncoding, kToOwners, kFromOwners };

  struct Lane {
    CodedMean mean;
    uint64_t step = 0;
    uint64_t number = 0;  // Of the tags.
    // The monitor guards these two.
    Stage stage = Stage::kIdle;
    std::multiset<Rank> pending = {};  // The peer of each operation that is under way.
  };

  explicit Shared(const ExchangeContext& context)
      : context_(context), view_(context.group->view()) {}

  // Returns the task that ends the lane's present stage and begins the next.
  HostQueue::Task NextTask(Lane& lane) {
    return [this, &lane](const absl::Status& device) {
      Fail(Annotate(device, "writing the gradients"));
      Advance(lane);
    };
  }

  void Fail(const absl::Status& why) {
    MutexLock lock(&monitor.mu);
    failure.Update(why);
    monitor.changed.NotifyAll();
  }

  absl::Status Await(const Lane& lane) {
    Clock& clock = *context_.clock;
    const absl::Duration timeout = absl::Seconds(context_.spec.collective_seconds);
    MutexLock lock(&monitor.mu);
    absl::Duration silence;
    while (failure.ok() && lane.stage != Stage::kIdle) {
      const uint64_t seen = completions_;
      const auto has_news = [&] { return !failure.ok() || completions_ != seen; };
      const bool in_time = clock.Await(monitor, has_news, clock.Now() + timeout - silence);
      silence = in_time ? absl::ZeroDuration() : context_.group->ViewSilence();
      if (silence >= timeout) failure = Missing(lane);
    }
    return failure;
  }

  std::deque<Lane> lanes;
  Monitor monitor;
  absl::Status failure;  // The monitor guards it.
  HostQueue queue;

 private:
  absl::Status Missing(const Lane& lane) const {
    if (lane.pending.empty()) return absl::DeadlineExceededError("the coding was not done in time");
    return absl::DeadlineExceededError(
        absl::StrCat("nothing from ", MemberName(view_, *lane.pending.begin()),
                     lane.stage == Stage::kFromOwners ? ", which may itself be waiting" : ""));
  }

  Stage StageOf(const Lane& lane) {
    MutexLock lock(&monitor.mu);
    return failure.ok() ? lane.stage : Stage::kIdle;
  }

  void Enter(Lane& lane, Stage stage) {
    MutexLock lock(&monitor.mu);
    lane.stage = stage;
    ++completions_;
    monitor.changed.NotifyAll();
  }

  void Advance(Lane& lane) {
    switch (StageOf(lane)) {
      case Stage::kIdle:
        return;
      case Stage::kEncoding:
        lane.mean.Encode(Rng(context_.seed, "coded", context_.steps_before + lane.step).NextU32(),
                         static_cast<float>(context_.weight));
        return BeginHop(lane, Stage::kToOwners);
      case Stage::kToOwners:
        lane.mean.Average();
        if (lane.mean.has_second_hop()) return BeginHop(lane, Stage::kFromOwners);
        [[fallthrough]];
      case Stage::kFromOwners:
        lane.mean.Decode();
        return Enter(lane, Stage::kIdle);
    }
  }

  void BeginHop(Lane& lane, Stage hop) {
    Enter(lane, hop);
    const Rank self = context_.rank;
    const bool is_first = hop == Stage::kToOwners;
    const Tag tag{Channel::kCollective, lane.number, is_first ? 0U : 1U};
    Done posted = Track(lane, self);  // It keeps the hop open meanwhile.
    // Each member begins with another peer, so that no link gets all messages at once.
    for (int distance = 1; distance < context_.size; ++distance) {
      const Rank peer = (self + distance) % context_.size;
      const Bytes in = is_first ? lane.mean.message_from(peer) : lane.mean.answer_of(peer);
      const Bytes out = is_first ? lane.mean.message_to(peer) : lane.mean.answer_of(self);
      if (!in.empty()) context_.group->Recv(peer, tag, in, Track(lane, peer));
      if (!out.empty()) context_.group->Send(peer, tag, out, Track(lane, peer));
    }
    posted(absl::OkStatus());
  }

  Done Track(Lane& lane, Rank peer) {
    MutexLock lock(&monitor.mu);
    lane.pending.insert(peer);
    return [self = shared_from_this(), &lane, peer](const absl::Status& status) {
      self->Complete(lane, peer, status);
    };
  }

  void Complete(Lane& lane, Rank peer, const absl::Status& status) {
    if (!status.ok()) return Fail(BrokenOff(status, "exchanging with " + MemberName(view_, peer)));
    {
      MutexLock lock(&monitor.mu);
      lane.pending.erase(lane.pending.find(peer));
      ++completions_;
      monitor.changed.NotifyAll();
      if (!lane.pending.empty()) return;
    }
    queue.Post(nullptr, NextTask(lane));
  }

  const ExchangeContext& context_;  // The callbacks must not use it, since they may outlive it.
  const View view_;
  uint64_t completions_ = 0;  // The monitor guards it.
};

CodedTransfers::CodedTransfers(const ExchangeContext& context, Flat values,
                               const std::set<int>& exact)
    : context_(context), shared_(std::make_shared<Shared>(context)) {
  CodedLayout layout =
      LayOutCoded(*context.arena, std::ssize(values), CodedBits(context.spec.encoding),
                  CodedMean::OwnersAmong(context.size), exact);
  tensors_ = layout.tensors;
  for (CodedChunk& chunk : layout.chunks) {
    shared_->lanes.push_back(
        {CodedMean(std::move(chunk), layout.bits, context.rank, context.size, values)});
  }
  context.group->KeepLinks();
}

CodedTransfers::~CodedTransfers() {
  Abort(absl::CancelledError("the exchange has ended"));
  shared_->queue.Close();
}

size_t CodedTransfers::chunk_count() const {
  return shared_->lanes.size();
}

const CodedChunk& CodedTransfers::chunk(size_t index) const {
  return shared_->lanes[index].mean.chunk();
}

absl::Status CodedTransfers::Start(size_t index, uint64_t step) {
  Shared::Lane& lane = shared_->lanes[index];
  {
    MutexLock lock(&shared_->monitor.mu);
    if (!shared_->failure.ok()) return absl::OkStatus();  // Await reports it.
    lane.step = step;
    lane.number = (step + 1) * kCollectivesPerStep + index;
    lane.stage = Shared::Stage::kEncoding;
  }
  if (!context_.device->uses_host_memory())
    return shared_->queue.PostAfter(*context_.stream, shared_->NextTask(lane)).status();
  shared_->queue.Post(nullptr, shared_->NextTask(lane));
  return absl::OkStatus();
}

bool CodedTransfers::finished(size_t index) const {
  MutexLock lock(&shared_->monitor.mu);
  return !shared_->failure.ok() || shared_->lanes[index].stage == Shared::Stage::kIdle;
}

absl::Status CodedTransfers::Await(size_t index, ExchangeStats& stats) {
  const absl::Time start = context_.clock->Now();
  absl::Status status = shared_->Await(shared_->lanes[index]);
  stats.waited += context_.clock->Now() - start;
  if (status.ok()) {
    Count(shared_->lanes[index].mean, stats);
  } else {
    shared_->queue.Close();
  }
  return status;
}

void CodedTransfers::Count(CodedMean& mean, ExchangeStats& stats) const {
  const auto count = [&](Rank peer, Bytes sent, Bytes received) {
    stats.messages_sent += sent.empty() ? 0 : 1;
    stats.bytes_sent += sent.size();
    if (!sent.empty()) CountTraffic(context_, "sent", peer, 1, sent.size());
    if (!received.empty()) CountTraffic(context_, "received", peer, 1, received.size());
  };
  for (Rank peer = 0; peer < context_.size; ++peer) {
    if (peer == context_.rank) continue;
    count(peer, mean.message_to(peer), mean.message_from(peer));
    if (mean.has_second_hop()) count(peer, mean.answer_of(context_.rank), mean.answer_of(peer));
  }
  ++stats.exchanges_done;
  context_.metrics->Add(CounterId::kGossipExchanges, 1, "ok");
}

std::vector<CodedSquares> CodedTransfers::Squares() const {
  std::vector<CodedSquares> by_tensor(static_cast<size_t>(tensors_));
  for (const Shared::Lane& lane : shared_->lanes) lane.mean.AddSquares(by_tensor);
  return by_tensor;
}

void CodedTransfers::Abort(const absl::Status& why) {
  shared_->Fail(why);
}

}  // namespace gg
