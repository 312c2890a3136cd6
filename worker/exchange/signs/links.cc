// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/links.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "platform/affinity.h"
#include "worker/transport/member_name.h"
#include "worker/transport/short_messages.h"

namespace gg {
namespace {

constexpr int kSignLaneShift = 8;  // The lower blocks of a tag also have other uses.
// Any other note is the number of messages that its sender has sent.
constexpr uint64_t kLeavingNote = std::numeric_limits<uint64_t>::max();

// A member may fall behind by so many answers, or by more if they fit into so many bytes.
constexpr size_t kMinBacklog = 32, kBacklogBytes = 256 << 20, kMaxBacklog = 4096;
// A completion must not block, and an answer to so many bytes takes a fraction of a millisecond.
constexpr size_t kMaxInlineBytes = 256 << 10;

size_t LargestSignMessage(const SignLayout& layout, const SignRoles& roles, size_t members) {
  size_t bytes = 0;
  for (const BlockRange strip : roles.strips)
    bytes = std::max(bytes, SignMessage::CapacityFor(layout, strip, members));
  return bytes;
}

}  // namespace

SignLinks::SignLinks(const ExchangeContext& context, std::shared_ptr<const SignLayout> layout)
    : group_(*context.group),
      clock_(*context.clock),
      layout_(std::move(layout)),
      roles_(context, *layout_),
      rank_(context.rank),
      size_(static_cast<size_t>(context.size)),
      norm_limit_(context.spec.norm_limit),
      capacity_(LargestSignMessage(*layout_, roles_, size_)),
      max_backlog_(
          std::clamp(kBacklogBytes / capacity_ / roles_.owners.size(), kMinBacklog, kMaxBacklog)),
      pool_(std::make_shared<SignMessagePool>(capacity_, 3 * size_)),
      answers_(roles_.owners.size()) {
  for (size_t owner = 0; owner < roles_.owners.size(); ++owner) {
    const Rank server = roles_.server(owner, rank_);
    streams_.push_back({.peer = server == rank_ ? roles_.owners[owner] : server});
  }
}

Tag SignLinks::TagOf(Lane lane, size_t owner, uint64_t number) const {
  uint32_t block = static_cast<uint32_t>(lane) | (lane == Lane::kNote ? 0 : kMayBeShort);
  // Without gateways, the ranks already tell the owner.
  if (roles_.has_gateways()) block |= static_cast<uint32_t>(owner) << kSignLaneShift;
  return {Channel::kExchange, number, block};
}

SignLinks::Service SignLinks::MakeService(size_t owner, double model_norm) const {
  std::vector<BlockRange> strips;
  for (size_t f = 0; f < roles_.fragments(); ++f) strips.push_back(roles_.strip(f, owner));
  const std::vector<SignSender> senders = roles_.SendersOf(owner, rank_);
  // By all members, not by those included: the mean of the replicas then stays what it was.
  const float factor = Owns(owner) ? 1 / static_cast<float>(size_) : 1;
  Service service = {
      SignOwner(layout_, std::move(strips), senders, factor, norm_limit_, model_norm)};
  for (Rank from = 0; from < std::ssize(senders); ++from) {
    if (from != rank_ && senders[from].members > 0) service.clients[from].role = senders[from];
  }
  return service;
}

void SignLinks::Start(double model_norm) {
  group_.KeepLinks();
  MutexLock lock(&monitor_.mu);
  for (size_t owner = 0; owner < roles_.owners.size(); ++owner) {
    if (!Owns(owner)) ExpectAnswer(owner);
    if (roles_.server(owner, rank_) == rank_)
      services_.emplace(owner, MakeService(owner, model_norm));
  }
  for (const auto& [owner, service] : services_) {
    for (const auto& [from, client] : service.clients) {
      ExpectMessage(owner, from);
      ExpectNote(owner, from);
    }
  }
}

bool SignLinks::IsValid(const SignMessage& message, size_t owner, size_t verdicts) const {
  const SignHeader header = message.header();
  return header.kind <= SignHeader::kUniting && header.fragment < roles_.fragments() &&
         message.Holds(*layout_, roles_.strip(header.fragment, owner), verdicts);
}

void SignLinks::Fail(Rank peer, const absl::Status& why) {
  state_.error.Update(absl::UnavailableError(
      absl::StrCat("sign-mean with ", MemberName(group_.view(), peer), ": ", why.message())));
  monitor_.changed.NotifyAll();
}

void SignLinks::CountSent(Rank to, const SignMessage& message) {
  ++traffic_[to].messages_sent;
  traffic_[to].bytes_sent += message.bytes().size();
}

void SignLinks::CountReceived(Rank from, const SignMessage& message) {
  ++traffic_[from].messages_received;
  traffic_[from].bytes_received += message.bytes().size();
}

std::map<Rank, CollectiveTraffic> SignLinks::TakeTraffic() {
  MutexLock lock(&monitor_.mu);
  return std::exchange(traffic_, {});
}

void SignLinks::Send(SignHeader header, SignSlot own) {
  const size_t owners = roles_.owners.size();
  {
    MutexLock lock(&monitor_.mu);
    ++sent_;
    for (AnswerStream& stream : streams_) stream.answered = false;
  }
  for (size_t i = 1; i <= owners; ++i) {
    // Each member begins with another owner, so that no link gets all at once.
    const size_t owner = (static_cast<size_t>(rank_) + i) % owners;
    const std::shared_ptr<SignMessage> message = pool_->Take();
    {
      SignMessage::Writer writer(*layout_, *message, header);
      const BlockRange strip = roles_.strip(header.fragment, owner);
      for (size_t block = strip.begin; block < strip.end; ++block)
        writer.Write(block, {*layout_, own, block});
    }
    MutexLock lock(&monitor_.mu);
    if (services_.contains(owner)) {
      services_.at(owner).sums.Receive(rank_, message);
    } else {
      SendMessage(owner, message);
    }
  }
  Wake();
}

void SignLinks::SendMessage(size_t owner, const std::shared_ptr<const SignMessage>& message) {
  AnswerStream& stream = streams_[owner];
  CountSent(stream.peer, *message);
  // A failure shows as an answer that fails or does not come.
  group_.Send(stream.peer, TagOf(Lane::kMessage, owner, stream.sent++), message->bytes(),
              [message](const absl::Status&) {});
}

void SignLinks::TellServer(size_t owner, uint64_t note) {
  services_.contains(owner) ? OnNote(owner, rank_, note) : SendNote(owner, note);
}

void SignLinks::SendNote(size_t owner, uint64_t note) {
  auto lent = std::make_unique<uint64_t>(note);
  const ConstBytes bytes(reinterpret_cast<const uint8_t*>(lent.get()), sizeof(note));
  group_.Send(streams_[owner].peer, TagOf(Lane::kNote, owner, streams_[owner].notes++), bytes,
              [lent = std::move(lent)](const absl::Status&) {});
}

void SignLinks::Hurry() {
  {
    MutexLock lock(&monitor_.mu);
    for (size_t owner = 0; owner < streams_.size(); ++owner) {
      if (!streams_[owner].answered) TellServer(owner, sent_);
    }
  }
  Wake();
}

void SignLinks::Leave() {
  {
    MutexLock lock(&monitor_.mu);
    for (size_t owner = 0; owner < streams_.size(); ++owner) {
      if (!streams_[owner].ended) TellServer(owner, kLeavingNote);
    }
  }
  Wake();
}

void SignLinks::ExpectAnswer(size_t owner) {
  const std::shared_ptr<SignMessage> answer = pool_->Take();
  const Rank peer = streams_[owner].peer;
  group_.Recv(peer, TagOf(Lane::kAnswer, owner, streams_[owner].received++), answer->room(),
              [self = shared_from_this(), owner, peer, answer](absl::Status status) {
                if (absl::IsCancelled(status)) return;  // the group is being destroyed
                const SignHeader::Kind kind = answer->header().kind;
                if (status.ok() && kind != SignHeader::kEnd && kind != SignHeader::kDropped &&
                    !self->IsValid(*answer, owner, self->size_)) {
                  status = absl::DataLossError("its answer is malformed");
                }
                const bool is_gateway = self->roles_.server(owner, self->rank_) == self->rank_;
                if (MutexLock lock(&self->monitor_.mu); status.ok()) {
                  self->CountReceived(peer, *answer);
                  self->Broadcast(owner, answer);
                  if (!self->streams_[owner].ended) self->ExpectAnswer(owner);
                } else {
                  self->streams_[owner].ended = true;
                  self->Fail(peer, status);
                  if (is_gateway) self->Broadcast(owner, self->Marker(SignHeader::kEnd));
                }
                if (is_gateway) self->Wake();
              });
}

void SignLinks::OnAnswer(size_t owner, std::shared_ptr<const SignMessage> answer) {
  monitor_.changed.NotifyAll();
  const SignHeader::Kind kind = answer->header().kind;
  streams_[owner].ended = kind == SignHeader::kEnd || kind == SignHeader::kDropped;
  if (kind == SignHeader::kEnd) {
    state_.over = true;
  } else if (kind == SignHeader::kDropped || answers_[owner].size() >= max_backlog_) {
    state_.behind = true;
    answers_.assign(answers_.size(), {});
    Fail(roles_.owners[owner], absl::UnavailableError(absl::StrCat(
                                   "this worker has fallen ", max_backlog_, " answers behind")));
  } else if (!state_.behind) {
    streams_[owner].answered |= answer->verdict(rank_) != SignVerdict::kAbsent;
    answers_[owner].push_back(std::move(answer));
  }
}

SignLinks::State SignLinks::Await(absl::FunctionRef<bool(const AnswerStream&)> is_done,
                                  absl::FunctionRef<bool()> gives_up, absl::Time since,
                                  absl::Duration timeout, bool extends) {
  const auto ready = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
    return gives_up() || std::ranges::all_of(streams_, is_done);
  };
  for (absl::Time deadline = since + timeout;;) {
    const bool ended = clock_.Await(monitor_, ready, deadline);
    State state = state_;
    absl::Duration silence = absl::InfiniteDuration();
    for (size_t owner = 0; owner < streams_.size(); ++owner) {
      if (is_done(streams_[owner])) continue;
      const Rank peer = streams_[owner].peer;
      for (const Rank rank : {roles_.owners[owner], peer}) {
        if (std::ranges::count(state.missing, rank) == 0) state.missing.push_back(rank);
      }
      if (peer != rank_) silence = std::min(silence, group_.Silence(peer, Channel::kExchange));
    }
    // A gateway is silent while its sum and the answer cross the slow link.
    if (roles_.has_gateways()) silence = group_.OwnSilence(Channel::kExchange);
    if (ended || !extends || silence >= timeout) return state;
    deadline = clock_.Now() + timeout - silence;
  }
}

