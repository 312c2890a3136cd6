// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/round_notes.h"

#include <algorithm>
#include <utility>

namespace gg {
void RoundNotes::Tell(Rank to, RoundPlace place, RoundNote::Kind kind) {
  place.round = SentUpTo(to, place.round);
  uint64_t number = 0;
  {
    MutexLock lock(&mu_);
    if (closed_) return;
    Peer& p = peer(to);
    const Words words = {kind, place.round, place.met_at, place.left_out};
    if (p.sending) {
      p.waiting = words;
      return;
    }
    p.sending = true;
    p.outgoing = words;
    number = p.next_sent;
  }
  Send(to, number);
}

void RoundNotes::Send(Rank to, uint64_t number) {
  const Words& words = peer(to).outgoing;
  const ConstBytes bytes(reinterpret_cast<const uint8_t*>(words.data()), sizeof(Words));
  group_.Send(
      to, TagOf(number), bytes,
      [self = shared_from_this(), to](const absl::Status& status) { self->OnSent(to, status); });
}

void RoundNotes::OnSent(Rank to, const absl::Status& status) {
  uint64_t number = 0;
  {
    MutexLock lock(&mu_);
    Peer& p = peer(to);
    p.sending = false;
    const std::optional<Words> next = std::exchange(p.waiting, std::nullopt);
    if (!status.ok()) return;
    number = ++p.next_sent;
    if (!next || closed_) return;
    p.sending = true;
    p.outgoing = *next;
  }
  Send(to, number);
}

std::vector<RoundNote> RoundNotes::Take() {
  std::vector<RoundNote> notes;
  {
    MutexLock lock(&mu_);
    for (const Rank from : std::exchange(heard_, {})) {
      const std::optional<RoundNote> heard = std::exchange(peer(from).heard, std::nullopt);
      if (heard) notes.push_back(*heard);
    }
  }
  Listen();
  return notes;
}

void RoundNotes::Listen() {
  if (Watched()) return;
  for (Rank from = 0; from < static_cast<Rank>(peers_.size()); ++from) {
    if (from != group_.self()) Listen(from);
  }
}

void RoundNotes::MarkIdle(RoundPlace done, bool announce) {
  std::vector<Rank> concerned;
  std::vector<std::pair<Rank, uint64_t>> asked;  // with the round that the question carries
  {
    MutexLock lock(&mu_);
    for (const Rank rank : heard_) {
      const std::optional<RoundNote>& heard = peer(rank).heard;
      if (heard && heard->question) asked.emplace_back(rank, heard->place.round);
    }
  }
  std::erase_if(asked, [&](const auto& question) {
    return held_back_ && held_back_(question.first, question.second + 1);
  });
  {
    MutexLock lock(&mu_);
    done_ = done;
    aside_ = true;
    for (Rank rank = 0; rank < static_cast<Rank>(peers_.size()); ++rank) {
      Peer& p = peer(rank);
      const bool answer = std::any_of(asked.begin(), asked.end(),
                                      [&](const auto& question) { return question.first == rank; });
      if (answer && p.heard) p.heard->question = false;
      if (!answer && !(announce && p.aside)) continue;
      told_aside_.insert(rank);
      concerned.push_back(rank);
    }
  }
  for (const Rank rank : concerned) Tell(rank, done, RoundNote::kAside);
}

std::vector<Rank> RoundNotes::StepIn(RoundPlace done) {
  MutexLock lock(&mu_);
  done_ = done;
  aside_ = false;
  const std::set<Rank> told = std::exchange(told_aside_, {});
  return {told.begin(), told.end()};
}

RoundNotes::Said RoundNotes::AboutRound(Rank rank, uint64_t round) const {
  MutexLock lock(&mu_);
  const Peer& p = peers_[static_cast<size_t>(rank)];
  if (!p.done) return Said::kNothing;
  if (*p.done >= round) return Said::kPassed;
  return p.aside ? Said::kAside : Said::kNothing;
}

void RoundNotes::Forget(Rank rank) {
  MutexLock lock(&mu_);
  peer(rank).done.reset();
}

void RoundNotes::Close() {
  MutexLock lock(&mu_);
  closed_ = true;
}

void RoundNotes::Listen(Rank from) {
  if (Watched()) return;
  Peer& p = peer(from);
  for (int i = 0; i < kWindow; ++i) {
    Arrival& arrival = p.arrivals[static_cast<size_t>(i)];
    uint64_t number = 0;
    {
      MutexLock lock(&mu_);
      if (closed_ || arrival.state == State::kPosted) continue;
      if (arrival.state == State::kFree) arrival.number = p.next_expected++;
      arrival.state = State::kPosted;
      number = arrival.number;
    }
    const Bytes bytes(reinterpret_cast<uint8_t*>(arrival.words.data()), sizeof(Words));
    group_.Recv(from, TagOf(number), bytes,
                [self = shared_from_this(), from, i](const absl::Status& status) {
                  self->OnNote(from, i, status);
                });
  }
}

bool RoundNotes::Watched() {
  absl::call_once(watch_once_, [this] {
    const auto waiting = [weak = weak_from_this()](Rank from, Tag tag) {
      if (const auto self = weak.lock()) self->OnWaiting(from, tag);
    };
    watched_ = group_.Watch({.waiting = waiting, .presence = [](Rank, const absl::Status&) {}});
  });
  return watched_;
}

void RoundNotes::OnWaiting(Rank from, Tag tag) {
  if (tag.step < kFirst || tag != TagOf(tag.step - kFirst)) return;
  {
    MutexLock lock(&mu_);
    if (closed_) return;
  }
  const auto words = std::make_shared<Words>();
  group_.Recv(from, tag, Bytes(reinterpret_cast<uint8_t*>(words->data()), sizeof(Words)),
              [self = shared_from_this(), from, words](const absl::Status& status) {
                if (status.ok()) self->Hear(from, *words);
              });
}

void RoundNotes::OnNote(Rank from, int index, const absl::Status& status) {
  std::vector<uint64_t> swallowed;
  Words words;
  {
    MutexLock lock(&mu_);
    Peer& p = peer(from);
    Arrival& arrival = p.arrivals[static_cast<size_t>(index)];
    arrival.state = absl::IsUnavailable(status) ? State::kAgain : State::kFree;
    // Damaged, given up, or the end of the group: Take expects another one.
    if (!status.ok() || closed_) return;
    words = arrival.words;
    // Notes keep their order: what an arrival has overtaken will not come.
    for (const Arrival& other : p.arrivals) {
      if (other.state == State::kPosted && other.number < arrival.number) {
        swallowed.push_back(other.number);
      }
    }
  }
  for (const uint64_t number : swallowed) group_.CancelRecv(from, TagOf(number));
  Listen(from);
  Hear(from, words);
}

void RoundNotes::Hear(Rank from, const Words& words) {
  const bool too_early = AskedTooEarly(from, words);  // outside of the lock
  std::optional<RoundNote::Kind> answer;
  RoundPlace done;
  {
    MutexLock lock(&mu_);
    if (closed_) return;
    answer = ReadLocked(from, words, too_early);
    done = done_.value_or(RoundPlace());
  }
  if (too_early && awaited_) awaited_(from, words[1] + 1);
  if (answer) Tell(from, done, *answer);
  if (woken_) woken_();
}

// What is older than two rounds stands before a peer that takes nothing, and must not keep it from learning
// where we are.
uint64_t RoundNotes::SentUpTo(Rank to, uint64_t done) const {
  if (!held_back_ || done == 0) return done;
  for (const uint64_t round : {done - 1, done}) {
    if (round > 0 && held_back_(to, round)) return round - 1;
  }
  return done;
}

// A question about round r carries r - 1.
bool RoundNotes::AskedTooEarly(Rank from, const Words& question) const {
  return question[0] == RoundNote::kQuestion && question[1] < kFirst && held_back_ &&
         held_back_(from, question[1] + 1);
}

std::optional<RoundNote::Kind> RoundNotes::ReadLocked(Rank from, const Words& words,
                                                      bool too_early) {
  const auto& [kind, round, met_at, left_out] = words;
  // No worker gets that far: it would be taken for the number of a note.
  if (kind > RoundNote::kAside || std::max({round, met_at, left_out}) >= kFirst)
    return std::nullopt;
  Peer& p = peer(from);
  p.aside = kind == RoundNote::kAside;
  p.done = std::max(p.done.value_or(0), round);
  if (!p.heard) p.heard.emplace();
  heard_.insert(from);
  RoundNote& heard = *p.heard;
  heard.from = from;
  heard.place = {std::max(heard.place.round, round), met_at, left_out};
  heard.aside = p.aside;
  if (kind != RoundNote::kQuestion) return std::nullopt;
  if (too_early) {
    heard.question = true;
    return std::nullopt;
  }
  if (aside_) {
    told_aside_.insert(from);
    return RoundNote::kAside;
  }
  if (done_ && round < done_->round) return RoundNote::kAnswer;
  heard.question = true;
  return std::nullopt;
}

}  // namespace gg
