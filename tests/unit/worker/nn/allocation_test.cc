// SPDX-License-Identifier: Apache-2.0
//
// A steady training step allocates nothing (on oneDNN next to nothing) and touches no new page, an evaluation neither.
#include <sys/resource.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ostream>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "kernels/device.h"
#include "platform/allocator.h"
#include "tests/support/allocations.h"
#include "worker/nn/network.h"
#include "worker/optim/optimizer.h"

namespace gg {
namespace {

// oneDNN wraps the arguments of each call in a small map: about a kilobyte (1.4 in oneDNN 3.13),
// and up to 120 calls in a step of resnet20, with the reorders that AVX2 needs.
constexpr size_t kOneDnnBytesPerPass = 192 << 10;

struct Way {
  std::string device;
  // Of several ways to compute the fastest, not the first. One of oneDNN's codes for products takes working memory with each
  // call: then it is new pages that count.
  bool fastest = false;
};

std::ostream& operator<<(std::ostream& out, const Way& way) {
  return out << way.device << (way.fastest ? ", the fastest way" : "");
}

class AllocationTest : public testing::TestWithParam<std::tuple<Way, const char*>> {};
INSTANTIATE_TEST_SUITE_P(DevicesAndModels, AllocationTest,
                         testing::Combine(testing::Values(Way{"reference"}, Way{"onednn"},
                                                          Way{"onednn", true}),
                                          testing::Values("lenet", "lenet-bn", "resnet20", "mlp")));

int64_t PageFaults() {
  rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_minflt;
}

TEST_P(AllocationTest, SteadyStepsAllocateNothingOfConsequenceAndTouchNoNewPage) {
  if (!CountsAllocations()) GTEST_SKIP() << "counted in builds without sanitizers only";
  ASSERT_TRUE(KeepFreedMemory());  // as a worker does
  const Way& way = std::get<0>(GetParam());
  auto device = MakeDevice(way.device, {.deterministic = !way.fastest});
  if (absl::IsUnavailable(device.status())) GTEST_SKIP() << device.status();
  ASSERT_TRUE(device.ok()) << device.status();
  auto stream = (*device)->MakeStream().value();
  NetworkOptions options;
  options.model.name = std::get<1>(GetParam());
  options.model.dropout = 0.5;  // mlp
  const bool residual = options.model.name == "resnet20";
  options.input = residual ? InputShape{3, 8, 8} : InputShape{1, 28, 28};
  options.batch_size = 16;
  const size_t most_bytes = way.device == "onednn" ? kOneDnnBytesPerPass : 0;
  auto net = MakeNetwork(**device, options).value();
  // Where oneDNN has no other way to multiply matrices (processors without AVX-512), or that is the fastest.
  const bool takes_memory = way.fastest || absl::StrContains(net->PlanText(), "gemm:");
  const auto expect_few = [&](size_t bytes_before, size_t passes) {
    if (takes_memory) return;
    EXPECT_LE(AllocationsOfAll().bytes - bytes_before, passes * most_bytes);
  };
  auto optimizer = MakeOptimizer(OptimizerSpec{}, **device, *stream, net->arena()).value();
  const std::vector<float> x(static_cast<size_t>(40 * options.input.floats()), 0.5f);
  const std::vector<int32_t> labels(40, 3);
  const ConstFlat batch = ConstFlat(x).subspan(0, 16 * static_cast<size_t>(options.input.floats()));
  uint64_t step = 0;
  const auto train = [&] {
    auto loss = net->Forward(step++, batch, absl::MakeConstSpan(labels).subspan(0, 16),
                             [](BlockIndex) { return absl::OkStatus(); });
    ASSERT_TRUE(loss.ok()) << loss.status();
    ASSERT_TRUE(
        net->Backward([&](BlockIndex b) { return optimizer->Update(b, step - 1, 0.01); }).ok());
  };
  ASSERT_GT(AllocationsOfAll().bytes, size_t{1} << 20)
      << "the counter does not see the network's memory";
  train();
  constexpr int kWindows = 5, kStepsPerWindow = 3;
  int64_t fewest_faults = INT64_MAX;
  for (int window = 0; window < kWindows; ++window) {
    const uint64_t bytes = AllocationsOfAll().bytes;
    const int64_t faults = PageFaults();
    for (int i = 0; i < kStepsPerWindow; ++i) train();
    expect_few(bytes, kStepsPerWindow);
    // The fewest of several windows: the system may move pages at any time for reasons of its own.
    fewest_faults = std::min(fewest_faults, PageFaults() - faults);
  }
  EXPECT_EQ(fewest_faults, 0);
  ASSERT_TRUE(net->Evaluate(x, labels).ok());
  const uint64_t bytes = AllocationsOfAll().bytes;
  ASSERT_TRUE(net->Evaluate(x, labels).ok());  // three slices
  expect_few(bytes, 3);
}

}  // namespace
}  // namespace gg