SignLinks::State SignLinks::AwaitAnswers(absl::Time since, absl::Duration timeout, bool extends) {
  MutexLock lock(&monitor_.mu);
  return Await([](const AnswerStream& stream) { return stream.answered; },
               [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
                 return state_.over || !state_.error.ok();
               },
               since, timeout, extends);
}

SignLinks::State SignLinks::AwaitEnds(absl::Duration timeout) {
  MutexLock lock(&monitor_.mu);
  return Await([](const AnswerStream& stream) { return stream.ended; }, [] { return false; },
               clock_.Now(), timeout, /*extends=*/true);
}

SignLinks::Answers SignLinks::TakeAnswers() {
  MutexLock lock(&monitor_.mu);
  return std::exchange(answers_, Answers(answers_.size()));
}

void SignLinks::Abort(const absl::Status& why) {
  MutexLock lock(&monitor_.mu);
  aborted_.Update(why);
  state_.error.Update(why);
  monitor_.changed.NotifyAll();
}

absl::Status SignLinks::aborted() {
  MutexLock lock(&monitor_.mu);
  return aborted_;
}

void SignLinks::StopWaiting() {
  MutexLock lock(&monitor_.mu);
  state_.over = true;
  monitor_.changed.NotifyAll();
}

void SignLinks::ExpectMessage(size_t owner, Rank from) {
  Client& client = services_.at(owner).clients.at(from);
  const size_t verdicts = client.role.is_gateway() ? size_ : 0;
  const std::shared_ptr<SignMessage> message = pool_->Take();
  group_.Recv(from, TagOf(Lane::kMessage, owner, client.received++), message->room(),
              [self = shared_from_this(), owner, from, verdicts, message](absl::Status status) {
                if (absl::IsCancelled(status)) return;
                if (status.ok() && !self->IsValid(*message, owner, verdicts))
                  status = absl::DataLossError("its message is malformed");
                if (MutexLock lock(&self->monitor_.mu); status.ok()) {
                  self->CountReceived(from, *message);
                  self->services_.at(owner).sums.Receive(from, message);
                } else if (absl::IsUnavailable(status)) {
                  // If it is alive, it asks for a new view.
                  self->services_.at(owner).sums.Lose(from);
                } else {
                  self->Fail(from, status);
                }
                self->Wake();
              });
}

