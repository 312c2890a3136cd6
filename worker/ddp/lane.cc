// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/lane.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

// More than a socket holds, so that one turn finds the end of a lane that was closed.
constexpr size_t kLaneTurnBytes = 16 << 20;
constexpr int kLaneBufferBytes = 1 << 20;

}  // namespace

Lane::Lane(const View& view, Rank self, uint16_t number)
    : view_(view),
      self_(self),
      number_(number),
      sizes_(2 * sizeof(uint64_t) * view.members.size()) {}

absl::Status Lane::Mistake(absl::string_view what) const {
  return absl::InvalidArgumentError(
      absl::StrCat("lane ", number_, " of ", MemberName(view_, self_), " ", what));
}

absl::Status Lane::Mismatch(uint64_t request, Rank from, uint64_t sent, uint64_t expected) const {
  return Mistake(absl::StrCat("expects ", expected, " bytes in request ", request, ", but ",
                              MemberName(view_, from), " sends ", sent));
}

absl::Status Lane::Connect(Descriptor socket) {
  if (socket_.get() >= 0) return Mistake("was opened twice");
  socket_ = std::move(socket);
  (void)setsockopt(socket_.get(), SOL_SOCKET, SO_SNDBUF, &kLaneBufferBytes, sizeof(int));
  return absl::OkStatus();
}

absl::Status Lane::Disconnect() {
  socket_.Close();
  requests_.erase(requests_.begin(), requests_.lower_bound(posted_));
  answered_ = posted_;
  abandoned_ = posted_;
  output_.clear();
  written_ = 0;
  return filled_ > 0 || piece_.has_value() ? Mistake("was closed within a request")
                                           : absl::OkStatus();
}

uint64_t Lane::SizeAt(int index) const {
  const uint8_t* at = &sizes_[sizeof(uint64_t) * index];
  return TakeLittleEndian(at, sizeof(uint64_t));
}

absl::Status Lane::Read(absl::Time now, Sink send) {
  for (size_t turn = 0; socket_.get() >= 0 && turn < kLaneTurnBytes;) {
    const Bytes into = piece_.has_value() ? piece_->body() : absl::MakeSpan(sizes_);
    const ssize_t bytes = recv(socket_.get(), into.data() + filled_, into.size() - filled_, 0);
    if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) break;
    if (bytes <= 0) return Disconnect();
    turn += static_cast<size_t>(bytes);
    filled_ += static_cast<size_t>(bytes);
    if (filled_ < into.size()) continue;
    filled_ = 0;
    if (piece_.has_value()) {
      send(to_, *std::exchange(piece_, std::nullopt));
    } else {
      GG_RETURN_IF_ERROR(Post(now));
    }
    BeginPiece();
  }
  QueueAnswers();
  return absl::OkStatus();
}

absl::Status Lane::Post(absl::Time now) {
  if (SizeAt(self_) > 0 || SizeAt(view_.size() + self_) > 0)
    return Mistake("has a payload for its own rank");
  Request& request = requests_[posted_];
  request.posted = now;
  for (Rank from = 0; from < view_.size(); ++from) {
    const uint64_t expected = SizeAt(view_.size() + from);
    if (expected == 0 && !request.payloads.contains(from)) continue;
    const uint64_t sent = request.payloads.try_emplace(from, Payload{expected}).first->second.bytes;
    if (sent != expected) return Mismatch(posted_, from, sent, expected);
  }
  ++posted_;
  to_ = 0;
  return absl::OkStatus();
}

void Lane::BeginPiece() {
  for (; to_ < view_.size() && cut_bytes_ == SizeAt(to_); ++to_) cut_bytes_ = 0;
  if (to_ == view_.size()) return;
  const uint64_t bytes = std::min<uint64_t>(SizeAt(to_) - cut_bytes_, LaneRecord::kMaxBodyBytes);
  cut_bytes_ += bytes;
  piece_.emplace(LaneRecord::Header{.is_first = cut_bytes_ == bytes,
                                    .lane = number_,
                                    .body_bytes = static_cast<uint32_t>(bytes),
                                    .request = posted_ - 1,
                                    .payload_bytes = SizeAt(to_)});
}

absl::Status Lane::Receive(Rank from, LaneRecord record) {
  const LaneRecord::Header header = record.header();
  if (header.request < abandoned_) return absl::OkStatus();
  Payload& payload = requests_[header.request].payloads[from];
  if (header.request >= posted_) payload.bytes = header.payload_bytes;
  payload.received += header.body_bytes;
  if (payload.bytes != header.payload_bytes || payload.received > payload.bytes)
    return Mismatch(header.request, from, header.payload_bytes, payload.bytes);
  payload.pieces.push_back(std::move(record));
  if (payload.received == payload.bytes) QueueAnswers();
  return absl::OkStatus();
}

void Lane::QueueAnswers() {
  const auto is_whole = [](const auto& from) { return from.second.received == from.second.bytes; };
  // An answer also says that the request was accepted, so all of that must have been read.
  const uint64_t accepted = posted_ - (piece_.has_value() ? 1 : 0);
  while (answered_ < accepted && std::ranges::all_of(requests_[answered_].payloads, is_whole)) {
    output_.emplace_back(LaneRecord::Kind::kData, "\1");
    for (auto& [from, payload] : requests_[answered_].payloads) {
      for (LaneRecord& piece : payload.pieces) output_.push_back(std::move(piece));
    }
    requests_.erase(answered_++);
  }
}

void Lane::Write() {
  if (output_.empty()) return;
  std::array<iovec, 64> parts;
  msghdr message = {};
  message.msg_iov = parts.data();
  message.msg_iovlen = std::min(parts.size(), output_.size());
  for (size_t i = 0; i < message.msg_iovlen; ++i) {
    const Bytes body = output_[i].body().subspan(i == 0 ? written_ : 0);
    parts[i] = {body.data(), body.size()};
  }
  const ssize_t bytes = sendmsg(socket_.get(), &message, MSG_NOSIGNAL);
  if (bytes < 0 && errno == EPIPE) {  // Nobody reads any more, but requests may still wait.
    output_.clear();
    written_ = 0;
  }
  if (bytes < 0) return;
  written_ += static_cast<size_t>(bytes);
  for (; !output_.empty() && written_ >= output_.front().body().size(); output_.pop_front())
    written_ -= output_.front().body().size();
}

void Lane::ForEachMissing(absl::FunctionRef<void(Rank, absl::Time)> visit) const {
  if (answered_ == posted_) return;
  const Request& oldest = requests_.at(answered_);
  for (const auto& [from, payload] : oldest.payloads) {
    if (payload.received < payload.bytes) visit(from, oldest.posted);
  }
}

}  // namespace gg
