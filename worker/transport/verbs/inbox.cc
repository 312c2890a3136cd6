// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/inbox.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::verbs {
namespace {

// Messages that a peer may be ahead of the first that is not over.
constexpr uint64_t kMostAhead = 1 << 16;
// Where there are several rails each takes the next piece of a message when it has written one: the faster one gets more of them.
constexpr uint64_t kPieceBytes = 1 << 20;

absl::Status BadMessage(absl::string_view what, uint64_t number) {
  return absl::InvalidArgumentError(absl::StrCat("the peer's message ", number, ": ", what));
}

}  // namespace

absl::Status Inbox::OnMessage(const Record& record, Way way, ConstBytes payload, int buffer) {
  const uint64_t number = record.number;
  const bool whole = record.kind == Record::Kind::kWhole;
  if (whole && payload.size() != record.bytes) return BadMessage("its size differs", number);
  if (number >= first_ && number - first_ > kMostAhead) return BadMessage("too far ahead", number);
  if (number >= first_ + entries_.size()) entries_.resize(number - first_ + 1);
  Entry* const entry = Find(number);
  if (entry == nullptr || entry->complete || (entry->known && entry->whole)) {
    // Told of again, since a connection ended before its sender knew that it is here.
    if (whole) {
      GiveBack(buffer);
    } else {
      if (way == Way::kVerbs) bundle_->first().OweCredit();
      AnswerHave(number, way);
    }
    Pump();
    return absl::OkStatus();
  }
  const bool other = entry->begun && (entry->tag != record.tag || entry->bytes != record.bytes ||
                                      (whole && entry->arrival->received() > 0));
  if (entry->known || other) return BadMessage("it has changed", number);
  entry->known = true;
  entry->whole = whole;
  entry->way = way;
  entry->tag = record.tag;
  entry->bytes = record.bytes;
  entry->payload = payload;
  entry->buffer = buffer;
  if (entry->begun) Fetch(number, *entry);
  Pump();
  return absl::OkStatus();
}

Inbox::Entry* Inbox::Find(uint64_t number) {
  return number < first_ || number - first_ >= entries_.size() ? nullptr
                                                               : &entries_[number - first_];
}

void Inbox::AnswerHave(uint64_t number, Way way) {
  const Record have{.kind = Record::Kind::kHave, .number = number};
  if (way == Way::kBase) {
    line_->Send({have});
  } else {
    bundle_->first().Answer(have);
  }
}

void Inbox::GiveBack(int buffer) {
  bundle_->first().GiveBack(buffer);
  bundle_->first().OweCredit();
}

void Inbox::Pump() {
  while (begun_ < entries_.size() && entries_[begun_].known) {
    Entry& entry = entries_[begun_];
    if (!Begin(entry, TagMatcher::Room::kBounded)) break;
    Fetch(first_ + begun_++, entry);
  }
  CommitInOrder();
  if (bundle_ != nullptr) bundle_->first().ReturnCredits();
}

bool Inbox::Begin(Entry& entry, TagMatcher::Room room) {
  entry.arrival = matcher_->Begin(entry.tag, entry.bytes, room);
  entry.begun = entry.arrival != nullptr;
  return entry.begun;
}

void Inbox::Fetch(uint64_t number, Entry& entry) {
  if (entry.whole) return TakePayload(entry);
  if (entry.way == Way::kVerbs) bundle_->first().OweCredit();
  if (TagMatcher::Destination(entry.arrival) == nullptr) {  // empty, or nobody will read it
    entry.complete = true;
    return AnswerHave(number, entry.way);
  }
  if (entry.way == Way::kBase) return Carry(number, entry);
  entry.placed = entry.arrival->received();
  placing_.push_back(number);
  PumpPlaces();
}

void Inbox::TakePayload(Entry& entry) {
  if (uint8_t* const into = TagMatcher::Destination(entry.arrival); into != nullptr) {
    std::memcpy(into, entry.payload.data(), entry.payload.size());
  }
  TagMatcher::Advance(entry.arrival, entry.payload.size());
  entry.complete = true;
  if (entry.buffer >= 0) GiveBack(std::exchange(entry.buffer, -1));
}

