// SPDX-License-Identifier: Apache-2.0
//
// What both ends of a link tell gRPC. Found by measurement (docs/benchmarks/network.md#fast-links-and-tls); the names are
// gRPC's own.
//
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_CHANNEL_ARGS_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_CHANNEL_ARGS_H_

#include <grpcpp/server_builder.h>
#include <grpcpp/support/channel_arguments.h>

#include "absl/time/time.h"

namespace gg {

grpc::ChannelArguments LinkChannelArguments();
// For a connection that gRPC makes by itself, within `connect_timeout`: nobody but gRPC can look after its socket.
grpc::ChannelArguments SecuredLinkChannelArguments(absl::Duration connect_timeout,
                                                   absl::Duration silence);
// A peer that answers nothing for `silence` is lost, although it sends to this end only.
void SetLinkArguments(grpc::ServerBuilder* builder, absl::Duration silence);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_CHANNEL_ARGS_H_
