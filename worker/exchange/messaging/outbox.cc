// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/outbox.h"

#include <algorithm>
#include <bit>

#include "core/status.h"

namespace gg {

absl::StatusOr<Flat> PushOutbox::Outgoing(Rank to) {
  Peer& peer = peers_[to];
  std::unique_ptr<Buffer> buffer;
  {
    MutexLock lock(&mu_);
    if (peer.offered == nullptr) {
      const bool full = peer.bodies >= Mailbox::kHeldPerPeer || sending_ >= box_->pool_ ||
                        !box_->aborted().ok() ||
                        static_cast<int>(peer.queue.size()) >= kQueuedPerPeer;
      if (full) return Flat();
      if (!free_outgoing_.empty()) {
        buffer = std::move(free_outgoing_.back());
        free_outgoing_.pop_back();
      }
    }
  }
  if (peer.offered == nullptr) {
    if (buffer == nullptr) {
      auto allocated = box_->link_->Allocate(box_->device_, box_->max_floats_);
      if (!allocated.ok()) return Annotate(allocated.status(), "buffers of the exchange");
      buffer = *std::move(allocated);
    }
    MutexLock lock(&mu_);
    peer.offered = std::move(buffer);
    ++peer.bodies;
    ++sending_;
  }
  return peer.offered->floats().subspan(0, box_->max_floats_);
}

absl::Status PushOutbox::Round(Rank to, size_t floats) {
  if (box_->link_->exact()) return absl::OkStatus();
  uint64_t body_number = 0;
  {
    MutexLock lock(&mu_);
    body_number = peers_[to].next_body;
  }
  const Flat body = peers_[to].offered->floats().subspan(0, floats);
  // No helper thread: the caller's next work on the device reads the result.
  GG_RETURN_IF_ERROR(box_->stream_.Synchronize());
  box_->link_->Round(Mailbox::BodyTag(body_number), body, FloatLink::Draw::kOwn, kinds_);
  return absl::OkStatus();
}

absl::Status PushOutbox::Push(Rank to, const PushNote& note, size_t floats) {
  auto push = std::make_shared<Outbound>();
  push->note = note;
  push->floats = floats;
  push->kinds = kinds_;
  push->filled = false;
  {
    MutexLock lock(&mu_);
    push->buffer = std::move(peers_[to].offered);
    EnqueueLocked(to, push);
  }
  return box_->device_.RunOnHost(box_->stream_, [self = shared_from_this(), to, push] {
    bool first = false;
    {
      MutexLock lock(&self->mu_);
      push->filled = true;
      first = self->MayAnnounceLocked(to);
    }
    if (first) self->Announce(to);
  });
}

bool PushOutbox::Push(Rank to, const PushNote& note) {
  auto push = std::make_shared<Outbound>();
  push->note = note;
  bool first = false;
  {
    MutexLock lock(&mu_);
    if (static_cast<int>(peers_[to].queue.size()) >= kQueuedPerPeer) return false;
    EnqueueLocked(to, std::move(push));
    first = MayAnnounceLocked(to);
  }
  if (first) Announce(to);
  return true;
}

void PushOutbox::EnqueueLocked(Rank to, std::shared_ptr<Outbound> push) {
  Peer& peer = peers_[to];
  if (push->floats > 0) push->body_number = peer.next_body++;
  push->words = {push->note.kind,   push->note.step,
                 push->note.number, std::bit_cast<uint64_t>(push->note.weight),
                 push->floats,      push->body_number};
  peer.queue.push_back(std::move(push));
}

bool PushOutbox::MayAnnounceLocked(Rank to) {
  Peer& peer = peers_[to];
  if (peer.announcing || peer.queue.empty() || !peer.queue.front()->filled) return false;
  peer.announcing = true;
  return true;
}

// By whoever has set `announcing`.
void PushOutbox::Announce(Rank to) {
  std::shared_ptr<Outbound> push;
  uint64_t number = 0;
  {
    MutexLock lock(&mu_);
    push = peers_[to].queue.front();
    number = peers_[to].next_note;
  }
  const ConstBytes note(reinterpret_cast<const uint8_t*>(push->words.data()), sizeof(push->words));
  box_->link_->group().Send(to, Mailbox::NoteTag(number), note,
                            [self = shared_from_this(), to, push](absl::Status status) {
                              self->OnAnnounced(to, push, status);
                            });
}

void PushOutbox::OnAnnounced(Rank to, const std::shared_ptr<Outbound>& push,
                             const absl::Status& status) {
  Peer& peer = peers_[to];
  if (status.ok() && push->floats > 0) {
    // Before the next note, so that bodies and notes keep one order.
    box_->link_->Send(
        to, Mailbox::BodyTag(push->body_number), push->buffer->floats().subspan(0, push->floats),
        [self = shared_from_this(), to, push](absl::Status sent) {
          self->OnBodySent(to, push, std::move(sent));
        },
        push->kinds);
  }
  bool more = false;
  {
    MutexLock lock(&mu_);
    if (status.ok()) {
      ++peer.next_note;
      peer.queue.pop_front();
      if (push->floats == 0) FreeLocked(to, *push);
    } else {
      // What waits behind it would fare no better, and the group may be closing.
      for (const auto& queued : std::exchange(peer.queue, {})) FailLocked(to, *queued, status);
    }
    peer.announcing = false;
    more = MayAnnounceLocked(to);
  }
  if (more) Announce(to);
}

void PushOutbox::OnBodySent(Rank to, const std::shared_ptr<Outbound>& push, absl::Status status) {
  MutexLock lock(&mu_);
  if (status.ok()) {
    FreeLocked(to, *push);
  } else {
    FailLocked(to, *push, std::move(status));
  }
}

void PushOutbox::FailLocked(Rank to, Outbound& push, absl::Status status) {
  failures_.push_back({to, push.note, push.floats, std::move(status), TakeBodyLocked(to, push)});
  box_->Set(box_->failures_, true);
  FreeLocked(to, push);
}

void PushOutbox::FreeLocked(Rank to, Outbound& push) {
  std::unique_ptr<Buffer> buffer = TakeBodyLocked(to, push);
  if (buffer != nullptr) free_outgoing_.push_back(std::move(buffer));
  box_->Wake();
}

std::unique_ptr<Buffer> PushOutbox::TakeBodyLocked(Rank to, Outbound& push) {
  if (push.buffer == nullptr) return nullptr;
  --peers_[to].bodies;
  --sending_;
  return std::move(push.buffer);
}

std::vector<PushOutbox::Failure> PushOutbox::TakeFailures() {
  MutexLock lock(&mu_);
  box_->Set(box_->failures_, false);
  return std::exchange(failures_, {});
}

int PushOutbox::UnderWay(Rank to) {
  MutexLock lock(&mu_);
  const Peer& peer = peers_[to];
  int alone = 0;
  for (const auto& push : peer.queue) alone += push->buffer == nullptr ? 1 : 0;
  return alone + peer.bodies;
}

bool PushOutbox::HeldBack(Rank to, uint64_t step) {
  MutexLock lock(&mu_);
  const auto& queue = peers_[to].queue;
  return std::any_of(queue.begin(), queue.end(),
                     [step](const auto& push) { return push->note.step == step; });
}

}  // namespace gg
