// SPDX-License-Identifier: Apache-2.0
#include <deque>
#include <memory>
#include <vector>

#include "absl/strings/match.h"
#include "tests/conformance/transport/grpc_secured_world.h"
#include "tests/conformance/transport/grpc_world.h"
#include "tests/conformance/transport/transport_suite.h"

namespace gg {
namespace {

template <typename World>
TransportCase StripedCase(const char* name) {
  return {.name = name,
          .make_world = [] { return std::make_unique<World>(false, false, /*connections=*/3); },
          .path_bytes = 100 << 20,
          .describes = "grpc over tcp 127.0.0.1:"};
}

class GrpcStripes : public TransportConformance {
 protected:
  static constexpr uint64_t kMessages = 40;

  void StartStriped(TransportOptions options = {}) {
    options.chunk_bytes = 3000;
    Start(2, options);
    Meet(0, 1);
    ASSERT_TRUE(Eventually(
        [&] { return absl::StrContains(groups_[0]->DescribePeer(1), "connected 3 times"); }));
  }

  void SendAll() {
    std::vector<Op> sends;
    for (uint64_t i = 0; i < kMessages; ++i)
      sends.push_back(Send(0, 1, Exchange(i), sent_.emplace_back(Pattern(i, i % 5 * 7001))));
    for (Op& send : sends) ASSERT_EQ(send.Wait(), absl::OkStatus());
  }

  void ReceiveAll() {
    for (uint64_t i = 0; i < kMessages; ++i) {
      std::vector<uint8_t> got(sent_[i].size());
      ASSERT_EQ(Recv(1, 0, Exchange(i), &got).Wait(), absl::OkStatus());
      ASSERT_TRUE(got == sent_[i]) << i;
    }
  }

  std::deque<std::vector<uint8_t>> sent_;
};

// Without room for early messages, one that overtook another would block the link.
TEST_P(GrpcStripes, MessagesKeepTheirOrder) {
  StartStriped({.unexpected_bytes = 0});
  SendAll();
  ReceiveAll();
}

TEST_P(GrpcStripes, WhatWasSentOutlivesTheSendersGroup) {
  StartStriped();
  SendAll();
  groups_[0] = nullptr;
  ReceiveAll();
  std::vector<uint8_t> got(1);
  EXPECT_TRUE(absl::IsUnavailable(Recv(1, 0, Exchange(kMessages), &got).Wait()));
}

TEST_P(GrpcStripes, AReceiverThatLeavesEndsASendOnAllOfThem) {
  StartStriped({.unexpected_bytes = 0});
  const std::vector<uint8_t> large(200 << 20);
  Op send = Send(0, 1, Exchange(0), large);
  groups_[1] = nullptr;
  EXPECT_TRUE(absl::IsUnavailable(send.Wait()));
}

INSTANTIATE_TEST_SUITE_P(Grpc, GrpcStripes,
                         ::testing::Values(StripedCase<GrpcWorld>("tcp"),
                                           StripedCase<SecuredWorld>("tls")),
                         [](const auto& param_info) { return param_info.param.name; });
INSTANTIATE_TEST_SUITE_P(StripedGrpc, TransportConformance,
                         ::testing::Values(StripedCase<GrpcWorld>("tcp")),
                         [](const auto& param_info) { return param_info.param.name; });

}  // namespace

}  // namespace gg
