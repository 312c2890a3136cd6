// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/meetings.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/arena/lazy_device.h"
#include "worker/elastic/all_gather.h"
#include "worker/elastic/dissemination.h"
#include "worker/exchange/average/piecewise_mean.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/finite.h"
#include "worker/transport/member_name.h"
#include "worker/transport/sub_group.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

constexpr uint64_t kPlacesPerStep = 8, kMeetingsPerPlace = 1 << 12;
// Above all meetings. A member that stops gossips this plus the step as its next meeting.
constexpr uint64_t kStoppedMeeting = uint64_t{1} << 56;
// Above those: the meetings after the final average.
constexpr uint64_t kFinalMeeting = uint64_t{1} << 57;
constexpr uint64_t kExitedMeeting = uint64_t{1} << 58;
// The collective numbers of one meeting.
constexpr uint64_t kArrivalPass = 0, kConfirmationPass = 1, kMeanPass = 2, kStopPass = 3;
constexpr uint64_t kGatherPass = 4, kPairPass = 5;
static_assert(kPairPass < trade_steps::kPerMeeting);
static_assert(kExitedMeeting * trade_steps::kPerMeeting <= trade_steps::kFirstStatePost);
constexpr absl::Duration kMeetingPoll = absl::Milliseconds(50);
// The gossip that a member has moved on may overtake its last message.
constexpr absl::Duration kOvertakingTime = absl::Seconds(5);
constexpr size_t kMaxMembersNamed = 4;

// A group with all its messages on Channel::kTrade. It lives until its last operation has ended.
class TradeChannel final : public PeerGroup, public std::enable_shared_from_this<TradeChannel> {
 public:
  explicit TradeChannel(PeerGroup& group) : group_(group) {}
  const View& view() const override { return group_.view(); }
  Rank self() const override { return group_.self(); }
  void Send(Rank to, Tag tag, ConstBytes from, Done done) override {
    group_.Send(to, Moved(tag), from, Holding(std::move(done)));
  }
  void Recv(Rank from, Tag tag, Bytes into, Done done) override {
    group_.Recv(from, Moved(tag), into, Holding(std::move(done)));
  }
  void Connect(Rank peer) override { group_.Connect(peer); }
  void CancelRecv(Rank from, Tag tag) override { group_.CancelRecv(from, Moved(tag)); }
  void Expire(Channel /*channel*/, uint64_t step) override { group_.Expire(Channel::kTrade, step); }
  absl::Duration ViewSilence() const override { return group_.ViewSilence(); }
  PeerStats stats() const override { return group_.stats(); }
  std::string DescribePeer(Rank peer) const override { return group_.DescribePeer(peer); }

 private:
  static Tag Moved(Tag tag) { return {Channel::kTrade, tag.step, tag.block}; }
  Done Holding(Done done) {
    return [self = shared_from_this(), held = std::make_unique<Done>(std::move(done))](
               absl::Status status) { (*held)(std::move(status)); };
  }

  PeerGroup& group_;
};

std::string MembersWhere(const View& view, const std::vector<uint64_t>& meetings,
                         absl::FunctionRef<bool(uint64_t)> matches) {
  std::vector<std::string> names;
  for (Rank rank = 0; rank < view.size(); ++rank) {
    if (matches(meetings[static_cast<size_t>(rank)])) names.push_back(MemberName(view, rank));
  }
  return names.empty() ? "" : FirstNames(names, kMaxMembersNamed);
}

}  // namespace

ScriptMeetings::ScriptMeetings(PeerGroup& group, ProgressGossip& gossip, Clock& clock,
                               std::function<absl::Status()> may_continue)
    : group_(std::make_shared<TradeChannel>(group)),
      gossip_(gossip),
      clock_(clock),
      may_continue_(std::move(may_continue)) {}

void ScriptMeetings::Reach(uint64_t step, Place place) {
  MoveTo((step * kPlacesPerStep + static_cast<uint64_t>(place)) * kMeetingsPerPlace);
}

