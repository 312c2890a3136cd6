// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/transport/grpc_secured_world.h"
#include "tests/conformance/transport/grpc_world.h"
#include "tests/conformance/transport/verbs_world.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/rdma_ends.h"

namespace gg {
namespace {

template <typename BaseWorld>
TransportCase Beside(const char* name) {
  const auto make_world = [] {
    const rdma::FakeFabric fabric({rdma::FakeDevice("fake0", "10.77.0.1")});
    return std::make_unique<VerbsWorld>(
        std::make_unique<BaseWorld>(false),
        VerbsTransportOptions{.verbs = fabric.verbs(), .ports = {rdma::AnyPort(*fabric.verbs())}});
  };
  return {.name = name,
          .make_world = make_world,
          .path_bytes = 300'000,
          .describes = "verbs over fake0"};
}

class VerbsIdleLinks : public TransportConformance {};

// Neither the device nor a link of the base is in use, so nothing shows the death by itself.
TEST_P(VerbsIdleLinks, ASendThatIsHeldBackEndsWhenItsPeerDies) {
  constexpr int kSize = 24;
  TransportOptions options;
  options.unexpected_bytes = 10'000;
  Start(kSize, options);
  Meet(0, 1);
  const std::vector<uint8_t> data = Pattern(1, 100'000);
  Op held = Send(0, 1, Exchange(1), data);
  for (Rank other = 2; other < kSize; ++other) {
    Meet(0, other);
    Meet(1, other);
  }
  EXPECT_FALSE(held.done());
  groups_[1].reset();
  EXPECT_TRUE(absl::IsUnavailable(held.Wait()));
}

TEST_P(VerbsIdleLinks, ASendEndsWhenItsPeerDiesBeforeItHasAnswered) {
  constexpr int kSize = 24;
  // Rank 1 has the base alone: it takes the greeting, and says nothing.
  for (Rank rank = 0; rank < kSize; ++rank) {
    transports_.push_back(rank == 1 ? GrpcWorld(false).Make({}) : world_->Make({}));
  }
  view_ = MakeView(1);
  for (Rank rank = 0; rank < kSize; ++rank) {
    groups_.push_back(Join(rank, view_, rank == 1 ? "job#rdma" : "job"));
  }
  const std::vector<uint8_t> data = Pattern(1, 8);
  Op unanswered = Send(0, 1, Exchange(1), data);
  for (Rank other = 2; other < kSize; ++other) Meet(0, other);
  EXPECT_FALSE(unanswered.done());
  groups_[1].reset();
  EXPECT_TRUE(absl::IsUnavailable(unanswered.Wait()));
}

INSTANTIATE_TEST_SUITE_P(Verbs, VerbsIdleLinks, ::testing::Values(Beside<GrpcWorld>("besideGrpc")),
                         [](const auto& param_info) { return param_info.param.name; });
INSTANTIATE_TEST_SUITE_P(Verbs, TransportConformance,
                         ::testing::Values(Beside<GrpcWorld>("besideGrpc"),
                                           Beside<SecuredWorld>("besideSecuredGrpc")),
                         [](const auto& param_info) { return param_info.param.name; });

}  // namespace
}  // namespace gg