void Inbox::Carry(uint64_t number, Entry& entry) {
  if (std::exchange(entry.twin, nullptr) != nullptr) TagMatcher::Restart(entry.arrival);
  TagMatcher::Pin(entry.arrival);
  entry.carried = line_->session();
  const uint64_t offset = entry.arrival->received();
  base_->Recv(peer_, line_->PayloadTag(number),
              {TagMatcher::Destination(entry.arrival), entry.bytes - offset},
              [this, session = entry.carried, number](absl::Status status) {
                loop_->Post([this, session, number, status = std::move(status)] {
                  OnCarried(session, number, status);
                });
              });
  line_->Send({{.kind = Record::Kind::kPull, .number = number, .offset = offset}});
}

void Inbox::OnCarried(uint32_t session, uint64_t number, const absl::Status& status) {
  if (const auto orphan = orphans_.find({session, number}); orphan != orphans_.end()) {
    const auto [arrival, why] = orphans_.extract(orphan).mapped();
    return matcher_->Abort(arrival, why);
  }
  Entry* const entry = Find(number);
  if (entry == nullptr || entry->carried != session) return;
  entry->carried = 0;
  if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return;  // the line will say so
  if (status.ok()) {
    carried_.Received(entry->bytes);
    TagMatcher::Advance(entry->arrival, entry->bytes - entry->arrival->received());
  } else {
    matcher_->Abort(std::exchange(entry->arrival, nullptr), status);
  }
  entry->complete = true;
  CommitInOrder();
  Pump();  // what was set aside for it is free only now
}

Device* Inbox::IdlestDevice() const {
  Device* idlest = nullptr;
  uint64_t least = 0;
  for (const auto& connection : bundle_->connections()) {
    Device* const device = &connection->device();
    int open = 0;
    uint64_t bytes = 0;
    for (const Place& place : places_) {
      if (place.device != device || (place.written && place.slot == nullptr)) continue;
      ++open;
      bytes += place.bytes;
    }
    if (open >= Device::kPlaces || (idlest != nullptr && bytes >= least)) continue;
    idlest = device;
    least = bytes;
  }
  return idlest;
}

void Inbox::PumpPlaces() {
  while (bundle_ != nullptr && !placing_.empty()) {
    Device* const device = IdlestDevice();
    if (device == nullptr) return;
    const uint64_t number = placing_.front();
    Entry& entry = *Find(number);
    if (!AskForNext(number, entry, *device)) return;
    if (entry.placed == entry.bytes) placing_.pop_front();
  }
}

uint8_t* Inbox::RegisteredPlace(Entry& entry, Device& device, uint64_t* bytes, uint32_t* key) {
  uint8_t* into = TagMatcher::Destination(entry.arrival);
  if (into == nullptr) return nullptr;
  into += entry.placed - entry.arrival->received();
  if (entry.placed == 0) entry.twin = devices_.front()->twins().OfHost(into);
  if (entry.twin != nullptr) into = entry.twin->OnDevice(into);
  const uint64_t left = entry.bytes - entry.placed;
  *bytes = bundle_->connections().size() == 1 ? left : std::min<uint64_t>(left, kPieceBytes);
  const rdma::MemoryRegion* const region = device.regions().Find({into, *bytes});
  if (region == nullptr) {
    entry.twin = nullptr;
    return nullptr;
  }
  *key = region->remote_key();
  return into;
}

bool Inbox::AskForNext(uint64_t number, Entry& entry, Device& device) {
  uint64_t bytes = 0;
  uint32_t key = 0;
  if (uint8_t* const into = RegisteredPlace(entry, device, &bytes, &key); into != nullptr) {
    TagMatcher::Pin(entry.arrival);
    AskFor({.number = number, .bytes = bytes, .device = &device}, entry, into, key);
    return true;
  }
  SlotPool& pool = device.receiving();
  uint8_t* const slot = pool.Take(this);
  if (slot == nullptr) return false;
  AskFor({.number = number,
          .bytes = std::min<uint64_t>(entry.bytes - entry.placed, pool.slot_bytes()),
          .device = &device,
          .slot = slot},
         entry, slot, pool.region().remote_key());
  return true;
}