void ScriptMeetings::MoveTo(uint64_t meeting) {
  meeting_ = std::max(meeting_, meeting);
  gossip_.Raise(ProgressGossip::kMeeting, meeting_);
}

bool ScriptMeetings::AnyIsInterrupted() const {
  return std::ranges::max(gossip_.Values(ProgressGossip::kInterrupted)) > 0;
}

absl::Status ScriptMeetings::CheckNotAborted() {
  GG_RETURN_IF_ERROR(mean_.aborted());
  if (has_fallback_ && AnyIsInterrupted()) return absl::UnavailableError("a member is missing");
  return may_continue_();
}

absl::Status ScriptMeetings::CheckAllCanCome(uint64_t slack) {
  GG_RETURN_IF_ERROR(CheckNotAborted());
  const std::string past =
      MembersWhere(group_->view(), gossip_.Values(ProgressGossip::kMeeting),
                   [&](uint64_t meeting) { return meeting > meeting_ + slack; });
  if (past.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(past, " continued without that call"));
}

std::string ScriptMeetings::MembersBehind() const {
  return MembersWhere(group_->view(), gossip_.Values(ProgressGossip::kMeeting),
                      [this](uint64_t meeting) { return meeting < meeting_; });
}

absl::Status ScriptMeetings::Barrier(uint64_t pass, absl::Duration timeout, bool while_others_move,
                                     OnStall on_stall) {
  absl::Status hopeless = CheckAllCanCome(0);
  GG_RETURN_IF_ERROR(hopeless);
  absl::Time deadline = clock_.Now() + timeout;
  std::vector<uint64_t> seen;
  Dissemination among_all(*group_, clock_, "waiting for the other scripts", [&] {
    // A member may complete a lone barrier, and say so, before a third one's message is here.
    hopeless = CheckAllCanCome(while_others_move ? 1 : 0);
    const std::vector<uint64_t> places = gossip_.Values(ProgressGossip::kMeeting);
    const absl::Time now = clock_.Now();
    if (while_others_move && std::exchange(seen, places) != places) deadline = now + timeout;
    if (on_stall && now >= deadline - timeout + kStallTime && !MembersBehind().empty())
      std::exchange(on_stall, nullptr)(MembersBehind());
    if (now >= deadline) deadline = now + timeout - group_->ViewSilence();
    return hopeless.ok() && now < deadline ? now + kMeetingPoll : absl::InfinitePast();
  });
  absl::Status met = among_all.GoRound(
      meeting_ * trade_steps::kPerMeeting + pass, absl::InfiniteFuture(),
      [] { return Dissemination::Message(); },
      [](const Dissemination::Message&) { return absl::OkStatus(); });
  if (!absl::IsDeadlineExceeded(met)) return met;
  GG_RETURN_IF_ERROR(hopeless);
  const std::string behind = MembersBehind();
  if (behind.empty()) return met;
  return absl::DeadlineExceededError(absl::StrCat(behind, " did not get there in time"));
}

// No data is sent before all are here. Twice: who comes after the others have given up finds all
// their messages of the first time.
absl::Status ScriptMeetings::Assemble(absl::Duration timeout) {
  GG_RETURN_IF_ERROR(Barrier(kArrivalPass, timeout));
  return Barrier(kConfirmationPass, timeout);
}

bool ScriptMeetings::IsInterruption(const absl::Status& error) {
  if (error.ok()) return false;
  if (!mean_.aborted().ok() || !may_continue_().ok()) return true;
  if (absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error)) return true;
  return absl::IsFailedPrecondition(error) && AnyIsInterrupted();
}

void ScriptMeetings::AnnounceInterruption() {
  gossip_.Raise(ProgressGossip::kInterrupted, 1);
}

void ScriptMeetings::Leave(const absl::Status& outcome) {
  if (IsInterruption(outcome)) AnnounceInterruption();
  MoveTo(meeting_ + 1);
  group_->Expire(Channel::kTrade, meeting_ * trade_steps::kPerMeeting);
}

