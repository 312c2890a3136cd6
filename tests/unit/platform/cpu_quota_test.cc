// SPDX-License-Identifier: Apache-2.0
#include "platform/cpu_quota.h"
#include "tests/support/test_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace gg {
namespace {

// A control group file system of our own.
class CgroupCpuLimitTest : public ::testing::Test {
 protected:
  CgroupCpuLimitTest() {
    paths_.proc_self_cgroup = folder_.In("self");
    paths_.root = folder_.In("fs");
  }
  void Write(const std::string& name, const std::string& text) { folder_.Write(name, text); }

  const TestFolder folder_;
  CgroupPaths paths_;
};

TEST_F(CgroupCpuLimitTest, V2TakesTheTightestLevel) {
  Write("self", "0::/a/b\n");
  Write("fs/a/b/cpu.max", "max 100000\n");
  Write("fs/a/cpu.max", "150000 100000\n");
  Write("fs/cpu.max", "400000 100000\n");
  EXPECT_DOUBLE_EQ(CgroupCpuLimit(paths_), 1.5);
}

TEST_F(CgroupCpuLimitTest, V2InsideAContainerReadsTheRootOfTheMount) {
  Write("self", "0::/not/visible/here\n");
  Write("fs/cpu.max", "200000 100000\n");
  EXPECT_DOUBLE_EQ(CgroupCpuLimit(paths_), 2);
}

TEST_F(CgroupCpuLimitTest, V1ReadsQuotaAndPeriod) {
  Write("self", "5:memory:/x\n4:cpu,cpuacct:/x\n");
  Write("fs/cpu,cpuacct/x/cpu.cfs_quota_us", "50000\n");
  Write("fs/cpu,cpuacct/x/cpu.cfs_period_us", "100000\n");
  EXPECT_DOUBLE_EQ(CgroupCpuLimit(paths_), 0.5);
}

TEST_F(CgroupCpuLimitTest, NoQuotaIsNoLimit) {
  EXPECT_EQ(CgroupCpuLimit(paths_), 0);
  Write("self", "4:cpu:/x\n0::/x\n");
  Write("fs/cpu/x/cpu.cfs_quota_us", "-1\n");
  Write("fs/cpu/x/cpu.cfs_period_us", "100000\n");
  Write("fs/x/cpu.max", "max 100000\n");
  EXPECT_EQ(CgroupCpuLimit(paths_), 0);
}

TEST_F(CgroupCpuLimitTest, NonsenseIsNoLimit) {
  Write("self", "nonsense\n0::relative\n:::\n");
  Write("fs/cpu.max", "a b c\n");
  EXPECT_EQ(CgroupCpuLimit(paths_), 0);
  Write("self", "0::/\n");
  EXPECT_EQ(CgroupCpuLimit(paths_), 0);
  Write("fs/cpu.max", "100000 0\n");
  EXPECT_EQ(CgroupCpuLimit(paths_), 0);
}

TEST_F(CgroupCpuLimitTest, MemoryHasTheTightestLevelToo) {
  EXPECT_EQ(CgroupMemoryLimit(paths_), 0);
  Write("self", "0::/a/b\n");
  Write("fs/a/b/memory.max", "max\n");
  Write("fs/a/memory.max", "1073741824\n");
  Write("fs/memory.max", "4294967296\n");
  EXPECT_DOUBLE_EQ(CgroupMemoryLimit(paths_), 1073741824);
}

TEST_F(CgroupCpuLimitTest, CachedFilesCountAsSpareMemory) {
  Write("self", "0::/a\n");
  Write("fs/a/memory.max", "1000000\n");
  Write("fs/a/memory.stat", "anon 300000\nfile 600000\nshmem 100000\nanon_thp 0\n");
  EXPECT_DOUBLE_EQ(SpareMemory(paths_), 600000);
  Write("fs/a/memory.max", "400000\n");
  EXPECT_THAT(SpareMemory(paths_), testing::AllOf(testing::Gt(0), testing::Lt(100)));  // 0: unknown
}

TEST_F(CgroupCpuLimitTest, V1HasANumberForNoMemoryLimit) {
  Write("self", "5:memory:/x\n4:cpu:/x\n");
  Write("fs/memory/x/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(CgroupMemoryLimit(paths_), 0);
  Write("fs/memory/x/memory.limit_in_bytes", "536870912\n");
  EXPECT_DOUBLE_EQ(CgroupMemoryLimit(paths_), 536870912);
}

}  // namespace
}  // namespace gg
