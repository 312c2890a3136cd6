// SPDX-License-Identifier: Apache-2.0
//
// The CPU quotas and memory limits of this process's control groups (v1 and v2, every level up to the root): a
// container with a quota of 2 on a 64-core host gets 2. Which CPUs it may use: platform/affinity.h; how many
// threads to start: platform/placement.h. Thread-safety: pure reads of the system.
#ifndef GOSSIPGRAD_PLATFORM_CPU_QUOTA_H_
#define GOSSIPGRAD_PLATFORM_CPU_QUOTA_H_

#include <string>

namespace gg {

// Where the kernel tells; tests put a tree of their own here.
struct CgroupPaths {
  std::string proc_self_cgroup = "/proc/self/cgroup";
  std::string root = "/sys/fs/cgroup";
};

// The tightest CPU quota, in CPUs (1.5 = one and a half); 0 = no quota, or none that can be read.
double CgroupCpuLimit(const CgroupPaths& paths = {});
// The tightest memory limit, in bytes; 0 = no limit, or none that can be read.
double CgroupMemoryLimit(const CgroupPaths& paths = {});
// The bytes that the machine and those groups can still give without swapping. 0 = not known.
double SpareMemory(const CgroupPaths& paths = {});

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_CPU_QUOTA_H_
