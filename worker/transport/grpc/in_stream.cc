// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/in_stream.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "security/grpc/tls.h"
#include "worker/transport/grpc/ring_socket.h"

namespace gg {
namespace {

// Who opens a stream has its Hello ready.
constexpr absl::Duration kHelloPatience = absl::Seconds(30);

absl::Status BadFrame(absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("bad frame: ", what));
}

grpc::ByteBuffer EncodeAnswer(const gossipgrad::v1::StreamClosed& answer) {
  const grpc::Slice slice(answer.SerializeAsString());
  return grpc::ByteBuffer(&slice, 1);
}

}  // namespace

InStream::InStream(InStreamHost* host)
    : host_(host),
      call_(&context_),
      call_event_([this](bool ok) { OnCall(ok); }),
      read_event_([this](bool ok) { OnRead(ok); }),
      write_event_([this](bool ok) { OnWritten(ok); }),
      finish_event_([this](bool ok) { OnFinished(ok); }),
      done_event_([this](bool ok) { OnDone(ok); }) {}

void InStream::Accept() {
  context_.AsyncNotifyWhenDone(&done_event_);
  grpc::ServerCompletionQueue* queue = host_->loop()->queue();
  ++operations_;
  host_->service()->RequestCall(&context_, &call_, queue, queue, &call_event_);
}

void InStream::OnCall(bool ok) {
  --operations_;
  if (!ok) {  // the server is shutting down
    state_ = State::kClosed;
    return MaybeGone();
  }
  called_ = true;
  ++operations_;  // done_event_ comes for every call that began
  host_->Accepted();
  if (context_.method() != kExchangeMethod) {
    state_ = State::kClosed;
    ++operations_;
    call_.Finish(grpc::Status(grpc::StatusCode::UNIMPLEMENTED,
                              absl::StrCat("no method ", context_.method())),
                 &finish_event_);
    return;
  }
  AwaitFor(std::min(host_->join_grace(), kHelloPatience));
  Read();
}

void InStream::AwaitFor(absl::Duration patience) {
  if (timer_) host_->loop()->CancelTimer(*std::exchange(timer_, std::nullopt));
  timer_ = host_->loop()->After(patience, [this] {
    timer_.reset();
    Refuse(state_ == State::kHello
               ? absl::DeadlineExceededError("no Hello came")
               : absl::FailedPreconditionError(absl::StrCat(
                     "this worker has not joined view ", hello_.view(), " of job ", hello_.job_id(),
                     " within ", absl::FormatDuration(host_->join_grace()))));
  });
}

void InStream::Read() {
  reading_ = true;
  ++operations_;
  call_.Read(&buffer_, &read_event_);
}

void InStream::OnRead(bool ok) {
  --operations_;
  reading_ = false;
  if (state_ == State::kClosed) return MaybeGone();
  if (!ok) return End(absl::UnavailableError("the peer ended its stream"));
  HandleFrame();
}

void InStream::HandleFrame() {
  frame_ = std::make_unique<FrameReader>(&buffer_);
  absl::Status status = frame_->ReadHeader();
  if (status.ok() && (state_ == State::kHello) != frame_->hello().has_value()) {
    status = BadFrame(state_ == State::kHello ? "a Hello must come first" : "a second Hello");
  }
  if (!status.ok()) return Refuse(status);
  if (state_ != State::kHello) return Resume();
  hello_ = *frame_->hello();
  state_ = State::kParked;
  AwaitFor(host_->join_grace());
  Seat();
}

