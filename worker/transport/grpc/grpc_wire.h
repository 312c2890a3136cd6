// SPDX-License-Identifier: Apache-2.0
//
// One open view on a gRPC transport: a link out to each peer, a stream in from each peer, and the
// rule by which the fate of one decides on the other. A stream from the peer that ends means that
// the peer left or died: the link to it is dropped as well, so that what is sent next meets the
// peer's next incarnation or an error, never a dead connection. The exception is a stream that its
// sender has closed as idle, in a large view (link_pool.h): that says nothing about the peer.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_GRPC_WIRE_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_GRPC_WIRE_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "security/view_keyring.h"
#include "worker/transport/group.h"
#include "worker/transport/grpc/in_stream.h"
#include "worker/transport/grpc/link_pool.h"

namespace gg {

class GrpcWire;

// The transport as its views see it.
class WireHost {
 public:
  virtual ~WireHost() = default;
  virtual void Opened(GrpcWire* wire) = 0;
  virtual void Closed(GrpcWire* wire) = 0;
};

class GrpcWire final : public Wire, public InStreamOwner {
 public:
  struct Options {
    std::vector<absl::StatusOr<std::vector<DialTarget>>> targets;  // by rank
    absl::Duration connect_timeout, silence;
    uint64_t chunk_bytes;
    bool shared_memory, close_idle_links;
    std::shared_ptr<SecuredChannels> secured;  // null: links are not, and there are no secrets
    ViewSecrets secrets;
    TcpPaths* paths;  // outlives the wire
  };
  GrpcWire(CqLoop* loop, OutStreamSet* streams, WireHost* host, GroupState* group, Options options);

  void Open() override;
  void Send(Rank to, OutgoingMessage message) override;
  void Connect(Rank to) override { links_.Connect(to); }
  void KeepLinks() override { links_.KeepAll(); }
  void Probe(Rank from) override;
  void Resume(Rank from) override;
  void Close(Loop::Task closed) override;
  std::string Describe(Rank peer) const override;

  // Whether who says this Hello is who it says. `caller` as in InStreamHost::Find. kPermissionDenied.
  absl::Status CheckSpeaker(const gossipgrad::v1::Hello& hello, const std::string& caller) const;

  GroupState* group() override { return group_; }
  const std::shared_ptr<SecuredChannels>& secured() const { return secured_; }
  InStream* StreamOf(Rank peer) override { return streams_[peer]; }
  void Bind(InStream* stream, Rank peer) override;
  void Unbind(InStream* stream, Rank peer, const absl::Status& why) override;
  bool closes_idle() const override { return bound_ > 0; }
  void UnbindIdle(InStream* stream, Rank peer) override;

 private:
  std::unique_ptr<OutLink> MakeLink(Rank peer);
  void LinkDown(Rank peer, const absl::Status& why);
  void LoseAfter(int slices, Rank peer, const absl::Status& why);
  void SetPresent(Rank peer);
  // Where many peers keep a link to this end, as to a server, asks the least active one to close it.
  void LimitStreams();

  CqLoop* const loop_;
  OutStreamSet* const out_streams_;
  WireHost* const host_;
  GroupState* const group_;
  const size_t bound_;  // of idle links; 0: none are closed
  const std::shared_ptr<SecuredChannels> secured_;
  const ViewSecrets secrets_;
  const Options options_;  // without the two above
  LinkPool links_;
  std::vector<InStream*> streams_;        // by rank; null: none stands
  std::vector<InStream*> closable_;       // those of them that can be asked to close, and were not
  std::vector<bool> closed_idle_;         // by rank: a stream to or from it ever was
  std::map<Rank, Loop::TimerId> losses_;  // that are not certain yet
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_GRPC_WIRE_H_
