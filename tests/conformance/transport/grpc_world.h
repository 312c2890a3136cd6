// SPDX-License-Identifier: Apache-2.0
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_WORLD_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_WORLD_H_

#include <memory>
#include <utility>

#include "tests/conformance/transport/transport_suite.h"
#include "worker/transport/grpc/grpc_transport.h"

namespace gg {

class GrpcWorld final : public TransportWorld {
 public:
  explicit GrpcWorld(bool unix_socket, bool shared_memory = false, int connections = 0)
      : unix_socket_(unix_socket), shared_memory_(shared_memory), connections_(connections) {}

  std::unique_ptr<Transport> Make(const TransportOptions& options) override {
    GrpcTransportOptions grpc_options;
    grpc_options.base = options;
    grpc_options.same_host_unix_socket = unix_socket_;
    grpc_options.shared_memory = shared_memory_;
    grpc_options.connections = connections_;
    auto transport = MakeGrpcTransport(grpc_options);
    EXPECT_TRUE(transport.ok()) << transport.status();
    return transport.ok() ? *std::move(transport) : nullptr;
  }

 private:
  const bool unix_socket_, shared_memory_;
  const int connections_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_WORLD_H_