void SignLinks::ExpectNote(size_t owner, Rank from) {
  Client& client = services_.at(owner).clients.at(from);
  group_.Recv(from, TagOf(Lane::kNote, owner, client.notes++),
              {reinterpret_cast<uint8_t*>(&client.note), sizeof(client.note)},
              [self = shared_from_this(), owner, from, &client](const absl::Status& status) {
                if (absl::IsCancelled(status) || absl::IsUnavailable(status)) return;
                {
                  MutexLock lock(&self->monitor_.mu);
                  if (!status.ok()) return self->Fail(from, status);
                  self->OnNote(owner, from, client.note);
                  if (!self->services_.at(owner).ending) self->ExpectNote(owner, from);
                }
                self->Wake();
              });
}

void SignLinks::OnNote(size_t owner, Rank from, uint64_t note) {
  Service& service = services_.at(owner);
  if (note != kLeavingNote) {
    service.sums.Hurry(from, note);
  } else if (!std::exchange(service.ending, true) && !Owns(owner)) {
    SendNote(owner, kLeavingNote);
  }
}

void SignLinks::Wake() {
  if (MutexLock lock(&monitor_.mu); services_.empty() || std::exchange(serving_, true)) return;
  const auto serve = [self = shared_from_this()](const absl::Status&) {
    self->Serve(UsableCpus());
  };
  if (capacity_ * size_ <= kMaxInlineBytes || thread_.Post(nullptr, serve) == 0) Serve(/*cpus=*/1);
}

