// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/all_gather.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"
#include "worker/elastic/model_handover.h"
#include "worker/transport/broken_off.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

constexpr size_t kGatherPieceBytes = 1 << 20;  // each one that arrives shows progress
constexpr absl::Duration kGatherPoll = absl::Milliseconds(50);

// Shared with the transport's callbacks, so that the memory outlives a failure.
struct GatherState {
  std::deque<std::string> parts;  // the i-th is that of rank self + i
  std::deque<std::string> sizes;  // the headers of all rounds
  Monitor monitor;                // guards the rest
  size_t pending = 0;
  absl::Status failed;
};

// Sends to one peer while it receives from another.
class GatherRound {
 public:
  GatherRound(PeerGroup& group, std::shared_ptr<GatherState> state, uint64_t pass, int reach)
      : group_(group),
        state_(std::move(state)),
        to_((group.self() + group.view().size() - reach) % group.view().size()),
        from_((group.self() + reach) % group.view().size()),
        sent_{Channel::kTrade, pass, 0},
        expected_(sent_) {}

  ~GatherRound() {
    if (complete_) return;
    while (expected_.block-- > 0) group_.CancelRecv(from_, expected_);
  }

  void Send(std::string& bytes) {
    for (const Bytes piece : Pieces(bytes)) {
      group_.Send(to_, sent_, piece, Counted(to_));
      ++sent_.block;
    }
  }

  void Receive(std::string& bytes) {
    for (const Bytes piece : Pieces(bytes)) {
      group_.Recv(from_, expected_, piece, Counted(from_));
      ++expected_.block;
    }
  }

  absl::Status Await(Clock& clock, absl::Duration timeout,
                     absl::FunctionRef<absl::Status()> may_continue) {
    GatherState& state = *state_;
    absl::Time deadline = clock.Now() + timeout;
    while (clock.Now() < deadline || group_.ViewSilence() < timeout) {
      {
        MutexLock lock(&state.monitor.mu);
        const size_t before = state.pending;
        clock.Await(
            state.monitor, [&] { return state.pending == 0 || !state.failed.ok(); },
            clock.Now() + kGatherPoll);
        GG_RETURN_IF_ERROR(state.failed);
        complete_ = state.pending == 0;
        if (complete_) return absl::OkStatus();
        if (state.pending < before) deadline = clock.Now() + timeout;
      }
      GG_RETURN_IF_ERROR(may_continue());
    }
    return absl::DeadlineExceededError(absl::StrCat(
        "nothing from ", MemberName(group_.view(), from_), ", which may be waiting for others"));
  }

 private:
  static std::vector<Bytes> Pieces(std::string& bytes) {
    const Bytes all(reinterpret_cast<uint8_t*>(bytes.data()), bytes.size());
    std::vector<Bytes> pieces;
    for (size_t at = 0; at < all.size(); at += kGatherPieceBytes)
      pieces.push_back(all.subspan(at, kGatherPieceBytes));
    return pieces;
  }

  Done Counted(Rank peer) {
    complete_ = false;
    MutexLock lock(&state_->monitor.mu);
    ++state_->pending;
    return [state = state_, view = &group_.view(), peer](const absl::Status& status) {
      MutexLock done(&state->monitor.mu);
      --state->pending;
      if (absl::IsCancelled(status)) {  // the view may be gone
        state->failed.Update(absl::AbortedError("the view is over"));
      } else if (!status.ok()) {
        state->failed.Update(BrokenOff(status, MemberName(*view, peer)));
      }
      state->monitor.changed.NotifyAll();
    };
  }

  PeerGroup& group_;
  const std::shared_ptr<GatherState> state_;
  const Rank to_, from_;
  Tag sent_, expected_;
  bool complete_ = true;
};

}  // namespace

absl::StatusOr<std::vector<std::string>> AllGather(PeerGroup& group, Clock& clock, uint64_t pass,
                                                   std::string own, absl::Duration timeout,
                                                   absl::FunctionRef<absl::Status()> may_continue) {
  const int size = group.view().size();
  const auto state = std::make_shared<GatherState>();
  state->parts.push_back(std::move(own));
  for (int reach = 1; reach < size; reach *= 2) {
    const auto count = static_cast<size_t>(std::min(reach, size - reach));
    GatherRound round(group, state, pass, reach);
    std::string& own_sizes = state->sizes.emplace_back(count * sizeof(uint64_t), '\0');
    auto* write = reinterpret_cast<uint8_t*>(own_sizes.data());
    for (size_t i = 0; i < count; ++i)
      PutLittleEndian(write, state->parts[i].size(), sizeof(uint64_t));
    std::string& sizes = state->sizes.emplace_back(count * sizeof(uint64_t), '\0');
    round.Receive(sizes);
    round.Send(own_sizes);
    GG_RETURN_IF_ERROR(round.Await(clock, timeout, may_continue));
    const auto* read = reinterpret_cast<const uint8_t*>(sizes.data());
    for (size_t i = 0; i < count; ++i) {
      const uint64_t bytes = TakeLittleEndian(read, sizeof(uint64_t));
      if (bytes > kMaxExtraStateBytes) {
        return absl::ResourceExhaustedError(
            absl::StrCat("a member sends ", bytes, " bytes; the limit is ", kMaxExtraStateBytes));
      }
      round.Receive(state->parts.emplace_back(bytes, '\0'));
      round.Send(state->parts[i]);
    }
    GG_RETURN_IF_ERROR(round.Await(clock, timeout, may_continue));
  }
  std::vector<std::string> parts(std::make_move_iterator(state->parts.begin()),
                                 std::make_move_iterator(state->parts.end()));
  std::rotate(parts.begin(), parts.end() - group.self(), parts.end());
  return parts;
}

}  // namespace gg
