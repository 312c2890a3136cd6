// SPDX-License-Identifier: Apache-2.0
//
// The receiving half of a link: one Exchange call of a peer. The first frame says who speaks; until
// this end has joined that view the call is parked, not read, which holds the peer back. What
// breaks the rules of peer.proto is refused with a reason, and costs nobody but its sender. A
// sender on this host that asks for a shared ring gets one when its Hello has been accepted.
//
// The first stream of a link leads its stripes (out_stream.h). Each holds one frame, and the leader
// takes them in the order of their sequence numbers. They all end together.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_IN_STREAM_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_IN_STREAM_H_

#include <grpcpp/generic/async_generic_service.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gossipgrad/v1/peer.pb.h"
#include "worker/transport/group.h"
#include "worker/transport/grpc/cq_loop.h"
#include "worker/transport/grpc/frame.h"

namespace gg {

class InStream;

// One open view, as the streams that lead into it see it.
class InStreamOwner {
 public:
  virtual ~InStreamOwner() = default;
  virtual GroupState* group() = 0;
  // The one that speaks for `peer`, or null.
  virtual InStream* StreamOf(Rank peer) = 0;
  // The stream now speaks for `peer`. It replaces an older one.
  virtual void Bind(InStream* stream, Rank peer) = 0;
  // It does not any more. `why` is kUnavailable.
  virtual void Unbind(InStream* stream, Rank peer, const absl::Status& why) = 0;
  // Whether senders may close idle streams.
  virtual bool closes_idle() const = 0;
  // The sender has closed the stream as idle, and stays.
  virtual void UnbindIdle(InStream* stream, Rank peer) = 0;
};

// All streams of one transport.
class InStreamHost {
 public:
  virtual ~InStreamHost() = default;
  virtual CqLoop* loop() = 0;
  virtual grpc::AsyncGenericService* service() = 0;
  virtual absl::Duration join_grace() const = 0;
  virtual bool shared_memory() const = 0;  // whether senders may have a ring
  // A call has come: another one may.
  virtual void Accepted() = 0;
  // Which group a stream with this Hello belongs to. `caller`: the name in the certificate of its connection, "" = none.
  // kUnavailable: it may come to be; others are final.
  virtual absl::StatusOr<InStreamOwner*> Find(const gossipgrad::v1::Hello& hello,
                                              const std::string& caller) = 0;
  virtual void CountStale(absl::string_view job_id) = 0;
  // gRPC has returned everything: `stream` may be destroyed, though not inside the call.
  virtual void Gone(InStream* stream) = 0;
};

class InStream {
 public:
  explicit InStream(InStreamHost* host);
  void Accept();  // waits for a call
  // The group may take what it could not before, or the view has been joined.
  void Resume();
  // Before Close: the message in the middle of which the stream ends, if any, ends with `why`.
  void AbortArrival(const absl::Status& why);
  // Tells the peer and ends. The owner is not told; nothing happens when it has ended already.
  void Close(absl::StatusCode code, absl::string_view reason);
  void Abort() { context_.TryCancel(); }

  // Whether its sender closes idle streams, and can be asked to.
  bool closes_idle() const { return closes_idle_; }
  void AskToClose();
  absl::Time last_used() const { return last_used_; }

 private:
  enum class State { kHello, kParked, kBound, kDiscarding, kClosed };

  void OnCall(bool ok);
  void OnRead(bool ok);
  void OnWritten(bool ok);
  void OnFinished(bool ok);
  void OnDone(bool ok);
  // Refuses the stream unless the timer is cancelled before.
  void AwaitFor(absl::Duration patience);
  void Read();
  void HandleFrame();
  void Seat();                    // from Hello to its group
  void Follow(InStream* leader);  // as its stripe; null: there is none
  InStream* NextInTurn();         // the stream that holds the link's next frame, or null
  absl::Status TakeMessage(std::unique_ptr<FrameReader>& frame);  // resets it, unless it is held
  static absl::Status CheckFrame(const FrameHeader& h);
  absl::Status TakeIdle(const FrameHeader& h);
  gossipgrad::v1::RingUpdate AnswerRingRequest();
  void Report();  // what the sender has to know, if no write is under way
  void Write(const gossipgrad::v1::StreamClosed& answer);
  void Finish();  // once no write is under way
  void Refuse(const absl::Status& why);
  void End(const absl::Status& why);
  void LeaveOwner(const absl::Status& why);
  void MaybeGone();
  TagMatcher& matcher() { return *owner_->group()->from[peer_]; }

  InStreamHost* const host_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter call_;
  grpc::ByteBuffer buffer_;
  std::unique_ptr<FrameReader> frame_;  // over buffer_; set while a frame is not wholly taken

  State state_ = State::kHello;
  gossipgrad::v1::Hello hello_;
  InStreamOwner* owner_ = nullptr;
  Rank peer_ = -1;
  TagMatcher::Arrival* arrival_ = nullptr;  // a message of which some chunks are still to come
  std::unique_ptr<SharedRing> ring_;
  gossipgrad::v1::StreamClosed closed_;  // what Finish tells the peer
  bool reading_ = false, writing_ = false, held_ = false, called_ = false;
  InStream* leader_ = nullptr;  // of a stripe, until it is closed
  std::vector<InStream*> stripes_;
  uint64_t sequence_ = 0;   // of the last frame that was taken
  bool has_ended_ = false;  // no frame follows on this stream
  bool is_cancelled_ = false;
  bool closes_idle_ = false;
  bool close_wanted_ = false;  // and the sender has not been told yet
  absl::Time last_used_;
  std::optional<Loop::TimerId> timer_;  // a Hello, or a join, is due
  int operations_ = 0;
  CqEvent call_event_, read_event_, write_event_, finish_event_, done_event_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_IN_STREAM_H_