void SignLinks::Serve(int cpus) {
  MutexLock lock(&monitor_.mu);
  for (bool has_sent = true; has_sent;) {
    has_sent = false;
    for (auto& [owner, service] : services_) has_sent |= ServeOnce(owner, service, cpus);
  }
  serving_ = false;
}

bool SignLinks::IsCongested(const Service& service) const {
  size_t busy = 0;
  for (const auto& [rank, client] : service.clients)
    busy += client.in_flight > 0 ? client.role.members : 0;
  return 2 * busy >= size_;
}

bool SignLinks::ServeOnce(size_t owner, Service& service, int cpus) {
  if (streams_[owner].ended) return false;
  if (service.ending) {
    if (Owns(owner)) Broadcast(owner, Marker(SignHeader::kEnd));
    return Owns(owner);
  }
  if (!service.unanswered.empty()) {
    if (!service.sums.IsHurried() || std::exchange(service.has_hurried, true)) return false;
    SendNote(owner, streams_[owner].sent);
    return true;
  }
  // On a link that is full, messages gather for one answer instead of each getting its own.
  if (Owns(owner) && IsCongested(service)) return false;
  std::optional<SignOwner::Batch> batch = service.sums.TakeDue();
  if (!batch.has_value()) return false;
  monitor_.mu.Unlock();
  const std::shared_ptr<SignMessage> sum = pool_->Take();
  service.sums.Answer(*batch, cpus, *sum);
  batch->included.clear();
  monitor_.mu.Lock();
  for (const Rank from : batch->senders) {
    if (from != rank_) ExpectMessage(owner, from);
  }
  if (Owns(owner)) {
    Broadcast(owner, sum);
  } else {
    service.unanswered = std::move(batch->senders);
    service.has_hurried = false;
    SendMessage(owner, sum);
  }
  return true;
}

std::shared_ptr<const SignMessage> SignLinks::Marker(SignHeader::Kind kind) const {
  const auto marker = std::make_shared<SignMessage>(sizeof(SignHeader));
  const SignMessage::Writer writer(*layout_, *marker, {.kind = kind});
  return marker;
}

void SignLinks::Broadcast(size_t owner, const std::shared_ptr<const SignMessage>& answer) {
  if (!services_.contains(owner)) return OnAnswer(owner, answer);
  Service& service = services_.at(owner);
  if (answer->header().kind <= SignHeader::kUniting) {
    std::erase_if(service.unanswered,
                  [&](Rank member) { return answer->verdict(member) != SignVerdict::kAbsent; });
  }
  for (size_t i = 1; i < size_; ++i) {
    const auto to = static_cast<Rank>((static_cast<size_t>(rank_) + i) % size_);
    if (!service.clients.contains(to)) continue;
    Client& client = service.clients.at(to);
    if (client.dropped) continue;
    client.dropped = client.in_flight++ >= max_backlog_;
    const auto message = client.dropped ? Marker(SignHeader::kDropped) : answer;
    CountSent(to, *message);
    group_.Send(to, TagOf(Lane::kAnswer, owner, client.sent++), message->bytes(),
                [self = shared_from_this(), &client, message](const absl::Status& status) {
                  if (absl::IsCancelled(status)) return;
                  {
                    MutexLock lock(&self->monitor_.mu);
                    --client.in_flight;
                    client.dropped |= !status.ok();
                  }
                  self->Wake();
                });
  }
  OnAnswer(owner, answer);
}

}  // namespace gg
