// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/lane_records.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "core/descriptor.h"
#include "core/sync.h"
#include "worker/transport/short_messages.h"

namespace gg {
namespace {

static_assert(std::endian::native == std::endian::little);

// Enough for a record on each connection of a link, and the next.
constexpr size_t kMaxLentBytes = 32 * LaneRecord::kMaxBodyBytes;

// A DDP job has no collectives, and the numbers that never expire lie above these.
Tag RecordTag(uint64_t generation, uint64_t number) {
  return {Channel::kCollective, (generation << 42) + number, kMayBeShort};
}

}  // namespace

LaneRecord::LaneRecord(const Header& header)
    : memory_(std::make_unique_for_overwrite<uint8_t[]>(sizeof(Header) + header.body_bytes)) {
  std::memcpy(memory_.get(), &header, sizeof(Header));
}

LaneRecord::LaneRecord(Kind kind, absl::string_view text)
    : LaneRecord(Header{.kind = kind, .body_bytes = static_cast<uint32_t>(text.size())}) {
  std::ranges::copy(text, body().begin());
}

LaneRecord::Header LaneRecord::header() const {
  Header header;
  std::memcpy(&header, memory_.get(), sizeof(Header));
  return header;
}

class LaneRecords::Inbox : public std::enable_shared_from_this<Inbox> {
 public:
  Inbox(PeerGroup& group, uint64_t generation)
      : generation_(generation), group_(&group), received_(group.view().size()) {}

  int descriptor() const { return bell_.get(); }
  void Ring() { eventfd_write(bell_.get(), 1); }

  void Put(Event event) {
    MutexLock lock(&mu_);
    if (group_ == nullptr) return;
    if (!event.is_send && event.status.ok()) ++received_[event.peer];
    if (events_.empty()) Ring();
    events_.push_back(std::move(event));
  }

  std::vector<Event> Take() {
    eventfd_t ignored = 0;
    eventfd_read(bell_.get(), &ignored);
    MutexLock lock(&mu_);
    return std::exchange(events_, {});
  }

  void Close() {
    MutexLock lock(&mu_);
    group_ = nullptr;
  }

  void Listen(Rank peer, LaneRecord room = LaneRecord({.body_bytes = LaneRecord::kMaxBodyBytes})) {
    const Bytes into(room.all().data(), sizeof(LaneRecord::Header) + LaneRecord::kMaxBodyBytes);
    MutexLock lock(&mu_);
    if (group_ == nullptr) return;
    group_->Recv(
        peer, RecordTag(generation_, received_[peer]), into,
        [self = shared_from_this(), peer, lent = std::move(room)](absl::Status status) mutable {
          self->OnRecord(peer, std::move(status), std::move(lent));
        });
  }

 private:
  void OnRecord(Rank peer, absl::Status status, LaneRecord room) {
    const LaneRecord::Header header = room.header();
    if (header.body_bytes > LaneRecord::kMaxBodyBytes || header.kind > LaneRecord::Kind::kClosed)
      status.Update(absl::DataLossError("its record is malformed"));
    if (!status.ok()) return Put({peer, false, std::move(status), {}});
    if (header.body_bytes > LaneRecord::kMaxBodyBytes / 2) {
      Put({peer, false, absl::OkStatus(), std::move(room)});
      return Listen(peer);
    }
    LaneRecord copy(header);  // Many small records may wait for their requests.
    std::ranges::copy(room.body(), copy.body().begin());
    Put({peer, false, absl::OkStatus(), std::move(copy)});
    Listen(peer, std::move(room));
  }

  const uint64_t generation_;
  const Descriptor bell_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  Mutex mu_;
  PeerGroup* group_ ABSL_GUARDED_BY(mu_);                // Null once it is closed.
  std::vector<uint64_t> received_ ABSL_GUARDED_BY(mu_);  // Records, by rank.
  std::vector<Event> events_ ABSL_GUARDED_BY(mu_);
};

LaneRecords::LaneRecords(PeerGroup& group, uint64_t generation)
    : group_(group),
      generation_(generation),
      inbox_(std::make_shared<Inbox>(group, generation)),
      outgoing_(group.view().size()) {
  group.KeepLinks();
}

LaneRecords::~LaneRecords() {
  inbox_->Close();
  for (Rank peer = 0; peer < std::ssize(outgoing_); ++peer) SendQueued(peer, SIZE_MAX);
  const Tag next = RecordTag(generation_ + 1, 0);
  group_.Expire(next.channel, next.step);
}

int LaneRecords::descriptor() const {
  return inbox_->descriptor();
}

void LaneRecords::Wake() {
  inbox_->Ring();
}

std::vector<LaneRecords::Event> LaneRecords::TakeEvents() {
  std::vector<Event> events = inbox_->Take();
  for (const Event& event : events) {
    if (!event.is_send) continue;
    outgoing_[event.peer].lent_bytes -= event.record.all().size();
    if (event.status.ok()) SendQueued(event.peer, kMaxLentBytes);
  }
  return events;
}

void LaneRecords::Listen(Rank peer) {
  inbox_->Listen(peer);
}

void LaneRecords::Send(Rank peer, LaneRecord record) {
  const LaneRecord::Header header = record.header();
  if (header.kind == LaneRecord::Kind::kData) {
    outgoing_[peer].queued[header.lane].push_back(std::move(record));
    return SendQueued(peer, kMaxLentBytes);
  }
  SendQueued(peer, SIZE_MAX);
  Lend(peer, std::move(record));
}

void LaneRecords::DropQueued() {
  for (Outgoing& out : outgoing_) out.queued.clear();
}

void LaneRecords::SendQueued(Rank peer, size_t max_lent_bytes) {
  Outgoing& out = outgoing_[peer];
  while (!out.queued.empty() && out.lent_bytes < max_lent_bytes) {
    auto lane = out.queued.upper_bound(out.last_lane);
    if (lane == out.queued.end()) lane = out.queued.begin();
    out.last_lane = lane->first;
    Lend(peer, std::move(lane->second.front()));
    lane->second.pop_front();
    if (lane->second.empty()) out.queued.erase(lane);
  }
}

void LaneRecords::Lend(Rank peer, LaneRecord record) {
  const ConstBytes bytes = record.all();
  outgoing_[peer].lent_bytes += bytes.size();
  group_.Send(peer, RecordTag(generation_, outgoing_[peer].sent++), bytes,
              [inbox = inbox_, peer, lent = std::move(record)](absl::Status status) mutable {
                inbox->Put({peer, true, std::move(status), std::move(lent)});
              });
}

}  // namespace gg
