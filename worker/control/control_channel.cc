// SPDX-License-Identifier: Apache-2.0
#include "worker/control/control_channel.h"

#include <grpcpp/grpcpp.h>

#include "security/grpc/tls.h"

namespace gg {

std::shared_ptr<grpc::Channel> MakeControlChannel(const std::string& coordinator, const Tls* tls,
                                                  absl::Duration slack) {
  // A coordinator that is frozen or cut off without a word is noticed after twice this time.
  const auto keepalive_ms = static_cast<int>(absl::ToInt64Milliseconds(absl::Seconds(3) + slack));
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Each attempt really connects, instead of sharing another channel's back-off.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // Without keepalive pings, gRPC notices neither a frozen coordinator nor a cut network.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, keepalive_ms);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, keepalive_ms);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Probing costs a ping for each message, and a wide window would let the coordinator pile up
  // views in its sockets.
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  return grpc::CreateCustomChannel(
      coordinator,
      tls == nullptr ? grpc::InsecureChannelCredentials() : tls->ForClient(Role::kCoordinator, ""),
      arguments);
}

}  // namespace gg
