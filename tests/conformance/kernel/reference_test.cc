// SPDX-License-Identifier: Apache-2.0
//
// What only the kernels of kernels/reference/ops promise.
#include "gtest/gtest.h"
#include "kernels/check/kernel_run.h"
#include "kernels/reference/cpu_device.h"
#include "kernels/reference/reference_device.h"

namespace gg::kernel_test {
namespace {

// Gives out one item at a time, last to first: as many threads as there are items, in the worst of orders.
class PiecemealDevice final : public CpuDevice {
 public:
  absl::string_view name() const override { return "piecemeal"; }

 protected:
  void ForItems(size_t n, size_t floats_each, RangeFn fn) override {
    for (size_t i = n; i-- > 0;) fn(i, i + 1);
  }
};

TEST(ReferenceKernelsTest, BitsDoNotDependOnTheThreads) {
  const auto whole = MakeReferenceDevice();
  PiecemealDevice pieces;
  for (const Case& c : AllCases()) {
    auto want = KernelRun::Make(*whole, c, {}), got = KernelRun::Make(pieces, c, {});
    ASSERT_TRUE(want.ok() && got.ok()) << want.status() << got.status();
    auto one = (*want)->Step(ValuesOf(c)), many = (*got)->Step(ValuesOf(c));
    ASSERT_TRUE(one.ok() && many.ok()) << one.status() << many.status();
    EXPECT_TRUE(*one == *many) << c.FullName();
  }
}

TEST(ReferenceKernelsTest, RefuseToTrainWhenPreparedForInference) {
  const auto device = MakeReferenceDevice();
  auto stream = device->MakeStream().value();
  for (const Case& c : AllCases()) {
    auto run = KernelRun::Make(*device, c, {.training = false});
    ASSERT_TRUE(run.ok()) << run.status();
    const KernelMemory memory = (*run)->memory();
    EXPECT_EQ((*run)->kernel().Forward(*stream, memory).code(),
              absl::StatusCode::kFailedPrecondition);
    EXPECT_EQ((*run)->kernel().Backward(*stream, memory).code(),
              absl::StatusCode::kFailedPrecondition);
  }
}

TEST(ReferenceKernelsTest, RefuseToRunAnIdentity) {
  const auto device = MakeReferenceDevice();
  auto stream = device->MakeStream().value();
  size_t identities = 0;
  for (const Case& c : AllCases()) {
    auto run = KernelRun::Make(*device, c, {});
    ASSERT_TRUE(run.ok()) << run.status();
    if (!(*run)->traits().identity) continue;
    ++identities;
    const KernelMemory memory = (*run)->memory();
    for (const absl::Status& status :
         {(*run)->kernel().Forward(*stream, memory), (*run)->kernel().Backward(*stream, memory),
          (*run)->kernel().Infer(*stream, memory)}) {
      EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition) << c.FullName();
    }
  }
  EXPECT_GE(identities, 6u);
}

}  // namespace
}  // namespace gg::kernel_test
