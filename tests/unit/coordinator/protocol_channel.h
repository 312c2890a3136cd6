// SPDX-License-Identifier: Apache-2.0
//
// A channel to a coordinator whose calls all name a protocol, as those of our programs do.
#ifndef GOSSIPGRAD_TESTS_UNIT_COORDINATOR_PROTOCOL_CHANNEL_H_
#define GOSSIPGRAD_TESTS_UNIT_COORDINATOR_PROTOCOL_CHANNEL_H_

#include <grpcpp/grpcpp.h>
#include <grpcpp/support/client_interceptor.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/version.h"

namespace gg {

class ProtocolHeader final : public grpc::experimental::Interceptor,
                             public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  grpc::experimental::Interceptor* CreateClientInterceptor(
      grpc::experimental::ClientRpcInfo* /*info*/) override {
    return new ProtocolHeader();  // gRPC deletes it.
  }
  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(
            grpc::experimental::InterceptionHookPoints::PRE_SEND_INITIAL_METADATA))
      methods->GetSendInitialMetadata()->emplace(kProtocolKey, std::to_string(kProtocolVersion));
    methods->Proceed();
  }
};

inline std::shared_ptr<grpc::Channel> ProtocolChannel(
    const std::string& address,
    const std::shared_ptr<grpc::ChannelCredentials>& credentials =
        grpc::InsecureChannelCredentials(),
    const grpc::ChannelArguments& arguments = {}) {
  std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> factories;
  factories.push_back(std::make_unique<ProtocolHeader>());
  return grpc::experimental::CreateCustomChannelWithInterceptors(address, credentials, arguments,
                                                                 std::move(factories));
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_COORDINATOR_PROTOCOL_CHANNEL_H_
