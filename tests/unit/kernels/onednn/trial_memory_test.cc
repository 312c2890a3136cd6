// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/tuning/trial_memory.h"

#include "gtest/gtest.h"

namespace gg::onednn {
namespace {

TEST(TrialMemory, KernelsShareWhatOneOfThemHasForItself) {
  TrialMemory memory;
  const auto x = memory.Lend(4096).value(), y = memory.Lend(4096).value(),
             small = memory.Lend(64).value();
  EXPECT_NE(x->data(), y->data());
  EXPECT_EQ(small->bytes(), 64u);
  memory.Next();
  // The other way round, and a little less: as another layout of the same tensors.
  const auto other_small = memory.Lend(60).value(), other_y = memory.Lend(4000).value(),
             other_x = memory.Lend(4096).value(), more = memory.Lend(4096).value();
  EXPECT_EQ(other_small->data(), small->data());
  EXPECT_EQ(other_small->bytes(), 60u);
  EXPECT_EQ(other_y->data(), x->data());
  EXPECT_EQ(other_x->data(), y->data());
  EXPECT_NE(more->data(), x->data());
  EXPECT_NE(more->data(), y->data());
}

TEST(TrialMemory, ALittlePieceIsNotCutFromALargeOne) {
  TrialMemory memory;
  const auto large = memory.Lend(1 << 16).value();
  memory.Next();
  const auto little = memory.Lend(1 << 8).value(), again = memory.Lend(1 << 16).value();
  EXPECT_NE(little->data(), large->data());
  EXPECT_EQ(again->data(), large->data());
}

TEST(TrialMemory, PassesOnThatThereIsNone) {
  TrialMemory memory;
  EXPECT_EQ(memory.Lend(size_t{1} << 60).status().code(), absl::StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace gg::onednn
