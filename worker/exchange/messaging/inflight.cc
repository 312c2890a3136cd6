// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/inflight.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/norm.h"
#include "worker/transport/link_bound.h"
#include "worker/transport/short_messages.h"

namespace gg {
namespace {

// How long a cancelled receive may take to come back; one that takes longer costs its unit the next
// exchange.
constexpr absl::Duration kCancelGrace = absl::Milliseconds(100);

Tag AdmissionTag(uint64_t round) {
  return {Channel::kExchange, round, Inflight::kAdmission};
}

}  // namespace

absl::StatusOr<std::shared_ptr<Inflight>> Inflight::Create(Device& device, Stream& stream,
                                                           PeerGroup& group, Clock& clock,
                                                           const std::vector<size_t>& floats,
                                                           WireFormat format,
                                                           InflightOptions options) {
  std::shared_ptr<Inflight> inflight(
      new Inflight(options.slots != nullptr ? *options.slots : device, stream,
                   FloatLink::Create(group, format), clock, group.view().members.size()));
  const size_t size = group.view().members.size();
  size_t bytes = 0;
  for (const size_t count : floats) bytes += inflight->link_->WireBytes(count);
  if (bytes >= kPacedFrom) inflight->apart_ = std::bit_width(size - 1) + 1;
  const bool shared = options.one_at_a_time;
  const bool keeps_snapshot = options.keeps_snapshot && !shared;
  inflight->options_ = std::move(options);
  inflight->floats_ = floats;
  inflight->kinds_.resize(floats.size());
  for (const size_t count : shared ? std::vector{std::ranges::max(floats)} : floats) {
    Unit unit;
    unit.floats = count;
    unit.send.resize(keeps_snapshot ? 2 : 1);
    GG_ASSIGN_OR_RETURN(unit.recv.buffer, inflight->Allocate(count));
    for (SendSlot& slot : unit.send) {
      GG_ASSIGN_OR_RETURN(slot.buffer, inflight->Allocate(count));
    }
    if (!device.uses_host_memory()) {
      GG_ASSIGN_OR_RETURN(unit.recv.other, inflight->Allocate(count));
    }
    inflight->units_.push_back(std::move(unit));
  }
  return inflight;
}

absl::StatusOr<std::unique_ptr<MessageBuffer>> Inflight::Allocate(size_t floats) {
  auto allocated = link_->AllocateMessage(device_, floats);
  if (!allocated.ok()) return Annotate(allocated.status(), "buffers of the exchange");
  return allocated;
}

Tag Inflight::TagOf(int unit, uint64_t step) const {
  const uint32_t flags = options_.may_be_short ? kMayBeShort : 0;
  return {Channel::kExchange, step, static_cast<uint32_t>(unit) | flags};
}

ConstFlat Inflight::Used(ConstFlat message) const {
  return options_.may_be_short ? message.first(MessageSlots::FloatsIn(message)) : message;
}

void Inflight::Meet(uint64_t round, Rank from, Rank to) {
  if (apart_ == 0) return;
  if (to >= 0) {
    link_->group().Recv(to, AdmissionTag(round), Bytes(),
                        [self = shared_from_this(), to, round](const absl::Status& status) {
                          // Where the word is lost or damaged the message must not be too. A round that
                          // is over, or the end of the group, is for the training thread.
                          if (!absl::IsCancelled(status)) self->OnAdmitted(to, round);
                        });
  }
  if (from < 0) return;
  {
    MutexLock lock(&monitor_.mu);
    admissions_.push_back({round, from});
  }
  Admit();
}

void Inflight::Admit(const RecvSlot* ending) {
  // One by one, so that no list is made of them.
  for (;;) {
    Admission due;
    {
      MutexLock lock(&monitor_.mu);
      uint64_t oldest = ~uint64_t{0};  // round that something is still to come of
      for (const Unit& unit : units_) {
        if (&unit.recv == ending) continue;
        if (unit.recv.state == RecvState::kPosted) oldest = std::min(oldest, unit.recv.step);
      }
      // A message that comes before the one buffer is free would be kept in the transport's memory.
      if (const RecvSlot& only = units_.front().recv; options_.one_at_a_time) {
        if (only.from < 0) return;
        oldest = only.step;
      }
      const auto it = std::find_if(admissions_.begin(), admissions_.end(),
                                   [&](const Admission& a) { return a.round <= oldest; });
      if (it == admissions_.end()) return;
      due = *it;
      admissions_.erase(it);
    }
    // Lost with its connection, of which the sender hears too.
    link_->group().Send(due.from, AdmissionTag(due.round), ConstBytes(),
                        [](const absl::Status&) {});
  }
}

void Inflight::OnAdmitted(Rank to, uint64_t round) {
  {
    MutexLock lock(&monitor_.mu);
    open_until_[to] = std::max(open_until_[to], round + 1);
  }
  Release([&](const Held& held) { return held.to == to && held.round <= round; });
}

void Inflight::ReleaseHeld(uint64_t round) {
  Release([&](const Held& held) { return held.round < round; });
}

void Inflight::Release(absl::FunctionRef<bool(const Held&)> which) {
  {
    MutexLock lock(&monitor_.mu);
    for (Held& held : held_) held.released |= which(held);
  }
  SendReleased();
}

void Inflight::SendReleased() {
  // One by one, so that no list is made of them.
  for (;;) {
    Held free;
    {
      MutexLock lock(&monitor_.mu);
      const auto it = std::find_if(held_.begin(), held_.end(),
                                   [](const Held& h) { return h.filled && h.released; });
      if (it == held_.end()) return;
      free = std::move(*it);
      held_.erase(it);
      if (held_.empty()) monitor_.changed.NotifyAll();
    }
    SendNow(std::move(free));
  }
}

void Inflight::Flush(absl::Time deadline) {
  {
    MutexLock lock(&monitor_.mu);
    const auto over = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
      return held_.empty() || !aborted_.ok();
    };
    clock_.Await(monitor_, over, deadline);
  }
  ReleaseHeld(~uint64_t{0});
}

