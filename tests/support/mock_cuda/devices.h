// SPDX-License-Identifier: Apache-2.0
//
// The GPUs that this process sees. A `device` is an index into CUDA_VISIBLE_DEVICES.
// Thread-safety: thread-safe. Each thread has its own current device.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_DEVICES_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_DEVICES_H_

namespace gg::mock_cuda {

// Identifies a GPU among all processes. Those with the same GROUP_RANK are on one machine.
struct GpuId {
  int machine;
  int gpu;

  bool operator==(const GpuId&) const = default;
};

int DeviceCount();
GpuId IdOf(int device);
int CurrentDevice();
void SetCurrentDevice(int device);

// Makes a context on the current device if it has none, and returns that device. A context takes
// memory from the process that the GPU belongs to, so a second one is a finding.
int EnsureContext();
bool HasContext(int device);

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_DEVICES_H_
