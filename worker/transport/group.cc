// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/group.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/transport/link_bound.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

// Few enough not to push the links in use out, even if a Recv stands for every peer.
constexpr absl::Duration kProbeInterval = absl::Milliseconds(250);
constexpr size_t kProbesAtOnce = 4;

absl::Status Closed() {
  return absl::CancelledError("the group was closed");
}

}  // namespace

GroupState::GroupState(absl::string_view job, const View& the_view, Rank own,
                       const TransportOptions& options)
    : job_id(job),
      view(the_view),
      self(own),
      large(IsLargeView(the_view.size())),
      from(the_view.members.size()) {
  const auto peers = static_cast<uint64_t>(LinkBound(view.size()));
  if (large && options.unexpected_bytes <= UINT64_MAX / peers) {
    matching.unexpected_bytes = peers * options.unexpected_bytes;
  }
  for (Rank peer = 0; peer < view.size(); ++peer) {
    if (peer == self) continue;
    from[peer] = std::make_unique<TagMatcher>(PeerName(peer), options.unexpected_bytes, &counters,
                                              &matching, peer);
  }
}

std::string GroupState::PeerName(Rank peer) const {
  return MemberName(view, peer);
}

Group::Group(Loop* loop, std::unique_ptr<GroupState> state, std::unique_ptr<Wire> wire)
    : loop_(loop), state_(std::move(state)), wire_(std::move(wire)), sending_(state_->view.size()) {
  loop_->RunSync([this] {
    wire_->Open();
    if (state_->large) ProbeAwaited();
  });
}

Group::~Group() {
  Enter();
  loop_->Post([this] {
    closing_ = true;
    if (probe_timer_) loop_->CancelTimer(*probe_timer_);
    Enter();  // the wire's closing
    wire_->Close([this] { Leave(); });
    for (auto& matcher : state_->from) {
      if (matcher != nullptr) matcher->End(Closed());
    }
    Leave();
  });
  MutexLock lock(&monitor_.mu);
  RealClock().Await(
      monitor_, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) { return open_ == 0; },
      absl::InfiniteFuture());
}

void Group::Enter() {
  MutexLock lock(&monitor_.mu);
  ++open_;
}

void Group::Leave() {
  MutexLock lock(&monitor_.mu);
  --open_;
  monitor_.changed.NotifyAll();
}

void Group::Begin(Operation operation) {
  Operation* begun = nullptr;
  {
    MutexLock lock(&monitor_.mu);
    ++open_;
    if (free_ == nullptr) free_ = &operations_.emplace_back();
    begun = std::exchange(free_, free_->next_free);
  }
  *begun = std::move(operation);
  loop_->Post([this, begun] { Do(begun); });
}

void Group::End(Operation* operation, absl::Status status) {
  {
    Done once = std::move(operation->done);
    if (once) once(std::move(status));
  }
  MutexLock lock(&monitor_.mu);
  operation->next_free = std::exchange(free_, operation);
  --open_;
  monitor_.changed.NotifyAll();
}

void Group::Do(Operation* operation) {
  const auto [kind, peer, tag] = std::tuple(operation->kind, operation->peer, operation->tag);
  switch (kind) {
    case Operation::Kind::kSend:
      return DoSend(operation);
    case Operation::Kind::kRecv:
      return DoRecv(operation);
    case Operation::Kind::kConnect:
      if (!closing_ && CheckPeer(peer, "Connect", tag).ok()) wire_->Connect(peer);
      break;
    case Operation::Kind::kCancelRecv:
      if (!closing_ && CheckPeer(peer, "CancelRecv", tag).ok()) {
        state_->from[peer]->Cancel(tag);
        Resume(peer);
      }
      break;
    case Operation::Kind::kExpire:
      DoExpire(tag.channel, tag.step);
      break;
  }
  End(operation, absl::OkStatus());
}