bool Inflight::PostRecv(int unit, uint64_t step, Rank from) {
  RecvSlot& slot = units_[IndexOf(unit)].recv;
  bool other_step = false;
  {
    MutexLock lock(&monitor_.mu);
    const bool in_use = slot.state == RecvState::kPosted || slot.state == RecvState::kDone;
    if (in_use && slot.step == step) return true;
    if (slot.state == RecvState::kDone) slot.state = RecvState::kIdle;
    other_step = slot.state == RecvState::kPosted;
  }
  if (other_step) GiveUp(unit);
  {
    MutexLock lock(&monitor_.mu);
    if (slot.state != RecvState::kIdle) return false;
  }
  if (absl::Status turned = Turn(slot); !turned.ok()) {
    Abort(std::move(turned));
    return false;
  }
  {
    MutexLock lock(&monitor_.mu);
    slot.state = RecvState::kPosted;
    slot.unit = unit;
    slot.step = step;
    slot.from = from;
  }
  link_->Recv(from, TagOf(unit, step), slot.buffer->Expect().first(floats_[unit]),
              [self = shared_from_this(), unit](absl::Status status) {
                self->OnReceived(unit, std::move(status));
              });
  if (options_.one_at_a_time) Admit();
  return true;
}

absl::Status Inflight::Turn(RecvSlot& slot) {
  if (slot.other == nullptr) return absl::OkStatus();
  GG_RETURN_IF_ERROR(AwaitTask(incoming_, slot.measured));
  // Of a message ago: it has been there since the last loss.
  if (slot.other_read != nullptr) GG_RETURN_IF_ERROR(slot.other_read->Wait());
  GG_ASSIGN_OR_RETURN(slot.other_read, stream_.Record());
  std::swap(slot.buffer, slot.other);
  return absl::OkStatus();
}