absl::Status ScriptMeetings::Mean(PeerGroup& group, Device& device, ParamArena& arena,
                                  absl::Duration timeout) {
  const Flat weights = arena.weights(), buffers = arena.buffers();
  if (AveragesInPieces(device, arena)) {
    BlockingMean::Outcome outcome;
    const PiecewiseMean pieces{
        mean_, device, group, clock_, meeting_ * trade_steps::kPerMeeting + kMeanPass, timeout};
    const absl::Status status = pieces.Run({weights, buffers}, outcome).status();
    return IsDiverged(status) ? absl::AbortedError(status.message()) : status;
  }
  for (const Flat part : {weights, buffers}) GG_RETURN_IF_ERROR(MakeCurrent(device, {}, part));
  GG_ASSIGN_OR_RETURN(const Flat values,
                      mean_.Prepare(device, group, weights.size() + buffers.size()));
  std::ranges::copy(buffers, std::ranges::copy(weights, values.begin()).out);
  GG_RETURN_IF_ERROR(
      mean_.Run(clock_, meeting_ * trade_steps::kPerMeeting + kMeanPass, clock_.Now() + timeout)
          .status);
  if (!AllFinite(values)) return absl::AbortedError("a member's weights are not finite");
  std::ranges::copy(values.first(weights.size()), weights.begin());
  std::ranges::copy(values.subspan(weights.size()), buffers.begin());
  return absl::OkStatus();
}

absl::Status ScriptMeetings::Average(Device& device, ParamArena& arena, absl::Duration timeout) {
  absl::Status status = Assemble(timeout);
  if (status.ok()) status = Mean(*group_, device, arena, timeout);
  mean_.Release();
  Leave(status);
  return status;
}

absl::Status ScriptMeetings::AverageAmong(const std::vector<Rank>& members, Device& device,
                                          ParamArena& arena, absl::Duration timeout) {
  absl::Status status;
  if (std::ranges::contains(members, group_->self())) {
    GG_ASSIGN_OR_RETURN(std::shared_ptr<SubGroup> some, SubGroup::Create(*group_, members, {}));
    status = Mean(*subgroups_.emplace_back(std::move(some)), device, arena, timeout);
    mean_.Release();
  }
  Leave(status);
  return status;
}

absl::StatusOr<std::vector<std::string>> ScriptMeetings::Gather(std::string own,
                                                                absl::Duration timeout) {
  const absl::Status assembled = Assemble(timeout);
  if (assembled.ok()) return GatherAtOnce(std::move(own), timeout);
  Leave(assembled);
  return assembled;
}

absl::StatusOr<std::vector<std::string>> ScriptMeetings::GatherAtOnce(std::string own,
                                                                      absl::Duration timeout) {
  absl::StatusOr<std::vector<std::string>> all =
      AllGather(*group_, clock_, meeting_ * trade_steps::kPerMeeting + kGatherPass, std::move(own),
                timeout, [this] { return CheckNotAborted(); });
  Leave(all.status());
  return all;
}

absl::StatusOr<ScriptMeetings::Survivors> ScriptMeetings::GatherAmongSurvivors(
    const std::string& own, absl::Duration timeout) {
  has_fallback_ = true;
  const absl::Status assembled = Assemble(timeout);
  absl::StatusOr<std::vector<std::string>> all =
      assembled.ok() ? AllGather(*group_, clock_, meeting_ * trade_steps::kPerMeeting + kGatherPass,
                                 own, timeout, [this] { return CheckNotAborted(); })
                     : assembled;
  has_fallback_ = false;
  absl::StatusOr<Survivors> survivors;
  if (all.ok()) {
    survivors = Survivors{*std::move(all), group_->self()};
  } else if (IsInterruption(all.status()) && !absl::IsDeadlineExceeded(all.status())) {
    AnnounceInterruption();
    survivors = GatherInPairs(own, timeout);
  } else {
    survivors = all.status();
  }
  Leave(survivors.status());
  return survivors;
}