absl::Status Group::CheckPeer(Rank peer, absl::string_view operation, Tag tag) const {
  if (peer >= 0 && peer < state_->view.size() && peer != state_->self) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(operation, " of ", DescribeTag(tag), ": rank ", peer, " is ",
                   peer == state_->self ? "this worker itself"
                                        : absl::StrCat("not in the view of ", state_->view.size()),
                   "; peers are the other ranks of the view"));
}

void Group::Send(Rank to, Tag tag, ConstBytes from, Done done) {
  Begin({.kind = Operation::Kind::kSend,
         .peer = to,
         .tag = tag,
         .from = from,
         .into = {},
         .done = std::move(done)});
}

void Group::DoSend(Operation* operation) {
  const Rank to = operation->peer;
  const Tag tag = operation->tag;
  if (absl::Status status = CheckPeer(to, "Send", tag); !status.ok()) return End(operation, status);
  if (closing_) return End(operation, Closed());
  std::vector<Tag>& sending = sending_[to];
  const auto at = std::lower_bound(sending.begin(), sending.end(), tag);
  if (at != sending.end() && *at == tag) {
    return End(operation, absl::AlreadyExistsError(absl::StrCat(
                              "Send of ", DescribeTag(tag), " to ", state_->PeerName(to),
                              ": one with this tag is pending already")));
  }
  sending.insert(at, tag);
  wire_->Send(to, {tag, operation->from, [this, operation](absl::Status status) {
                     OnSent(operation, std::move(status));
                   }});
}

void Group::OnSent(Operation* operation, absl::Status status) {
  std::vector<Tag>& sending = sending_[operation->peer];
  sending.erase(std::lower_bound(sending.begin(), sending.end(), operation->tag));
  if (status.ok()) state_->counters.Sent(operation->from.size());
  End(operation, std::move(status));
}

void Group::Recv(Rank from, Tag tag, Bytes into, Done done) {
  Begin({.kind = Operation::Kind::kRecv,
         .peer = from,
         .tag = tag,
         .from = {},
         .into = into,
         .done = std::move(done)});
}

void Group::DoRecv(Operation* operation) {
  const Rank from = operation->peer;
  if (absl::Status status = CheckPeer(from, "Recv", operation->tag); !status.ok()) {
    return End(operation, status);
  }
  // A message that waits ends the Recv at once, and the group may be gone with it but for this.
  Enter();
  state_->from[from]->Post(operation->tag, operation->into, [this, operation](absl::Status status) {
    End(operation, std::move(status));
  });
  if (!closing_) Resume(from);
  Leave();
}

void Group::Connect(Rank peer) {
  Begin({.kind = Operation::Kind::kConnect, .peer = peer, .from = {}, .into = {}, .done = nullptr});
}

void Group::KeepLinks() {
  if (state_->large) loop_->RunSync([this] { wire_->KeepLinks(); });
}

bool Group::Watch(const PeerWatcher& watcher) {
  if (!state_->large) return false;
  loop_->RunSync([&] {
    state_->matching.watchers.push_back(watcher);
    for (const auto& matcher : state_->from) {
      if (matcher != nullptr) matcher->Replay(watcher);
    }
  });
  return true;
}

void Group::CancelRecv(Rank from, Tag tag) {
  Begin({.kind = Operation::Kind::kCancelRecv,
         .peer = from,
         .tag = tag,
         .from = {},
         .into = {},
         .done = nullptr});
}

void Group::Expire(Channel channel, uint64_t step) {
  Begin({.kind = Operation::Kind::kExpire,
         .tag = {channel, step, 0},
         .from = {},
         .into = {},
         .done = nullptr});
}

void Group::DoExpire(Channel channel, uint64_t step) {
  SharedMatching& matching = state_->matching;
  uint64_t& first = matching.first_live_step[channel];
  first = std::max(first, step);
  // By index: resuming may add to the list.
  for (size_t i = 0; i < matching.active.size() && !closing_; ++i) {
    const Rank peer = matching.active[i];
    state_->from[peer]->Expire(channel, step);
    Resume(peer);
  }
  if (state_->large) RetireIdleMatchers();
}