void Inflight::GiveUp(int unit) {
  RecvSlot& slot = units_[IndexOf(unit)].recv;
  {
    MutexLock lock(&monitor_.mu);
    if (slot.state == RecvState::kDone) slot.state = RecvState::kIdle;
    if (slot.state != RecvState::kPosted) return;
    slot.state = RecvState::kAbandoned;
  }
  link_->CancelRecv(slot.from, TagOf(slot.unit, slot.step));
  Admit();
  // Its Done comes at once, and only then can the buffer expect the next message.
  MutexLock lock(&monitor_.mu);
  const auto free = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
    return slot.state == RecvState::kIdle || !aborted_.ok();
  };
  clock_.Await(monitor_, free, clock_.Now() + kCancelGrace);
}

void Inflight::OnReceived(int unit, absl::Status status) {
  // Before the training thread wakes: its next message may go to the same peer, and an admission
  // behind that would be a whole transfer late.
  Admit(&units_[IndexOf(unit)].recv);
  if (status.ok() && options_.slots != nullptr) options_.slots->OnArrived(Received(unit));
  {
    MutexLock lock(&monitor_.mu);
    RecvSlot& slot = units_[IndexOf(unit)].recv;
    // Whatever came for a receive that was given up is not looked at.
    slot.state = slot.state == RecvState::kAbandoned ? RecvState::kIdle : RecvState::kDone;
    if (slot.state == RecvState::kDone && status.ok() && !device_.uses_host_memory()) {
      slot.measured = incoming_.Post(nullptr, [this, &slot](const absl::Status&) {
        const absl::Status measured = Measure(slot);
        if (!measured.ok()) Abort(Annotate(measured, "reading a message that has arrived"));
      });
    }
    slot.result = std::move(status);
    monitor_.changed.NotifyAll();
  }
  Admit();  // for a round that has begun meanwhile
}

absl::Status Inflight::Measure(RecvSlot& slot) {
  GG_RETURN_IF_ERROR(slot.buffer->Arrive());
  const ConstFlat values = slot.buffer->values();
  if (!slot.buffer->on_device()) {
    slot.norm = NormOf({&values, 1});
    return absl::OkStatus();
  }
  if (norm_stream_ == nullptr) {
    GG_ASSIGN_OR_RETURN(norm_stream_, device_.MakeStream());
  }
  GG_ASSIGN_OR_RETURN(slot.norm, NormOf(device_, *norm_stream_, {&values, 1}));
  return absl::OkStatus();
}

absl::Status Inflight::AwaitTask(HostQueue& queue, HostQueue::Ticket ticket) {
  if (ticket == 0) return absl::OkStatus();
  Abort(queue.Await(ticket));
  return aborted();
}

absl::Status Inflight::Await(int unit, uint64_t step, absl::Time deadline) {
  RecvSlot& slot = units_[IndexOf(unit)].recv;
  bool done = false;
  {
    MutexLock lock(&monitor_.mu);
    const bool in_use = slot.state == RecvState::kPosted || slot.state == RecvState::kDone;
    if (!in_use || slot.step != step) {
      return absl::DeadlineExceededError("an earlier receive still holds the buffer");
    }
    const auto over = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
      return slot.state == RecvState::kDone || !aborted_.ok();
    };
    clock_.Await(monitor_, over, deadline);
    if (!aborted_.ok()) return aborted_;
    done = slot.state == RecvState::kDone;
    if (done) slot.state = RecvState::kIdle;
  }
  if (done) return slot.result.ok() ? AwaitTask(incoming_, slot.measured) : std::move(slot.result);
  GiveUp(unit);
  return WithCause(absl::DeadlineExceededError("nothing had arrived"), ErrorCause::kSilence);
}

bool Inflight::Ended(int unit, uint64_t step, absl::Time deadline,
                     absl::FunctionRef<bool()> enough) {
  const RecvSlot& slot = units_[IndexOf(unit)].recv;
  MutexLock lock(&monitor_.mu);
  const auto ended = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
    return slot.state != RecvState::kPosted || slot.step != step || !aborted_.ok();
  };
  const auto over = [&]()
                        ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) { return ended() || enough(); };
  clock_.Await(monitor_, over, deadline);
  return ended();
}

