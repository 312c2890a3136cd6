// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::verbs {
namespace {

// A device ends what the peer does not acknowledge by itself; one that says nothing for so long has stopped.
absl::Duration SilenceLimit(const VerbsTransportOptions& options) {
  // Seven attempts, and a device may take several times the timeout for each.
  return std::max(absl::Seconds(20), 7 * 4 * options.ack_timeout);
}
// What is posted comes back at once, unless the device has failed.
constexpr absl::Duration kDrainLimit = absl::Seconds(2);
constexpr uint32_t kSendId = ~uint32_t{0};  // lower half of an id; a receive has its buffer there

}  // namespace

absl::StatusOr<std::unique_ptr<Connection>> Connection::Make(Device* device, Loop* loop,
                                                             ConnectionOwner* owner) {
  GG_RETURN_IF_ERROR(device->CheckRoom(*owner));
  GG_ASSIGN_OR_RETURN(RegisteredBlock block, device->TakeBlock());
  GG_ASSIGN_OR_RETURN(std::unique_ptr<rdma::QueuePair> pair, device->MakeQueuePair());
  auto connection =
      absl::WrapUnique(new Connection(device, loop, owner, std::move(block), std::move(pair)));
  for (int buffer = 0; buffer < device->buffers(); ++buffer) connection->PostReceive(buffer);
  return connection;
}

Connection::Connection(Device* device, Loop* loop, ConnectionOwner* owner, RegisteredBlock block,
                       std::unique_ptr<rdma::QueuePair> pair)
    : device_(device),
      loop_(loop),
      owner_(owner),
      frame_bytes_(device->frame_bytes()),
      block_(std::move(block)),
      pair_(std::move(pair)),
      serial_(device->Add(this)),
      last_used_(loop->Now()) {
  for (int i = 0; i < Device::kCredits; ++i) free_frames_.push_back(Buffer(device_->buffers() + i));
}

Connection::~Connection() {
  device_->Remove(serial_);
  for (const auto& timer : {watch_, drain_limit_}) {
    if (timer) loop_->CancelTimer(*timer);
  }
  pair_.reset();  // first: the device lets go of everything
  for (const Sent& sent : std::exchange(sent_, {})) {
    if (sent.kind == Sent::Kind::kWrite && sent.slot != nullptr) {
      device_->sending().Give(sent.slot);
    }
  }
  device_->GiveBlock(std::move(block_));
}

void Connection::Later(void (Connection::*then)()) {
  loop_->Post([device = device_, serial = serial_, then] {
    if (Connection* const connection = device->Find(serial); connection != nullptr) {
      (connection->*then)();
    }
  });
}

void Connection::Fail(const absl::Status& why) {
  if (!broken_.ok()) return;
  broken_ = why;
  Later(&Connection::TellBroken);
}

void Connection::Drain() {
  if (draining_) return;
  draining_ = true;
  if (broken_.ok()) broken_ = absl::CancelledError("the connection is being closed");
  unsent_.clear();
  drain_limit_ = loop_->After(kDrainLimit, [this] {
    drain_limit_.reset();
    if (!std::exchange(drained_, true)) owner_->OnDrained();
  });
  // Where that fails, the limit above ends the wait.
  pair_->Flush().IgnoreError();
  CheckDrained();
}

void Connection::Stop() {
  if (broken_.ok()) broken_ = absl::CancelledError("the connection is closed");
  pair_.reset();
}

void Connection::CheckDrained() {
  if (!draining_ || drained_ || posted_receives_ > 0 || !sent_.empty()) return;
  drained_ = true;
  Later(&Connection::TellDrained);
}

void Connection::PostReceive(int buffer) {
  if (!broken_.ok()) return;
  const rdma::Segment into(block_.region(), {Buffer(buffer), frame_bytes_});
  const uint64_t id = uint64_t{serial_} << 32 | static_cast<uint32_t>(buffer);
  if (const absl::Status status = pair_->PostReceive(id, &into); !status.ok()) return Fail(status);
  ++posted_receives_;
}

void Connection::GiveBack(int buffer) {
  PostReceive(buffer);
}

void Connection::PostWork(const rdma::SendWork& work, const Sent& sent) {
  if (const absl::Status status = pair_->Post(work); !status.ok()) {
    if (sent.kind == Sent::Kind::kWrite && sent.slot != nullptr) {
      device_->sending().Give(sent.slot);
    }
    return Fail(status);
  }
  if (sent_.empty()) last_sent_ = loop_->Now();
  sent_.push_back(sent);
  if (sent.kind == Sent::Kind::kWrite) ++writes_;
  if (!watch_) Watch();
}

void Connection::Watch() {
  const absl::Duration limit = SilenceLimit(device_->options());
  const absl::Duration left = std::max(last_sent_ + limit - loop_->Now(), absl::Seconds(1));
  watch_ = loop_->After(left, [this, limit] {
    watch_.reset();
    if (sent_.empty() || !broken_.ok()) return;
    if (loop_->Now() >= last_sent_ + limit) {
      return Fail(absl::UnavailableError(
          absl::StrCat("the device has not ended a request for ", absl::FormatDuration(limit))));
    }
    Watch();
  });
}

