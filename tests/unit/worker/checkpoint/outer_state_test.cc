// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/outer_state.h"

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "tests/support/test_files.h"
#include "worker/checkpoint/store.h"

namespace gg {
namespace {

class OuterState : public ::testing::Test {
 protected:
  // One block for each name, of so many floats. All weights are 1.
  std::unique_ptr<ParamArena> Arena(const std::map<std::string, int64_t>& sizes) {
    std::vector<BlockInfo> blocks;
    blocks.reserve(sizes.size());
    for (const auto& [name, size] : sizes) {
      blocks.push_back({.name = name, .tensors = {{.name = name, .shape = {size}}}});
    }
    std::unique_ptr<ParamArena> arena = ParamArena::Create(*device_, std::move(blocks)).value();
    for (float& weight : arena->weights()) weight = 1;
    return arena;
  }

  // Of a = {2, 3} with momentum {4, 5} and c = {6} with {7}. Returns the path of the outer file.
  std::string Write(bool with_state) {
    const auto arena = Arena({{"a", 2}, {"c", 1}});
    if (with_state) {
      EXPECT_TRUE(arena->AllocateOuterState(*device_).ok());
      const Flat y = arena->slow_weights(), u = arena->outer_momentum();
      const size_t c = arena->block(1).offset;
      y[0] = 2, y[1] = 3, u[0] = 4, u[1] = 5, y[c] = 6, u[c] = 7;
    }
    const ReplicaSnapshot model{std::nullopt, [](PutFile put) { return put(kModelSuffix, {"w"}); }};
    const ReplicaSnapshot snapshot = WithOuterState(model, *device_, *stream_, *arena).value();
    for (float& value : arena->slow_weights()) value = -1;  // it trains on
    EXPECT_TRUE(WriteReplica(folder_.path().string(), {1, 1}, {}, snapshot).ok());
    const StoredCheckpoint stored = ListCheckpoints(folder_.path().string()).at(0);
    const CheckpointManifest manifest = CheckReplica(stored, 0).value();
    EXPECT_EQ(manifest.files.size(), with_state ? 2u : 1u);
    EXPECT_EQ(manifest.files.front().name, "replica-0000.safetensors");
    return PathOfFile(stored, manifest, kOuterSuffix);
  }

  absl::StatusOr<std::string> Restore(const std::string& path, bool wanted, ParamArena& arena) {
    return RestoreOuterState(path, wanted, *device_, *stream_, arena);
  }

  const TestFolder folder_;
  const std::unique_ptr<Device> device_ = MakeReferenceDevice();
  const std::unique_ptr<Stream> stream_ = device_->MakeStream().value();
};

TEST_F(OuterState, ComesBackByNameAndANewParameterBeginsAtItsWeights) {
  const auto arena = Arena({{"a", 2}, {"b", 1}, {"c", 1}});
  EXPECT_EQ(Restore(Write(true), true, *arena).value(), "");
  std::vector<float> y, u;
  for (const size_t i : {size_t{0}, size_t{1}, arena->block(1).offset, arena->block(2).offset}) {
    y.push_back(arena->slow_weights()[i]);
    u.push_back(arena->outer_momentum()[i]);
  }
  EXPECT_THAT(y, ::testing::ElementsAre(2, 3, 1, 6));
  EXPECT_THAT(u, ::testing::ElementsAre(4, 5, 0, 7));
}

TEST_F(OuterState, AJobThatAddsTheOptimizerIsToldAndKeepsNoEarlierState) {
  const auto arena = Arena({{"a", 2}});
  ASSERT_TRUE(arena->AllocateOuterState(*device_).ok());
  const std::string none = Write(false);
  EXPECT_THAT(Restore(none, true, *arena).value(), ::testing::HasSubstr("starts at"));
  EXPECT_FALSE(arena->has_outer_state());
  EXPECT_EQ(Restore(none, false, *arena).value(), "");
}

TEST_F(OuterState, AJobThatRemovesItIsToldAndAllocatesNothing) {
  const auto arena = Arena({{"a", 2}});
  EXPECT_THAT(Restore(Write(true), false, *arena).value(), ::testing::HasSubstr("is dropped"));
  EXPECT_FALSE(arena->has_outer_state());
}

TEST_F(OuterState, AnotherSizeIsRefusedByName) {
  const absl::Status status = Restore(Write(true), true, *Arena({{"a", 3}})).status();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_THAT(std::string(status.message()),
              ::testing::HasSubstr("outer.safetensors: momentum.a has 2 values"));
}

}  // namespace
}  // namespace gg