void Inflight::Wake() {
  MutexLock lock(&monitor_.mu);
  monitor_.changed.NotifyAll();
}

Flat Inflight::Received(int unit) {
  return units_[IndexOf(unit)].recv.buffer->values().first(floats_[unit]);
}

double Inflight::ReceivedNorm(int unit) {
  const ConstFlat values = Received(unit);
  if (options_.slots != nullptr) return MessageSlots::NormIn(values);
  return device_.uses_host_memory() ? NormOf({&values, 1}) : units_[IndexOf(unit)].recv.norm;
}

Inflight::SendSlot& Inflight::SlotOf(int unit, uint64_t step) {
  Unit& u = units_[IndexOf(unit)];
  // The latest or the one before it; an older buffer may still have the number of a step that was
  // given twice, after a restart.
  if (u.send[u.latest].step == step) return u.send[u.latest];
  for (SendSlot& slot : u.send) {
    if (slot.step == step) return slot;
  }
  return u.send[u.latest];
}

absl::Status Inflight::AwaitEncoded(int unit, uint64_t step) {
  return link_->exact() ? absl::OkStatus() : AwaitTask(outgoing_, SlotOf(unit, step).encoded);
}

Flat Inflight::Sent(int unit, uint64_t step) {
  return SlotOf(unit, step).buffer->values().first(floats_[unit]);
}

int Inflight::HeldLocked(Rank peer, int unit) const {
  int held = 0;
  for (const SendSlot& slot : units_[IndexOf(unit)].send) held += slot.holder == peer ? 1 : 0;
  return held;
}

int Inflight::HeldBy(Rank peer, int unit) {
  MutexLock lock(&monitor_.mu);
  return HeldLocked(peer, unit);
}

bool Inflight::HeldBack(Rank to, uint64_t round) {
  MutexLock lock(&monitor_.mu);
  return std::any_of(held_.begin(), held_.end(),
                     [&](const Held& held) { return held.to == to && held.round == round; });
}

Rank Inflight::HolderOfAll() {
  if (!options_.one_at_a_time) return -1;
  MutexLock lock(&monitor_.mu);
  const Unit& u = units_.front();
  return std::ranges::count(u.send, -1, &SendSlot::holder) > 0 ? -1 : u.send[u.latest].holder;
}

bool Inflight::HasRoom(Rank peer, int unit, absl::Time deadline, absl::FunctionRef<bool()> enough,
                       int limit) {
  MutexLock lock(&monitor_.mu);
  const auto room = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
    return HeldLocked(peer, unit) < limit || !aborted_.ok();
  };
  const auto over = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) { return room() || enough(); };
  clock_.Await(monitor_, over, deadline);
  return room();
}

absl::StatusOr<Flat> Inflight::Outgoing(int unit, uint64_t step, Rank to, absl::Time deadline) {
  Unit& u = units_[IndexOf(unit)];
  // The transport holds only the encoded bytes, so one buffer of floats serves all slots.
  const bool one_buffer = options_.one_at_a_time && !link_->exact();
  if (one_buffer) GG_RETURN_IF_ERROR(AwaitTask(outgoing_, u.send[u.latest].encoded));
  {
    MutexLock lock(&monitor_.mu);
    const auto ready = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return to < 0 || HeldLocked(to, unit) < kHeldPerPeer || !aborted_.ok();
    };
    clock_.Await(monitor_, ready, deadline);
    if (!ready() || !aborted_.ok()) return Flat();
    size_t slot = 0;
    const bool keeps_snapshot = options_.keeps_snapshot && !options_.one_at_a_time;
    const size_t kept = keeps_snapshot ? u.latest : u.send.size();
    while (slot < u.send.size() && (u.send[slot].holder >= 0 || slot == kept)) ++slot;
    if (slot < u.send.size()) {
      u.latest = slot;
      u.send[slot].step = step;
      return u.send[slot].buffer->Outgoing(to).first(floats_[unit]);
    }
    const int max_buffers = 2 + kHeldPerPeer * LinkBound(link_->group().view().size());
    if (to >= 0 && std::ssize(u.send) >= max_buffers) return Flat();
  }
  SendSlot added;
  added.buffer = u.send.front().buffer;
  if (!one_buffer) {
    GG_ASSIGN_OR_RETURN(added.buffer, Allocate(u.floats));
  }
  added.step = step;
  MutexLock lock(&monitor_.mu);
  u.latest = u.send.size();
  u.send.push_back(std::move(added));
  return u.send.back().buffer->Outgoing(to).first(floats_[unit]);
}