Record Connection::WithCredits(Record record) {
  record.returned = static_cast<uint16_t>(std::exchange(owed_, 0));
  return record;
}

void Connection::PostRecord(const Record& record) {
  std::array<uint8_t, kRecordBytes> bytes;
  EncodeRecord(record, bytes.data());
  const rdma::Segment from(block_.region(), bytes);  // inlined: its key is not looked at
  PostWork({.id = uint64_t{serial_} << 32 | kSendId, .from = {&from, 1}, .inlined = true}, {});
}

void Connection::Answer(const Record& record) {
  if (!broken_.ok()) return;
  last_used_ = loop_->Now();
  // Filled in now, also where it has to wait: an answer that gave nothing back would not be counted (device.h).
  const Record full = WithCredits(record);
  if (!unsent_.empty() || !HasPlace()) {
    unsent_.push_back(full);
  } else {
    PostRecord(full);
  }
}

void Connection::ReturnCredits() {
  if (owed_ >= Device::kCredits / 2) Answer({.kind = Record::Kind::kCredits});
}

bool Connection::Tell(const Record& record, ConstBytes payload) {
  if (!broken_.ok() || credits_ == 0 || !unsent_.empty() || !HasPlace()) return false;
  last_used_ = loop_->Now();
  if (record.kind != Record::Kind::kWhole) {
    --credits_;
    PostRecord(WithCredits(record));
    return true;
  }
  if (free_frames_.empty()) return false;
  --credits_;
  uint8_t* const frame = free_frames_.back();
  free_frames_.pop_back();
  EncodeRecord(WithCredits(record), frame);
  if (!payload.empty()) std::memcpy(frame + kRecordBytes, payload.data(), payload.size());
  const rdma::Segment from(block_.region(), {frame, kRecordBytes + payload.size()});
  PostWork({.id = uint64_t{serial_} << 32 | kSendId,
            .from = {&from, 1},
            .inlined = from.bytes <= pair_->inline_bytes()},
           {.kind = Sent::Kind::kWhole,
            .number = record.number,
            .bytes = payload.size(),
            .told = true,
            .slot = frame});
  return true;
}

void Connection::Post(const Write& write) {
  last_used_ = loop_->Now();
  const rdma::Segment from(*write.region, write.from);
  PostWork({.id = uint64_t{serial_} << 32 | kSendId,
            .kind = write.place_bytes > 0 ? rdma::SendWork::Kind::kWriteWithImmediate
                                          : rdma::SendWork::Kind::kWrite,
            .from = {&from, 1},
            .remote_address = write.address,
            .remote_key = write.key,
            .immediate = static_cast<uint32_t>(write.number)},
           {.kind = Sent::Kind::kWrite,
            .number = write.number,
            .bytes = write.place_bytes,
            .told = write.place_bytes > 0,
            .slot = write.slot});
}

void Connection::OnCompletion(const rdma::Completion& completion) {
  const auto of = static_cast<uint32_t>(completion.id);
  if (of == kSendId) {
    OnSent(completion);
  } else {
    --posted_receives_;
    if (completion.ok()) {
      OnReceived(completion, static_cast<int>(of));
    } else {
      Fail(rdma::CompletionError(completion, "receiving"));
    }
  }
  CheckDrained();
}

void Connection::OnSent(const rdma::Completion& completion) {
  const Sent sent = sent_.front();
  sent_.pop_front();
  last_sent_ = loop_->Now();
  if (sent.kind == Sent::Kind::kWhole) free_frames_.push_back(sent.slot);
  if (sent.kind == Sent::Kind::kWrite) --writes_;
  if (!completion.ok()) {
    Fail(
        rdma::CompletionError(completion, sent.kind == Sent::Kind::kWrite ? "writing" : "sending"));
  } else if (sent.told) {
    owner_->OnSent(sent.number, sent.bytes);
  }
  if (sent.kind == Sent::Kind::kWrite && sent.slot != nullptr) device_->sending().Give(sent.slot);
  while (broken_.ok() && !unsent_.empty() && HasPlace()) {
    const Record record = unsent_.front();
    unsent_.pop_front();
    PostRecord(record);
  }
  owner_->OnRoom();
}

void Connection::OnReceived(const rdma::Completion& completion, int buffer) {
  if (completion.immediate.has_value()) {
    GiveBack(buffer);
    return owner_->OnPlaceWritten(device_->rail(), *completion.immediate);
  }
  const ConstBytes frame(Buffer(buffer), completion.bytes);
  const absl::StatusOr<Record> record = DecodeRecord(frame);
  if (!record.ok()) return Fail(record.status());
  credits_ += record->returned;
  if (credits_ > Device::kCredits) {
    return Fail(absl::InvalidArgumentError("the peer returns more credits than it was given"));
  }
  const bool whole = record->kind == Record::Kind::kWhole;
  if (!whole) GiveBack(buffer);
  if (record->kind != Record::Kind::kCredits) {
    owner_->OnRecord(*record, frame.subspan(kRecordBytes), whole ? buffer : -1);
  }
  if (record->returned > 0) owner_->OnRoom();
}

}  // namespace gg::verbs
