// SPDX-License-Identifier: Apache-2.0
//
// The device of one NVIDIA GPU: the first that the driver shows (CUDA_VISIBLE_DEVICES chooses). docs/cuda.md says how memory,
// streams and precision are handled.
// Thread-safety: see kernels/device.h.
#ifndef GOSSIPGRAD_KERNELS_CUDA_CUDA_DEVICE_H_
#define GOSSIPGRAD_KERNELS_CUDA_CUDA_DEVICE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kernels/cuda/base/direct_table.h"
#include "kernels/cuda/base/libraries.h"
#include "kernels/device.h"

namespace gg {

// kUnavailable: no GPU here, or a library is missing; see cuda::OpenLibraries.
absl::StatusOr<std::unique_ptr<Device>> MakeCudaDevice(const DeviceOptions& options);
// With libraries of the caller's. `uuid`: of the GPU, as HasGpuUuid has it.
absl::StatusOr<std::unique_ptr<Device>> MakeCudaDevice(
    const DeviceOptions& options, std::shared_ptr<const cuda::Libraries> libraries,
    const cuda::DirectTable& direct, std::string uuid);

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_CUDA_CUDA_DEVICE_H_
