// SPDX-License-Identifier: Apache-2.0
//
// The sending half of a link: one connection, one Exchange call on it, messages cut into chunks
// that stay where they are or, towards the same host, are copied into a shared ring. It lives from a
// connected Socket until gRPC has returned every operation, which may be after its owner let go.
//
// Where one connection is too slow, the stream leads stripes: further streams, each on a connection of its own.
// Whichever is free writes the leader's next chunk, with a sequence number. If one that may have
// carried a chunk breaks, all do.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_OUT_STREAM_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_OUT_STREAM_H_

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "gossipgrad/v1/peer.pb.h"
#include "worker/transport/group.h"
#include "worker/transport/grpc/cq_loop.h"
#include "worker/transport/grpc/frame.h"
#include "worker/transport/grpc/ring_socket.h"
#include "worker/transport/grpc/socket.h"

namespace gg {

class OutStream {
 public:
  // One of `broken`, with the reason, and `closed`, the end of CloseIdle, runs at most once. `allowed`:
  // the peer has said that it is in the view and knows CloseIdle. `idle`: may_close_now() has come to
  // hold. None of these runs after Detach(). `gone` runs when gRPC has returned everything:
  // the stream may be destroyed, though not inside the call.
  struct Events {
    absl::AnyInvocable<void(const absl::Status&)> broken;
    absl::AnyInvocable<void()> closed, allowed, idle;
    // The stream has a connection, or the peer has accepted stripes or one of them.
    absl::AnyInvocable<void()> connected;
    absl::AnyInvocable<void(OutStream*)> gone;
  };
  // `peer` is what errors call the peer. `secured` is a connection with TLS, which gRPC makes by itself only: `socket` has shown that
  // somebody is there, and is closed. Nobody can cut such a connection when the peer is stuck, so messages are copied, not lent. Null:
  // it goes over `socket`.
  OutStream(CqLoop* loop, std::string peer, Socket socket, std::shared_ptr<grpc::Channel> secured,
            gossipgrad::v1::Hello hello, uint64_t chunk_bytes, Events events);
  ~OutStream();

  // Before Start. Until the peer has answered, and if it has no ring, all chunks go in frames.
  void AskForRing();
  // Before Start.
  void AskForStripes();
  // An error: the connection was lost at once; neither event will run.
  absl::Status Start();
  void Send(OutgoingMessage message);
  bool has_backlog() const { return !messages_.empty() || written_ != nullptr; }

  bool takes_stripes() const { return is_accepted_ && !closing_; }
  // Only if takes_stripes(). The arguments are as for a stream. The caller owns the result until it is
  // gone; it is null if the connection was lost at once.
  std::unique_ptr<OutStream> StartStripe(Socket socket, std::shared_ptr<grpc::Channel> secured,
                                         absl::AnyInvocable<void(OutStream*)> gone);
  void SetStripeChunkBytes(uint64_t bytes) { stripe_chunk_bytes_ = bytes; }
  // Stripes beyond this number stay open, and carry nothing.
  void SetMaxConnections(int connections);
  int connections() const;  // that carry chunks

  // Ends the stream so that the peer reads all of it and takes nobody for lost. Only if
  // may_close_now(); no Send may follow.
  void CloseIdle();
  bool closing() const { return closing_; }
  bool may_close() const { return close_allowed_ && !closing_; }
  bool may_close_now() const { return may_close() && !has_backlog(); }
  // Lets go: messages not wholly written end with `why`. What was written still reaches the peer,
  // unless a message was cut: then the connection is dropped.
  void Detach(const absl::Status& why);
  // Drops the connection.
  void Abort();
  const std::string& target() const { return socket_.target(); }
  // Not OK: why asking for a ring has failed.
  const absl::Status& ring_status() const { return ring_status_; }

 private:
  class Lease;

  void OnStarted(bool ok);
  void OnWritten(bool ok);
  void OnRead(bool ok);
  void OnFinished(bool ok);
  void ReadNext();
  // An error ends the stream.
  absl::Status OnRingUpdate(const gossipgrad::v1::RingUpdate& update);
  void OnIdleUpdate(gossipgrad::v1::IdleUpdate update);
  void OnAccepted();
  void WakeStripes();
  bool SendsOver(const OutStream* stripe) const;
  void OnStripeFinished(OutStream* stripe, const absl::Status& why);
  void DropStripes(const absl::Status& why);
  uint64_t NextSequence() { return hello_.link_id() != 0 ? ++sequence_ : 0; }
  void WriteNext();
  void WriteChunkOf(OutStream& leader);
  void OnNothingToWrite();
  void CloseWhenIdle();
  void FinishCall();
  void FailMessages(const absl::Status& why);
  void MaybeGone();

  CqLoop* const loop_;
  const std::string peer_;
  Socket socket_;
  const std::shared_ptr<grpc::Channel> secured_;
  gossipgrad::v1::Hello hello_;
  const uint64_t chunk_bytes_;
  Events events_;

  std::shared_ptr<grpc::Channel> channel_;
  std::unique_ptr<grpc::GenericStub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
  grpc::ByteBuffer read_buffer_;
  grpc::Status final_status_;
  absl::Status refusal_;  // what the peer said in a StreamClosed

  std::unique_ptr<RingSocket> ring_socket_;  // until the peer has answered
  std::unique_ptr<SharedRing> ring_;
  absl::Status ring_status_;

  OutStream* leader_ = nullptr;  // of a stripe, until either has finished
  std::vector<OutStream*> stripes_;
  bool is_accepted_ = false;  // the peer has answered Hello.link_id
  uint64_t sequence_ = 0;     // of the link's last frame
  int max_connections_ = 1;
  uint64_t stripe_chunk_bytes_ = kMaxFrameChunkBytes;

  std::deque<Lease*> messages_;  // the first is being written
  uint64_t offset_ = 0;          // bytes of the first that have been handed to gRPC
  Lease* written_ = nullptr;     // the message of the chunk that this stream is writing
  bool started_ = false, writing_ = false, write_failed_ = false, finishing_ = false;
  bool detached_ = false, half_closed_ = false, finished_ = false;
  bool close_allowed_ = false, close_wanted_ = false;  // by the peer
  bool closing_ = false, idle_written_ = false;
  int operations_ = 0;
  CqEvent start_event_, write_event_, read_event_, finish_event_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_OUT_STREAM_H_