void InStream::Seat() {
  if (hello_.protocol_version() != kPeerProtocolVersion) {
    return Refuse(absl::FailedPreconditionError(absl::StrCat(
        "protocol version ", hello_.protocol_version(), " of the peer, this worker has ",
        kPeerProtocolVersion, ": run the same release on all workers")));
  }
  const absl::StatusOr<InStreamOwner*> owner =
      host_->Find(hello_, CallerName(*context_.auth_context()));
  if (absl::IsUnavailable(owner.status())) return;  // parked
  if (!owner.ok()) return Refuse(owner.status());
  if (timer_) host_->loop()->CancelTimer(*std::exchange(timer_, std::nullopt));
  owner_ = *owner;
  peer_ = hello_.from_rank();
  state_ = State::kBound;
  closes_idle_ = hello_.closes_idle() && owner_->closes_idle();
  last_used_ = host_->loop()->Now();
  owner_->Bind(this, peer_);
  gossipgrad::v1::StreamClosed answer;
  if (hello_.ring_socket() != 0) *answer.mutable_ring() = AnswerRingRequest();
  if (closes_idle_) answer.set_idle(gossipgrad::v1::IDLE_UPDATE_ALLOWED);
  if (answer.has_ring() || closes_idle_) Write(answer);
  Resume();
}

gossipgrad::v1::RingUpdate InStream::AnswerRingRequest() {
  absl::StatusOr<std::unique_ptr<SharedRing>> ring =
      host_->shared_memory()
          ? RingSocket::Deliver(hello_.ring_socket(),
                                SharedRing::BytesFor(owner_->group()->view.size()))
          : absl::UnavailableError("the peer has it turned off");
  gossipgrad::v1::RingUpdate update;
  if (ring.ok()) {
    ring_ = *std::move(ring);
    update.set_delivered(ring_->id());
  } else {
    update.set_declined(std::string(ring.status().message()));
  }
  return update;
}

void InStream::AskToClose() {
  close_wanted_ = true;
  Report();
}

void InStream::Report() {
  if (writing_) return;
  const std::optional<uint64_t> freed = ring_ != nullptr ? ring_->TakeFreed() : std::nullopt;
  if (!freed && !close_wanted_) return;
  gossipgrad::v1::StreamClosed answer;
  if (freed) answer.mutable_ring()->set_freed(*freed);
  if (std::exchange(close_wanted_, false)) answer.set_idle(gossipgrad::v1::IDLE_UPDATE_WANTED);
  Write(answer);
}

void InStream::Write(const gossipgrad::v1::StreamClosed& answer) {
  writing_ = true;
  ++operations_;
  call_.Write(EncodeAnswer(answer), &write_event_);
}

void InStream::OnWritten(bool ok) {
  --operations_;
  writing_ = false;
  if (state_ == State::kClosed) return Finish();
  if (ok) Report();  // else the call is over, which Read or OnDone finds out
}

void InStream::Resume() {
  if (state_ == State::kParked) return Seat();
  if (state_ != State::kBound || reading_ || frame_ == nullptr) return;
  if (absl::Status status = TakeMessage(); !status.ok()) return Refuse(status);
  if (!held_ && state_ == State::kBound) Read();
}

absl::Status InStream::CheckFrame() const {
  const FrameHeader& h = frame_->header();
  if (h.channel < 1 || h.channel > 4) return BadFrame(absl::StrCat("channel ", h.channel));
  if (h.block > UINT32_MAX) return BadFrame(absl::StrCat("block ", h.block));
  if (h.offset > h.message_bytes || h.payload_bytes() > h.message_bytes - h.offset) {
    return BadFrame(absl::StrCat("bytes ", h.offset, " to ", h.offset + h.payload_bytes(),
                                 " of a message of ", h.message_bytes));
  }
  if (h.payload_bytes() == 0 && h.message_bytes > 0) return BadFrame("an empty chunk");
  return absl::OkStatus();
}

absl::Status InStream::TakeIdle() {
  if (!closes_idle_) return BadFrame("the end of an idle stream, which was not agreed on");
  if (arrival_ != nullptr || frame_->header().channel != 0) {
    return BadFrame("the end of an idle stream, within a message");
  }
  owner_->UnbindIdle(this, peer_);
  Close(absl::StatusCode::kOk, "");
  return absl::OkStatus();
}

