// SPDX-License-Identifier: Apache-2.0
//
// Whether a GPU, its driver, cuDNN and this build's kernels fit together. Includes no CUDA header.
// Compute capabilities are written 75 for 7.5, CUDA versions 12040 for 12.4, and cuDNN versions
// 91002 for 9.10.2.
// Thread-safety: thread-safe. Errors: kUnavailable, with the remedy.
#ifndef GOSSIPGRAD_KERNELS_CUDA_BASE_COMPATIBILITY_H_
#define GOSSIPGRAD_KERNELS_CUDA_BASE_COMPATIBILITY_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace gg::cuda {

struct GpuTraits {
  std::string name;
  int compute_capability = 0;
  int driver = 0;  // the newest CUDA version that its driver knows
};

struct KernelCode {
  int toolkit = 0;                // the CUDA version that compiled it
  std::vector<int> machine = {};  // compute capabilities with machine code
  std::vector<int> ptx = {};      // and with PTX, which the driver compiles
};
KernelCode BuiltKernelCode();

struct CudnnRelease {
  int version = 0;
  int toolkit = 0;  // the CUDA version that it was made for
};

absl::Status CheckKernelCode(const GpuTraits& gpu, const KernelCode& code);
absl::Status CheckCudnnRelease(const GpuTraits& gpu, const CudnnRelease& cudnn, int toolkit);

// "12.4"
std::string CudaVersionText(int version);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_BASE_COMPATIBILITY_H_
