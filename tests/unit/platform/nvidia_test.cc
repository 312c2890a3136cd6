// SPDX-License-Identifier: Apache-2.0
#include "platform/gpu/nvidia.h"

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/nvml_on_host.h"

namespace gg {
namespace {

TEST(VisibleGpus, TheVariableCountsUpToItsFirstInvalidEntry) {
  EXPECT_THAT(VisibleGpus("3, GPU-ab,MIG-GPU-cd/1/0,-1,2").value(),
              testing::ElementsAre("3", "GPU-ab", "MIG-GPU-cd/1/0"));
  for (const char* none : {"", "-1", "NoDevFiles"}) {
    EXPECT_THAT(VisibleGpus(none, GG_NVML_ON_HOST).value(), testing::IsEmpty());
  }
}

TEST(VisibleGpus, WithoutTheVariableTheDriverListsGpusAndMigInstances) {
  {
    const GpuOnHost gpus("two");
    EXPECT_THAT(VisibleGpus(nullptr, GG_NVML_ON_HOST).value(), testing::ElementsAre("0", "1"));
  }
  const GpuOnHost gpus("two part");
  EXPECT_THAT(VisibleGpus(nullptr, GG_NVML_ON_HOST).value(),
              testing::ElementsAre(absl::StrCat("MIG-", kGpuOnHostUuid), "GPU-22222222"));
}

TEST(VisibleGpus, AChoiceStaysWithinThem) {
  EXPECT_EQ(ChooseGpu("1", "4,6").value(), "6");
  EXPECT_EQ(ChooseGpu("MIG-b", "MIG-a,MIG-b").value(), "MIG-b");
  for (const char* wish : {"2", "4", "GPU-c"}) {
    const absl::Status status = ChooseGpu(wish, "4,6").status();
    EXPECT_TRUE(absl::IsUnavailable(status)) << wish;
    EXPECT_THAT(std::string(status.message()),
                testing::HasSubstr("CUDA_VISIBLE_DEVICES lists (4,6)"));
  }
  EXPECT_FALSE(ChooseGpu("1", nullptr, GG_NVML_ON_HOST).ok());
  EXPECT_EQ(ChooseGpu("GPU-c", nullptr, GG_NVML_ON_HOST).value(), "GPU-c");
  EXPECT_EQ(ChooseGpu("1", nullptr, "libnot-there.so").value(), "1");
}

}  // namespace
}  // namespace gg