void Inbox::AskFor(const Place& place, Entry& entry, const uint8_t* address, uint32_t key) {
  places_.push_back(place);
  bundle_->first().Answer({.kind = Record::Kind::kPlace,
                           .number = place.number,
                           .bytes = place.bytes,
                           .offset = entry.placed,
                           .address = reinterpret_cast<uint64_t>(address),
                           .key = key,
                           .rail = static_cast<uint8_t>(place.device->rail())});
  entry.placed += place.bytes;
}

absl::Status Inbox::OnPlaceWritten(int rail, uint32_t number) {
  const auto written = std::ranges::find_if(
      places_, [&](const Place& place) { return place.device->rail() == rail && !place.written; });
  if (written == places_.end() || static_cast<uint32_t>(written->number) != number) {
    return BadMessage("written without having been asked for", number);
  }
  written->written = true;
  const uint64_t full_number = written->number;
  while (TakeWritten(full_number)) {
  }
  Entry& entry = *Find(full_number);
  entry.complete = entry.arrival->received() == entry.bytes;
  if (entry.complete && entry.twin != nullptr) entry.twin->received = true;
  CommitInOrder();
  PumpPlaces();
  return absl::OkStatus();
}

// The next bytes of this message, where they are here.
bool Inbox::TakeWritten(uint64_t number) {
  const auto next =
      std::ranges::find_if(places_, [&](const Place& place) { return place.number == number; });
  if (next == places_.end() || !next->written) return false;
  const Place place = *next;
  places_.erase(next);
  TagMatcher::Arrival* const arrival = Find(number)->arrival;
  if (place.slot != nullptr) {
    if (uint8_t* const into = TagMatcher::Destination(arrival); into != nullptr) {
      std::memcpy(into, place.slot, place.bytes);
    }
  }
  TagMatcher::Advance(arrival, place.bytes);
  if (place.slot != nullptr) place.device->receiving().Give(place.slot);
  return true;
}

void Inbox::CommitInOrder() {
  while (!entries_.empty() && entries_.front().complete) {
    TagMatcher::Arrival* const arrival = entries_.front().arrival;
    entries_.pop_front();
    ++first_;
    --begun_;
    if (arrival != nullptr) matcher_->Commit(arrival);
  }
}

void Inbox::ForgetSlots() {
  for (const auto& device : devices_) device->receiving().Forget(this);
}

void Inbox::LeaveBundle() {
  if (bundle_ == nullptr) return;
  bundle_ = nullptr;
  placing_.clear();
  ForgetSlots();
  for (const Place& place : std::exchange(places_, {})) {
    if (place.slot != nullptr) place.device->receiving().Give(place.slot);
  }
  for (Entry& entry : entries_) {
    if (!entry.known || entry.complete || entry.way == Way::kBase) continue;
    if (entry.whole) {
      // Its sender knows that it is here: it is not sent again.
      entry.kept.assign(entry.payload.begin(), entry.payload.end());
      entry.payload = entry.kept;
      entry.buffer = -1;
    } else {
      entry.known = false;
    }
  }
}

void Inbox::Lose(const absl::Status& why) {
  LeaveBundle();
  for (; begun_ < entries_.size(); ++begun_) {
    Entry& entry = entries_[begun_];
    if (!entry.known || !entry.whole) continue;
    Begin(entry, TagMatcher::Room::kAlways);
    TakePayload(entry);
  }
  uint64_t number = std::exchange(first_, 0);
  begun_ = 0;
  for (const Entry& entry : std::exchange(entries_, {})) {
    if (entry.arrival == nullptr) {
      // It had not begun.
    } else if (entry.complete) {
      matcher_->Commit(entry.arrival);
    } else if (entry.carried != 0) {
      orphans_[{entry.carried, number}] = {entry.arrival, why};
      base_->CancelRecv(peer_, ControlLine::PayloadTag(entry.carried, number));
    } else {
      matcher_->Abort(entry.arrival, why);
    }
    ++number;
  }
  matcher_->SetLost(why);
}

void Inbox::End(const absl::Status& why) {
  Lose(why);
  for (const auto& [key, orphan] : std::exchange(orphans_, {})) {
    matcher_->Abort(orphan.first, why);
  }
}

}  // namespace gg::verbs
