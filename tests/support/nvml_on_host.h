// SPDX-License-Identifier: Apache-2.0
//
// A GPU that is not there, as NVIDIA's driver tells of it: nvml_on_host.cc is compiled into a library that programs open in the
// place of libnvidia-ml.so.1. Words in the environment say how the GPU is:
//   idle    nothing runs on it           full    its memory is
//   part    it is a part of a GPU (MIG)  old     it cannot tell what energy it takes
//   lost    it has fallen off the bus    broken  the driver was updated and not loaded anew
//   two     a second GPU, never divided, stands beside it
// Thread-safety: as the environment's.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_NVML_ON_HOST_H_
#define GOSSIPGRAD_TESTS_SUPPORT_NVML_ON_HOST_H_

#include <cstdlib>

namespace gg {

inline constexpr char kGpuWords[] = "GG_GPU_ON_HOST";
inline constexpr char kGpuOnHostUuid[] = "00010203-0405-0607-0809-0a0b0c0d0e0f";

// While it lives, the GPU is so.
class GpuOnHost {
 public:
  explicit GpuOnHost(const char* words) { setenv(kGpuWords, words, /*overwrite=*/1); }
  ~GpuOnHost() { unsetenv(kGpuWords); }
  GpuOnHost(const GpuOnHost&) = delete;
  GpuOnHost& operator=(const GpuOnHost&) = delete;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_NVML_ON_HOST_H_