absl::Status Inflight::Send(int unit, uint64_t step, Rank to) {
  const size_t slot = units_[IndexOf(unit)].latest;
  const Flat values = Sent(unit, step);
  {
    MutexLock lock(&monitor_.mu);
    units_[IndexOf(unit)].send[slot].holder = to;
    held_.push_back({unit, slot, values, step, to});
  }
  if (options_.slots != nullptr) {
    return device_.RunOnHost(stream_, [self = shared_from_this(), unit, slot, step, values] {
      self->OnFilled(unit, slot, step, values);
    });
  }
  // Nothing to wait for, and nothing to be allocated for it.
  if (device_.uses_host_memory() && (link_->exact() || !options_.one_at_a_time)) {
    OnFilled(unit, slot, step, values);
    return absl::OkStatus();
  }
  const auto fill = [this, unit, slot, step, values](const absl::Status& filled) {
    if (!filled.ok()) return Abort(Annotate(filled, "writing a message"));
    OnFilled(unit, slot, step, values);
  };
  GG_ASSIGN_OR_RETURN(units_[IndexOf(unit)].send[slot].encoded, outgoing_.PostAfter(stream_, fill));
  return absl::OkStatus();
}

void Inflight::OnFilled(int unit, size_t slot, uint64_t round, Flat values) {
  // Now, because the sender goes on with what the partner will decode.
  // Partners draw alike, so that values on which they agree, such as frozen ones, do not move.
  const auto draw = link_->widens() ? FloatLink::Draw::kCommon : FloatLink::Draw::kOwn;
  auto encoded = link_->RoundAndKeep(TagOf(unit, round), values, draw, kinds_[unit]);
  {
    MutexLock lock(&monitor_.mu);
    // Only a filled message leaves the list.
    Held& held = *std::find_if(held_.begin(), held_.end(),
                               [&](const Held& h) { return h.unit == unit && h.slot == slot; });
    held.encoded = std::move(encoded);
    held.filled = true;
    held.released |= apart_ == 0 || open_until_[held.to] > round;
  }
  SendReleased();
}

void Inflight::SendNow(Held message) {
  link_->SendKept(message.to, TagOf(message.unit, message.round), Used(message.values),
                  std::move(message.encoded),
                  [self = shared_from_this(), unit = message.unit, slot = message.slot](
                      absl::Status status) { self->OnSent(unit, slot, std::move(status)); });
}

void Inflight::OnSent(int unit, size_t slot, absl::Status status) {
  MutexLock lock(&monitor_.mu);
  SendSlot& sent = units_[IndexOf(unit)].send[slot];
  if (!status.ok()) failures_.push_back({sent.holder, sent.step, std::move(status)});
  sent.holder = -1;
  monitor_.changed.NotifyAll();
}

std::vector<Inflight::SendFailure> Inflight::TakeSendFailures() {
  MutexLock lock(&monitor_.mu);
  return std::exchange(failures_, {});
}

void Inflight::Abort(absl::Status why) {
  MutexLock lock(&monitor_.mu);
  if (!aborted_.ok() || why.ok()) return;
  aborted_ = std::move(why);
  monitor_.changed.NotifyAll();
}

absl::Status Inflight::aborted() {
  MutexLock lock(&monitor_.mu);
  return aborted_;
}

void Inflight::Close() {
  outgoing_.Close();
  incoming_.Close();
  norm_stream_ = nullptr;
}

}  // namespace gg