absl::Status InStream::TakeMessage() {
  const FrameHeader& h = frame_->header();
  held_ = false;
  if (h.idle) return TakeIdle();
  if (closes_idle_) last_used_ = host_->loop()->Now();
  if (h.channel == 0) {  // a Hello alone
    frame_.reset();
    return absl::OkStatus();
  }
  GG_RETURN_IF_ERROR(CheckFrame());
  const Tag tag{static_cast<Channel>(h.channel), h.step, static_cast<uint32_t>(h.block)};
  if (arrival_ == nullptr) {
    if (h.offset != 0) return BadFrame(absl::StrCat("a message begins at offset ", h.offset));
    arrival_ = matcher().Begin(tag, h.message_bytes);
    held_ = arrival_ == nullptr;
    if (held_) return absl::OkStatus();
  } else if (arrival_->tag() != tag || arrival_->bytes() != h.message_bytes ||
             arrival_->received() != h.offset) {
    return BadFrame(absl::StrCat("offset ", h.offset, " of ", DescribeTag(tag), " where offset ",
                                 arrival_->received(), " of ", DescribeTag(arrival_->tag()),
                                 " is due"));
  }
  const absl::Status read = frame_->ReadChunk(TagMatcher::Destination(arrival_), ring_.get());
  if (absl::IsDataLoss(read) && tag.channel != Channel::kPair) {
    // That message alone: with the stream would go all that is under way in both directions. Two ends that agree on another transport
    // begin anew with a new stream instead, both of them.
    owner_->group()->counters.DroppedChecksum();
    matcher().Spoil(arrival_, read);
  } else if (!read.ok()) {
    AbortArrival(read);
    return read;
  }
  const uint64_t bytes = h.payload_bytes();
  frame_.reset();
  Report();
  TagMatcher::Advance(arrival_, bytes);
  if (arrival_->received() == arrival_->bytes()) {
    matcher().Commit(std::exchange(arrival_, nullptr));
  }
  return absl::OkStatus();
}

void InStream::Refuse(const absl::Status& why) {
  if (state_ == State::kClosed) return;
  // Past its Hello a stream breaks the rules only when it is damaged.
  if (owner_ != nullptr) {
    owner_->group()->counters.DroppedChecksum();
  } else {
    host_->CountStale(hello_.job_id());
  }
  LeaveOwner(absl::UnavailableError(absl::StrCat("its stream was refused: ", why.message())));
  Close(why.code(), why.message());
}

void InStream::End(const absl::Status& why) {
  if (state_ == State::kClosed) return;
  LeaveOwner(why);
  Close(absl::StatusCode::kOk, "");
}

void InStream::AbortArrival(const absl::Status& why) {
  if (arrival_ != nullptr) matcher().Abort(std::exchange(arrival_, nullptr), why);
}

void InStream::LeaveOwner(const absl::Status& why) {
  if (owner_ == nullptr) return;
  owner_->Unbind(this, peer_, why);
  AbortArrival(why);
  owner_ = nullptr;
}

void InStream::Close(absl::StatusCode code, absl::string_view reason) {
  if (state_ == State::kClosed) return;
  state_ = State::kClosed;
  owner_ = nullptr;
  frame_.reset();
  ring_.reset();
  if (timer_) host_->loop()->CancelTimer(*std::exchange(timer_, std::nullopt));
  closed_.set_code(static_cast<int>(code));
  closed_.set_reason(std::string(reason));
  if (!writing_) Finish();
}

void InStream::Finish() {
  ++operations_;
  if (closed_.code() == 0) return call_.Finish(grpc::Status::OK, &finish_event_);
  call_.WriteAndFinish(EncodeAnswer(closed_), grpc::WriteOptions(), grpc::Status::OK,
                       &finish_event_);
}

void InStream::OnFinished(bool) {
  --operations_;
  MaybeGone();
}

void InStream::OnDone(bool) {
  --operations_;
  // A stream that is not being read learns only here that its peer is gone.
  if (state_ != State::kClosed && context_.IsCancelled() && !reading_) {
    return End(absl::UnavailableError("the connection to the peer broke"));
  }
  MaybeGone();
}

void InStream::MaybeGone() {
  if (operations_ == 0 && state_ == State::kClosed) host_->Gone(this);
}

}  // namespace gg
