// SPDX-License-Identifier: Apache-2.0
//
// What is measured: two processes, one link. `near` is the parent, which keeps the time, `far` the
// child.
//
// Thread-safety: one thread per side.
#ifndef GOSSIPGRAD_BENCH_LINK_SIDE_H_
#define GOSSIPGRAD_BENCH_LINK_SIDE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "worker/transport/verbs/verbs_transport.h"

namespace gg::bench {

class Side {
 public:
  virtual ~Side() = default;
  // `near` sends `count` messages of `bytes` one after another; returns when `far` has all of them.
  virtual void Stream(uint64_t bytes, uint64_t count) = 0;
  // `count` messages of `bytes` go there and back.
  virtual void PingPong(uint64_t bytes, uint64_t count) = 0;
  // As PeerGroup::DescribePeer, where there is one.
  virtual std::string Describe() const { return ""; }
};

// Tells the other process one line, and reads one of its. Only for the start.
struct Handshake {
  std::function<void(const std::string&)> tell;
  std::function<std::string()> hear;
};

enum class GrpcPath { kTcp, kUnixSocket, kSharedMemory };

// Both sides make the same calls in the same order; `near` says which one this is. Failures end the
// process.
std::unique_ptr<Side> MakeGrpcSide(bool near, GrpcPath path, const Handshake& handshake);
// With TLS over TCP. `folder` holds an authority for both sides (security/authority.h).
std::unique_ptr<Side> MakeSecuredGrpcSide(bool near, const std::string& folder,
                                          const Handshake& handshake);
std::unique_ptr<Side> MakeTcpSide(bool near, const Handshake& handshake);
// Over verbs: the transport beside gRPC, and writes alone. `device`: as rdma::PortWish has it; the first that can be used.
std::unique_ptr<Side> MakeVerbsSide(bool near, const std::string& device,
                                    VerbsTransportOptions::Polling polling,
                                    const Handshake& handshake);
std::unique_ptr<Side> MakeRawVerbsSide(bool near, const std::string& device,
                                       const Handshake& handshake);

}  // namespace gg::bench

#endif  // GOSSIPGRAD_BENCH_LINK_SIDE_H_