// All take their peers in rising order, so no two wait for each other.
absl::StatusOr<ScriptMeetings::Survivors> ScriptMeetings::GatherInPairs(const std::string& own,
                                                                        absl::Duration timeout) {
  Survivors survivors;
  const Rank self = group_->self();
  for (Rank peer = 0; peer < group_->view().size(); ++peer) {
    if (peer == self) {
      survivors.self = static_cast<Rank>(survivors.parts.size());
      survivors.parts.push_back(own);
      continue;
    }
    GG_ASSIGN_OR_RETURN(const std::shared_ptr<SubGroup> pair,
                        SubGroup::Create(*group_, {self, peer}, {}));
    absl::Time last_here = clock_.Now();
    const auto may_wait = [&] {
      if (gossip_.Values(ProgressGossip::kMeeting)[static_cast<size_t>(peer)] <= meeting_)
        last_here = clock_.Now();
      if (clock_.Now() < last_here + kOvertakingTime) return may_continue_();
      return absl::FailedPreconditionError(
          absl::StrCat(MemberName(group_->view(), peer), " continued without that call"));
    };
    absl::StatusOr<std::vector<std::string>> both = AllGather(
        *pair, clock_, meeting_ * trade_steps::kPerMeeting + kPairPass, own, timeout, may_wait);
    if (absl::IsUnavailable(both.status())) continue;
    GG_RETURN_IF_ERROR(both.status());
    survivors.parts.push_back(std::move(both->back()));
  }
  return survivors;
}

absl::Status ScriptMeetings::AwaitAll(absl::Duration timeout, OnStall on_stall) {
  absl::Status status =
      Barrier(kArrivalPass, timeout, /*while_others_move=*/true, std::move(on_stall));
  if (IsInterruption(status)) AnnounceInterruption();
  MoveTo(meeting_ + 1);
  return status;
}

absl::Status ScriptMeetings::AgreeToStop(absl::Duration timeout) {
  return Barrier(kStopPass, timeout);
}

void ScriptMeetings::EndTraining() {
  MoveTo(kFinalMeeting);
}

void ScriptMeetings::AnnounceExit() {
  gossip_.Raise(ProgressGossip::kMeeting, kExitedMeeting);
  gossip_.Flush();
}

bool ScriptMeetings::IsLost(Rank rank) {
  struct Answer {
    Monitor monitor;
    bool lost = false;
  };
  const auto answer = std::make_shared<Answer>();
  constexpr Tag kNever{Channel::kTrade, kNeverSent, 0};
  group_->Recv(rank, kNever, {}, [answer](const absl::Status& end) {
    MutexLock lock(&answer->monitor.mu);
    answer->lost = absl::IsUnavailable(end);
    answer->monitor.changed.NotifyAll();
  });
  bool lost = false;
  {
    MutexLock lock(&answer->monitor.mu);
    lost = clock_.Await(
        answer->monitor, [&] { return answer->lost; }, clock_.Now() + 2 * kMeetingPoll);
  }
  group_->CancelRecv(rank, kNever);
  return lost &&
         gossip_.Values(ProgressGossip::kMeeting)[static_cast<size_t>(rank)] < kExitedMeeting;
}

void ScriptMeetings::AnnounceStop(uint64_t step) {
  gossip_.Raise(ProgressGossip::kMeeting, kStoppedMeeting + step);
}

std::optional<uint64_t> ScriptMeetings::AnnouncedStop() const {
  std::vector<uint64_t> meetings = gossip_.Values(ProgressGossip::kMeeting);
  std::erase_if(meetings, [](uint64_t meeting) {
    return meeting < kStoppedMeeting || meeting >= kFinalMeeting;
  });
  if (meetings.empty()) return std::nullopt;
  return std::ranges::min(meetings) - kStoppedMeeting;
}

}  // namespace gg
