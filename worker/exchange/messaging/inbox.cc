// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/inbox.h"

#include <algorithm>
#include <bit>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "worker/exchange/norm.h"

namespace gg {

std::shared_ptr<Inbox> Inbox::Create(std::shared_ptr<Mailbox> mailbox) {
  std::shared_ptr<Inbox> inbox(new Inbox(std::move(mailbox)));
  if (inbox->Watch()) return inbox;
  inbox->watched_ = false;
  for (Rank from = 0; from < inbox->box_->size_; ++from) {
    if (from != inbox->group_.self()) inbox->Expect(from);
  }
  return inbox;
}

bool Inbox::Watch() {
  const auto waiting = [weak = weak_from_this()](Rank from, Tag tag) {
    if (const auto self = weak.lock()) self->OnWaiting(from, tag);
  };
  const auto presence = [weak = weak_from_this()](Rank peer, const absl::Status& status) {
    if (const auto self = weak.lock()) self->OnPresence(peer, status);
  };
  return group_.Watch({.waiting = waiting, .presence = presence});
}

void Inbox::OnWaiting(Rank from, Tag tag) {
  const uint64_t number = tag.step - RoundNotes::kFirst;
  if (tag.step < RoundNotes::kFirst || tag != Mailbox::NoteTag(number)) return;
  const auto slot = std::make_shared<NoteSlot>();
  slot->number = number;
  group_.Recv(from, tag, Bytes(reinterpret_cast<uint8_t*>(slot->words.data()), sizeof(slot->words)),
              [self = shared_from_this(), from, slot](absl::Status status) {
                self->OnNote(from, *slot, std::move(status));
              });
}

void Inbox::OnPresence(Rank peer, const absl::Status& status) {
  MutexLock lock(&mu_);
  if (std::exchange(peers_[peer].lost, !status.ok()) == status.ok()) box_->Wake();
}

bool Inbox::Reachable(Rank peer) {
  MutexLock lock(&mu_);
  return !peers_[peer].lost;
}

std::vector<Inbox::Arrival> Inbox::Take() {
  box_->Set(box_->news_, false);
  if (watched_) {
    std::set<Rank> senders;
    {
      MutexLock lock(&mu_);
      for (const auto& in : inbound_) senders.insert(in->from);
    }
    for (const Rank from : senders) CancelOvertaken(from);
  } else {
    for (Rank from = 0; from < static_cast<Rank>(peers_.size()); ++from) {
      if (from == group_.self()) continue;
      LookForLoss(from);
      CancelOvertaken(from);
      Expect(from);
    }
  }
  PostBodies();
  std::vector<Arrival> arrivals;
  MutexLock lock(&mu_);
  // Bodies of a peer end in any order: another thread may still be handing an earlier one over.
  std::set<Rank> open;
  for (const std::shared_ptr<Inbound>& in : inbound_) {
    if (in->posted && !in->done) open.insert(in->from);
    if (!in->done || in->taken || (in->posted && open.contains(in->from))) continue;
    in->taken = true;
    Arrival& arrival = arrivals.emplace_back();
    arrival.from = in->from;
    arrival.note = in->note;
    arrival.status = in->status;
    arrival.handle = in.get();
    arrival.norm = in->norm;
    if (in->status.ok() && in->buffer != nullptr) {
      arrival.body = in->buffer->floats().subspan(0, in->floats);
    }
  }
  return arrivals;
}

absl::Status Inbox::Release(const Arrival& arrival) {
  if (arrival.body.empty()) {
    Free(arrival.handle, /*may_allocate=*/true);
    return absl::OkStatus();
  }
  return box_->device_.RunOnHost(box_->stream_,
                                 [self = shared_from_this(), handle = arrival.handle] {
                                   self->Free(handle, self->box_->device_.uses_host_memory());
                                 });
}

void Inbox::Free(const void* arrival, bool may_allocate) {
  {
    MutexLock lock(&mu_);
    const auto it = std::find_if(inbound_.begin(), inbound_.end(),
                                 [arrival](const auto& in) { return in.get() == arrival; });
    if (it == inbound_.end()) return;
    if ((*it)->buffer != nullptr) {
      free_incoming_.push_back(std::move((*it)->buffer));
      --receiving_;
    }
    inbound_.erase(it);
  }
  PostBodies(may_allocate);
}

void Inbox::LookForLoss(Rank from) {
  Peer& peer = peers_[from];
  MutexLock lock(&mu_);
  bool broken = false, pending = false;
  for (NoteSlot& slot : peer.slots) {
    pending |= slot.state == State::kPosted;
    if (slot.state != State::kEnded) continue;
    slot.state = State::kFree;
    broken |= absl::IsUnavailable(slot.status);
  }
  peer.lost = broken || (peer.lost && !pending);
  peer.rewind |= broken;
}

void Inbox::OnNote(Rank from, NoteSlot& slot, absl::Status status) {
  const bool came = status.ok();
  {
    MutexLock lock(&mu_);
    Peer& peer = peers_[from];
    const bool damaged = absl::IsDataLoss(status);
    peer.damaged |= damaged;
    const bool news = came || damaged || (absl::IsUnavailable(status) && !peer.lost);
    if (came) {
      peer.latest = std::max(peer.latest, slot.number + 1);
      if (!watched_) peer.lost = false;
      peer.window = kWindow;
      ReadNoteLocked(from, slot);
      slot.state = State::kFree;
    } else {
      slot.status = std::move(status);
      slot.state = State::kEnded;
    }
    if (news) box_->Wake();
  }
  // At once, so that the body is here when the receiver looks.
  if (came) PostBodies();
}

void Inbox::ReadNoteLocked(Rank from, const NoteSlot& slot) {
  auto in = std::make_shared<Inbound>();
  in->from = from;
  in->note = {.kind = slot.words[0],
              .step = slot.words[1],
              .number = slot.words[2],
              .weight = std::bit_cast<double>(slot.words[3])};
  in->number = slot.number;
  in->body_number = slot.words[5];
  if (slot.words[4] > box_->max_floats_) {
    in->done = true;
    in->status = absl::InvalidArgumentError(
        absl::StrCat("a push of ", slot.words[4], " floats, at most ", box_->max_floats_,
                     " make sense: both ends must agree on the sizes"));
  } else {
    in->floats = slot.words[4];
    in->done = in->floats == 0;
  }
  inbound_.push_back(std::move(in));
}

void Inbox::CancelOvertaken(Rank from) {
  std::vector<Tag> over;
  {
    MutexLock lock(&mu_);
    const uint64_t latest = peers_[from].latest;
    for (const NoteSlot& slot : peers_[from].slots) {
      if (slot.state == State::kPosted && slot.number + Mailbox::kHeldPerPeer < latest) {
        over.push_back(Mailbox::NoteTag(slot.number));
      }
    }
    for (const auto& in : inbound_) {
      const bool open = in->from == from && in->posted && !in->done;
      if (open && in->number + Mailbox::kHeldPerPeer < latest)
        over.push_back(box_->link_->OnWire(Mailbox::BodyTag(in->body_number)));
    }
  }
  for (const Tag& tag : over) group_.CancelRecv(from, tag);
}

void Inbox::LookFurther(Rank from) {
  {
    MutexLock lock(&mu_);
    peers_[from].window = std::min(2 * peers_[from].window, kWidestWindow);
  }
  Expect(from);
}

bool Inbox::TakeDamage(Rank from) {
  MutexLock lock(&mu_);
  return std::exchange(peers_[from].damaged, false);
}

bool Inbox::GiveUp(Rank from) {
  std::vector<Tag> over;
  bool any = false;
  {
    MutexLock lock(&mu_);
    for (const auto& in : inbound_) {
      if (in->from != from || in->taken) continue;
      any = true;
      if (in->posted && !in->done)
        over.push_back(box_->link_->OnWire(Mailbox::BodyTag(in->body_number)));
    }
  }
  for (const Tag& tag : over) group_.CancelRecv(from, tag);
  return any;
}

bool Inbox::Rewound(Rank from) {
  Peer& peer = peers_[from];
  std::vector<Tag> pending;
  {
    MutexLock lock(&mu_);
    if (!peer.rewind) return true;
    for (const NoteSlot& slot : peer.slots) {
      if (slot.state == State::kPosted) pending.push_back(Mailbox::NoteTag(slot.number));
      // Ended since they were looked at; the next Take sees why.
      if (slot.state == State::kEnded) return false;
    }
    if (pending.empty()) {
      peer.rewind = false;
      peer.next_expected = peer.latest > 0 ? peer.latest - 1 : 0;
      return true;
    }
  }
  for (const Tag& tag : pending) group_.CancelRecv(from, tag);
  return false;
}

void Inbox::Expect(Rank from) {
  if (watched_ || !Rewound(from)) return;
  Peer& peer = peers_[from];
  auto next = peer.slots.begin();
  for (int i = 0;; ++i) {
    NoteSlot* slot = nullptr;
    {
      MutexLock lock(&mu_);
      if (i >= peer.window) return;
      slot = next == peer.slots.end() ? &peer.slots.emplace_back() : &*next++;
      // While the peer is lost, one shows whether it is back.
      if (slot->state != State::kFree) continue;
      if (peer.lost && i > 0) continue;
      slot->number = peer.next_expected++;
      slot->state = State::kPosted;
    }
    const Bytes bytes(reinterpret_cast<uint8_t*>(slot->words.data()), sizeof(slot->words));
    group_.Recv(from, Mailbox::NoteTag(slot->number), bytes,
                [self = shared_from_this(), from, slot](absl::Status status) {
                  self->OnNote(from, *slot, std::move(status));
                });
  }
}

bool Inbox::AllocateSpare() {
  {
    MutexLock lock(&mu_);
    if (!free_incoming_.empty()) return true;
    if (box_->max_floats_ == 0 || receiving_ >= box_->pool_) return false;
  }
  auto allocated = box_->link_->Allocate(box_->device_, box_->max_floats_);
  if (!allocated.ok()) return false;
  MutexLock lock(&mu_);
  free_incoming_.push_back(*std::move(allocated));
  return true;
}

void Inbox::PostBodies(bool may_allocate) {
  for (;;) {
    std::shared_ptr<Inbound> next;
    Flat into;
    {
      MutexLock lock(&mu_);
      if (receiving_ >= box_->pool_) return;
      std::map<Rank, int> held;
      for (const auto& in : inbound_) {
        if (in->buffer != nullptr) {
          ++held[in->from];
        } else if (next == nullptr && !in->done && held[in->from] < Mailbox::kHeldPerPeer) {
          next = in;
        }
      }
      if (next == nullptr) return;
      if (!free_incoming_.empty()) {
        next->buffer = std::move(free_incoming_.back());
        free_incoming_.pop_back();
        next->posted = true;
        // What came before it was asked for does not count as having overtaken it.
        next->number = std::max(next->number, peers_[next->from].latest - 1);
        ++receiving_;
        into = next->buffer->floats().subspan(0, next->floats);
      }
    }
    if (into.empty()) {
      if (!may_allocate || !AllocateSpare()) return;
      continue;
    }
    box_->link_->Recv(
        next->from, Mailbox::BodyTag(next->body_number), into,
        [self = shared_from_this(), next, body = ConstFlat(into)](absl::Status status) {
          std::optional<double> norm;
          if (status.ok() && !self->box_->device_.uses_host_memory()) norm = NormOf({&body, 1});
          MutexLock lock(&self->mu_);
          next->norm = norm;
          next->done = true;
          next->status = std::move(status);
          self->box_->Wake();
        });
  }
}

}  // namespace gg
