// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/registered_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <string>

#include "tests/support/fake_rdma/fabric.h"

namespace gg::verbs {
namespace {

// What the kernel notes of the mapping that holds `address`.
std::string FlagsOf(const void* address) {
  const auto wanted = reinterpret_cast<uint64_t>(address);
  std::ifstream smaps("/proc/self/smaps");
  bool inside = false;
  for (std::string line; std::getline(smaps, line);) {
    uint64_t begin = 0, end = 0;
    if (std::sscanf(line.c_str(), "%" SCNx64 "-%" SCNx64 " ", &begin, &end) == 2) {
      inside = begin <= wanted && wanted < end;
    } else if (inside && line.starts_with("VmFlags:")) {
      return line;
    }
  }
  return "";
}

TEST(RegisteredMemory, LargeBlocksAskForHugePages) {
  if (!std::ifstream("/sys/kernel/mm/transparent_hugepage/enabled")) {
    GTEST_SKIP() << "this kernel has no transparent huge pages";
  }
  const rdma::FakeFabric fabric({rdma::FakeDevice("fake0", "10.77.0.1")});
  const auto context = rdma::Context::Open(fabric.verbs(), "fake0").value();
  constexpr size_t kHugePage = 2 << 20;
  const auto large =
      RegisteredBlock::Make(context, 2 * kHugePage + 4096, rdma::Access::kLocal).value();
  EXPECT_EQ(reinterpret_cast<uint64_t>(large.memory().data()) % kHugePage, 0u);
  EXPECT_THAT(FlagsOf(large.memory().data()), ::testing::HasSubstr(" hg"));
  const auto small = RegisteredBlock::Make(context, 4096, rdma::Access::kLocal).value();
  EXPECT_EQ(reinterpret_cast<uint64_t>(small.memory().data()) % 4096, 0u);
}

}  // namespace
}  // namespace gg::verbs