void Group::Resume(Rank from) {
  wire_->Resume(from);
  for (const Rank peer : std::exchange(state_->matching.crowded_out, {})) wire_->Resume(peer);
}

void Group::RetireIdleMatchers() {
  std::erase_if(state_->matching.active,
                [this](Rank peer) { return state_->from[peer]->Retire(); });
}

void Group::ProbeAwaited() {
  RetireIdleMatchers();
  std::vector<Rank> awaited;
  for (Rank peer = 0; peer < state_->view.size(); ++peer) {
    if (peer == state_->self) continue;
    if (!sending_[peer].empty() || state_->from[peer]->awaited()) awaited.push_back(peer);
  }
  std::rotate(awaited.begin(), std::upper_bound(awaited.begin(), awaited.end(), last_probed_),
              awaited.end());
  awaited.resize(std::min(awaited.size(), kProbesAtOnce));
  for (const Rank peer : awaited) {
    last_probed_ = peer;
    wire_->Probe(peer);
  }
  probe_timer_ = loop_->After(kProbeInterval, [this] { ProbeAwaited(); });
}

absl::Duration Group::Silence(Rank peer, std::optional<Channel> channel) const {
  const bool is_peer = peer >= 0 && peer < state_->view.size() && peer != state_->self;
  if (!is_peer) return absl::InfiniteDuration();
  return std::min(std::max(excused_.Age(), absl::ZeroDuration()),
                  state_->from[peer]->Silence(channel));
}

std::string Group::DescribePeer(Rank peer) const {
  if (peer == state_->self) return "this worker itself";
  if (peer < 0 || peer >= state_->view.size())
    return absl::StrCat("no rank ", peer, " in the view");
  std::string text;
  loop_->RunSync([&] { text = wire_->Describe(peer); });
  return text;
}

bool GroupTable::Contains(absl::string_view job_id, SectionId section) const {
  GroupState* ignored;
  return Find(job_id, section, &ignored) == Verdict::kOpen;
}

GroupTable::Verdict GroupTable::Find(absl::string_view job_id, SectionId section,
                                     GroupState** group) const {
  for (GroupState* open : open_) {
    if (SectionId::Of(open->view) == section && open->job_id == job_id) {
      *group = open;
      return Verdict::kOpen;
    }
  }
  const auto it = newest_.find(job_id);
  return it != newest_.end() && section <= it->second ? Verdict::kGone : Verdict::kNotYet;
}

void GroupTable::Add(GroupState* group) {
  open_.push_back(group);
  SectionId& newest = newest_[group->job_id];
  newest = std::max(newest, SectionId::Of(group->view));
}

void GroupTable::Remove(GroupState* group) {
  std::erase(open_, group);
}

void GroupTable::CountStale(absl::string_view job_id) {
  for (auto it = open_.rbegin(); it != open_.rend(); ++it) {
    if ((*it)->job_id == job_id) return (*it)->counters.DroppedStale();
  }
  if (!open_.empty()) open_.back()->counters.DroppedStale();
}

absl::Status AlreadyJoined(absl::string_view job_id, const View& view) {
  return absl::AlreadyExistsError(
      absl::StrCat("view ", view.number, " of job ", job_id, " is open on this transport already"));
}

absl::Status CheckJoin(const View& view, Rank self, absl::string_view local_address) {
  if (self < 0 || self >= view.size()) {
    return absl::InvalidArgumentError(absl::StrCat("cannot join view ", view.number, ": own rank ",
                                                   self, " is not among its ", view.size(),
                                                   " members"));
  }
  if (view.members[self].address != local_address) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot join view ", view.number, " as rank ", self, ": the view gives it the address '",
        view.members[self].address, "', this transport is '", local_address, "'"));
  }
  return absl::OkStatus();
}

}  // namespace gg
