// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/links.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/signs.h"
#include "platform/affinity.h"
#include "platform/cpu_quota.h"
#include "worker/transport/member_name.h"
#include "worker/transport/short_messages.h"

namespace gg {
namespace {

// Each kind is numbered from 0 for each pair of ranks.
Tag SignMessageTag(uint64_t number) {
  return {Channel::kExchange, number, kMayBeShort | 0};
}
Tag SignAnswerTag(uint64_t number) {
  return {Channel::kExchange, number, kMayBeShort | 1};
}
Tag SignNoteTag(uint64_t number) {
  return {Channel::kExchange, number, 2};
}
// Any other note is the number of messages that its sender has sent.
constexpr uint64_t kLeavingNote = std::numeric_limits<uint64_t>::max();

// Of the fastest worker's share of the samples: to own blocks, and to be waited for.
constexpr double kOwnerShare = 0.5, kFastShare = 0.875;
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

// Returns the CPUs that the calling thread may use. --threads is no guide: a script's worker may
// have 1, while the script computes on a GPU.
int CpusForAnswers() {
  static const auto quota = static_cast<int>(std::ceil(CgroupCpuLimit()));
  const auto cpus = static_cast<int>(Affinity().size());
  return quota > 0 ? std::min(quota, cpus) : cpus;
}

}  // namespace

SignRoles::SignRoles(const ExchangeContext& context, const SignLayout& layout) {
  const std::vector<int64_t>& shares = context.shares;
  const auto most = static_cast<double>(shares.empty() ? 0 : std::ranges::max(shares));
  const auto has_share = [&](Rank rank, double least) {
    return shares.empty() || static_cast<double>(shares[rank]) >= least * most;
  };
  std::vector<Rank> fit;
  for (Rank rank = 0; rank < context.size; ++rank) {
    fast.push_back(has_share(rank, kFastShare));
    if (has_share(rank, kOwnerShare)) fit.push_back(rank);
  }
  const size_t blocks = layout.all().end;
  const size_t parts = std::min(blocks, static_cast<size_t>(context.spec.fragments));
  const size_t count =
      std::min({fit.size(), static_cast<size_t>(SignOwners(context.size)), blocks / parts});
  // Evenly spread, since neighbouring ranks tend to share a host.
  for (size_t i = 0; i < count; ++i) owners.push_back(fit[i * fit.size() / count]);
  strips = layout.Split(parts * count);
}

SignLinks::SignLinks(const ExchangeContext& context, std::shared_ptr<const SignLayout> layout)
    : group_(*context.group),
      clock_(*context.clock),
      layout_(std::move(layout)),
      roles_(context, *layout_),
      rank_(context.rank),
      size_(static_cast<size_t>(context.size)),
      own_index_(std::ranges::find(roles_.owners, rank_) - roles_.owners.begin()),
      norm_limit_(context.spec.norm_limit),
      capacity_(LargestSignMessage(*layout_, roles_, size_)),
      max_backlog_(
          std::clamp(kBacklogBytes / capacity_ / roles_.owners.size(), kMinBacklog, kMaxBacklog)),
      pool_(std::make_shared<SignMessagePool>(capacity_, 3 * size_)),
      notes_sent_(roles_.owners.size()),
      streams_(roles_.owners.size()),
      answers_(roles_.owners.size()),
      clients_(size_) {}

void SignLinks::Start(double model_norm) {
  group_.KeepLinks();
  MutexLock lock(&monitor_.mu);
  for (size_t owner = 0; owner < roles_.owners.size(); ++owner) {
    if (owner != own_index_) ExpectAnswer(owner);
  }
  if (own_index_ == roles_.owners.size()) return;
  std::vector<BlockRange> strips;
  for (size_t f = 0; f < roles_.fragments(); ++f) strips.push_back(roles_.strip(f, own_index_));
  owner_.emplace(layout_, std::move(strips), roles_.fast, norm_limit_, model_norm);
  for (Rank from = 0; from < static_cast<Rank>(size_); ++from) {
    if (from == rank_) continue;
    ExpectMessage(from);
    ExpectNote(from);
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
  uint64_t number = 0;
  {
    MutexLock lock(&monitor_.mu);
    number = sent_++;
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
    if (owner == own_index_) {
      owner_->Receive(rank_, message);
      continue;
    }
    CountSent(roles_.owners[owner], *message);
    // A failure shows as an answer that fails or does not come.
    group_.Send(roles_.owners[owner], SignMessageTag(number), message->bytes(),
                [message](const absl::Status&) {});
  }
  Wake();
}

void SignLinks::SendNote(size_t owner, uint64_t note) {
  if (owner == own_index_) return OnNote(rank_, note);
  auto lent = std::make_unique<uint64_t>(note);
  const ConstBytes bytes(reinterpret_cast<const uint8_t*>(lent.get()), sizeof(note));
  group_.Send(roles_.owners[owner], SignNoteTag(notes_sent_[owner]++), bytes,
              [lent = std::move(lent)](const absl::Status&) {});
}

void SignLinks::Hurry() {
  {
    MutexLock lock(&monitor_.mu);
    for (size_t owner = 0; owner < streams_.size(); ++owner) {
      if (!streams_[owner].answered) SendNote(owner, sent_);
    }
  }
  Wake();
}

void SignLinks::Leave() {
  {
    MutexLock lock(&monitor_.mu);
    for (size_t owner = 0; owner < streams_.size(); ++owner) {
      if (!streams_[owner].ended) SendNote(owner, kLeavingNote);
    }
  }
  Wake();
}

void SignLinks::ExpectAnswer(size_t owner) {
  const std::shared_ptr<SignMessage> answer = pool_->Take();
  group_.Recv(roles_.owners[owner], SignAnswerTag(streams_[owner].received++), answer->room(),
              [self = shared_from_this(), owner, answer](absl::Status status) {
                if (absl::IsCancelled(status)) return;  // the group is being destroyed
                const SignHeader::Kind kind = answer->header().kind;
                if (status.ok() && kind != SignHeader::kEnd && kind != SignHeader::kDropped &&
                    !self->IsValid(*answer, owner, self->size_)) {
                  status = absl::DataLossError("its answer is malformed");
                }
                MutexLock lock(&self->monitor_.mu);
                if (!status.ok()) {
                  self->streams_[owner].ended = true;
                  return self->Fail(self->roles_.owners[owner], status);
                }
                self->CountReceived(self->roles_.owners[owner], *answer);
                self->OnAnswer(owner, answer);
                if (!self->streams_[owner].ended) self->ExpectAnswer(owner);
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
      state.missing.push_back(roles_.owners[owner]);
      if (owner != own_index_)
        silence = std::min(silence, group_.Silence(roles_.owners[owner], Channel::kExchange));
    }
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

void SignLinks::ExpectMessage(Rank from) {
  const std::shared_ptr<SignMessage> message = pool_->Take();
  group_.Recv(from, SignMessageTag(clients_[from].received++), message->room(),
              [self = shared_from_this(), from, message](absl::Status status) {
                if (absl::IsCancelled(status)) return;
                if (status.ok() && !self->IsValid(*message, self->own_index_, 0))
                  status = absl::DataLossError("its message is malformed");
                if (MutexLock lock(&self->monitor_.mu); status.ok()) {
                  self->CountReceived(from, *message);
                  self->owner_->Receive(from, message);
                } else if (absl::IsUnavailable(status)) {
                  self->owner_->Lose(from);  // if it is alive, it asks for a new view
                } else {
                  self->Fail(from, status);
                }
                self->Wake();
              });
}

void SignLinks::ExpectNote(Rank from) {
  Client& client = clients_[from];
  group_.Recv(from, SignNoteTag(client.notes++),
              {reinterpret_cast<uint8_t*>(&client.note), sizeof(client.note)},
              [self = shared_from_this(), from](const absl::Status& status) {
                if (absl::IsCancelled(status) || absl::IsUnavailable(status)) return;
                {
                  MutexLock lock(&self->monitor_.mu);
                  if (!status.ok()) return self->Fail(from, status);
                  self->OnNote(from, self->clients_[from].note);
                  if (!self->ending_) self->ExpectNote(from);
                }
                self->Wake();
              });
}

void SignLinks::OnNote(Rank from, uint64_t note) {
  if (note == kLeavingNote) {
    ending_ = true;
  } else {
    owner_->Hurry(from, note);
  }
}

void SignLinks::Wake() {
  if (MutexLock lock(&monitor_.mu); !owner_.has_value() || std::exchange(serving_, true)) return;
  const auto serve = [self = shared_from_this()](const absl::Status&) {
    self->Serve(CpusForAnswers());
  };
  if (capacity_ * size_ <= kMaxInlineBytes || thread_.Post(nullptr, serve) == 0) Serve(/*cpus=*/1);
}

void SignLinks::Serve(int cpus) {
  monitor_.mu.Lock();
  while (!streams_[own_index_].ended) {
    if (ending_) {
      Broadcast(Marker(SignHeader::kEnd));
      break;
    }
    // On a link that is full, messages gather for one answer instead of each getting its own.
    const auto busy =
        std::ranges::count_if(clients_, [](const Client& c) { return c.in_flight > 0; });
    if (2 * static_cast<size_t>(busy) >= size_) break;
    std::optional<SignOwner::Batch> batch = owner_->TakeDue();
    if (!batch.has_value()) break;
    monitor_.mu.Unlock();
    const std::shared_ptr<SignMessage> answer = pool_->Take();
    owner_->Answer(*batch, cpus, *answer);
    batch->included.clear();
    monitor_.mu.Lock();
    for (Rank from = 0; from < static_cast<Rank>(size_); ++from) {
      if (from != rank_ && batch->verdicts[from] != SignVerdict::kAbsent) ExpectMessage(from);
    }
    Broadcast(answer);
  }
  serving_ = false;
  monitor_.mu.Unlock();
}

std::shared_ptr<const SignMessage> SignLinks::Marker(SignHeader::Kind kind) const {
  const auto marker = std::make_shared<SignMessage>(sizeof(SignHeader));
  const SignMessage::Writer writer(*layout_, *marker, {.kind = kind});
  return marker;
}

void SignLinks::Broadcast(const std::shared_ptr<const SignMessage>& answer) {
  for (size_t i = 1; i < size_; ++i) {
    const auto to = static_cast<Rank>((static_cast<size_t>(rank_) + i) % size_);
    Client& client = clients_[to];
    if (client.dropped) continue;
    client.dropped = client.in_flight++ >= max_backlog_;
    const auto message = client.dropped ? Marker(SignHeader::kDropped) : answer;
    CountSent(to, *message);
    group_.Send(to, SignAnswerTag(client.sent++), message->bytes(),
                [self = shared_from_this(), to, message](const absl::Status& status) {
                  if (absl::IsCancelled(status)) return;
                  {
                    MutexLock lock(&self->monitor_.mu);
                    --self->clients_[to].in_flight;
                    self->clients_[to].dropped |= !status.ok();
                  }
                  self->Wake();
                });
  }
  OnAnswer(own_index_, answer);
}

}  // namespace gg
