// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/channel_args.h"

#include <grpc/grpc.h>

#include <climits>
#include <string>

#include "worker/transport/grpc/frame.h"

namespace gg {
namespace {

struct IntArgument {
  const char* name;
  int value;
};

constexpr IntArgument kBothEnds[] = {
    // One HTTP/2 frame per chunk; the default of 16 KiB costs a header and a slice for each.
    {GRPC_ARG_HTTP2_MAX_FRAME_SIZE, kMaxFrameBytes},
    // The window of a stream, until the receiver has measured the path.
    {GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 16 << 20},
    {GRPC_ARG_HTTP2_WRITE_BUFFER_SIZE, 16 << 20},
    // To begin with; it grows with the traffic. gRPC 1.51 leaks the list of a TLS handshake's read buffer that has more than 8 slices of 64 KiB.
    {GRPC_ARG_TCP_READ_CHUNK_SIZE, 256 << 10},
    {GRPC_ARG_TCP_MIN_READ_CHUNK_SIZE, 256 << 10},
    {GRPC_ARG_TCP_MAX_READ_CHUNK_SIZE, 4 << 20},
    {GRPC_ARG_ENABLE_HTTP_PROXY, 0},
    {GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0},
};

constexpr char kThroughput[] = "throughput";
constexpr int kHandshakeMs = 30'000;  // a busy peer's takes a while; who only holds a socket ends
constexpr int kIdleMs = 300'000;      // without a call, which no link is

// Patiently: a stopped or swapping peer is late, not dead.
struct KeepAlive {
  explicit KeepAlive(absl::Duration silence)
      : time_ms(static_cast<int>(absl::ToInt64Milliseconds(silence / 3))),
        timeout_ms(static_cast<int>(absl::ToInt64Milliseconds(silence)) - time_ms) {}
  int time_ms, timeout_ms;
};

grpc::ChannelArguments AnyLinkArguments() {
  grpc::ChannelArguments arguments;
  for (const IntArgument& a : kBothEnds) arguments.SetInt(a.name, a.value);
  arguments.SetString(GRPC_ARG_OPTIMIZATION_TARGET, kThroughput);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);  // A sender receives next to nothing.
  arguments.SetMaxSendMessageSize(kMaxFrameBytes);
  arguments.SetMaxReceiveMessageSize(64 << 10);  // a StreamClosed
  return arguments;
}

}  // namespace

grpc::ChannelArguments LinkChannelArguments() {
  grpc::ChannelArguments arguments = AnyLinkArguments();
  // The kernel's keep-alive finds dead hosts (socket.cc).
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, INT_MAX);
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, "gossipgrad");
  return arguments;
}

grpc::ChannelArguments SecuredLinkChannelArguments(absl::Duration connect_timeout,
                                                   absl::Duration silence) {
  grpc::ChannelArguments arguments = AnyLinkArguments();
  const KeepAlive keep_alive(silence);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, keep_alive.time_ms);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, keep_alive.timeout_ms);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Its name says something else: how long one attempt may take.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                   static_cast<int>(absl::ToInt64Milliseconds(connect_timeout)));
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return arguments;
}

void SetLinkArguments(grpc::ServerBuilder* builder, absl::Duration silence) {
  for (const IntArgument& a : kBothEnds) builder->AddChannelArgument(a.name, a.value);
  // The windows follow the path, from 4 MiB up. Without probes, gRPC 1.51 keeps the connection's
  // window at 64 KiB beyond the frame that is being read, so each frame costs a round trip.
  builder->AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, 1);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Newer versions of gRPC give a probe a timeout of its own.
  builder->AddChannelArgument("grpc.http2.ping_timeout_ms",
                              static_cast<int>(absl::ToInt64Milliseconds(silence)));
  // This end's sockets are out of reach, so gRPC has to ask.
  const KeepAlive keep_alive(silence);
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, keep_alive.time_ms);
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, keep_alive.timeout_ms);
  builder->AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeMs);
  builder->AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleMs);
  builder->AddChannelArgument(GRPC_ARG_OPTIMIZATION_TARGET, std::string(kThroughput));
  // Two servers on one port would share its connections between them.
  builder->AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  // A link is one stream on its own connection.
  builder->AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, 16);
  builder->SetMaxReceiveMessageSize(kMaxFrameBytes);
}

}  // namespace gg
