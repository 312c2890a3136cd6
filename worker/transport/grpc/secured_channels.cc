// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/secured_channels.h"

#include <grpcpp/create_channel.h>

#include "worker/transport/grpc/channel_args.h"

namespace gg {

std::shared_ptr<grpc::Channel> SecuredChannels::To(const std::string& uri,
                                                   const std::string& identity) {
  std::shared_ptr<grpc::Channel>& channel = channels_[{uri, identity}];
  if (channel == nullptr || channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY) {
    channel = Make(uri, identity);
  }
  return channel;
}

std::shared_ptr<grpc::Channel> SecuredChannels::Make(const std::string& uri,
                                                     const std::string& identity) const {
  return grpc::CreateCustomChannel(uri, tls_->ForClient(Role::kWorker, identity),
                                   SecuredLinkChannelArguments(connect_timeout_, silence_));
}

void SecuredChannels::KeepOnly(const std::set<std::string>& uris) {
  std::erase_if(channels_, [&](const auto& entry) { return !uris.contains(entry.first.first); });
}

}  // namespace gg
