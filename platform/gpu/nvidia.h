// SPDX-License-Identifier: Apache-2.0
//
// NVIDIA GPUs before anything runs: whether there is a driver, and which GPUs a process may hand
// out, as values of CUDA_VISIBLE_DEVICES that select one each.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_PLATFORM_GPU_NVIDIA_H_
#define GOSSIPGRAD_PLATFORM_GPU_NVIDIA_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "platform/gpu/nvml.h"

namespace gg {

// Whether the loader finds the driver's library, without which device cuda is not there. With it, a GPU may still be missing.
bool HasNvidiaDriver();

inline constexpr char kVisibleGpusVariable[] = "CUDA_VISIBLE_DEVICES";

// Whether `text` is a number or starts as the UUID of a GPU or a MIG instance does.
bool NamesGpu(absl::string_view text);

// The entries of `variable`, which is the value of CUDA_VISIBLE_DEVICES. If it is null, the
// machine's GPUs and MIG instances. kUnavailable: it is null and NVML does not work.
absl::StatusOr<std::vector<std::string>> VisibleGpus(const char* variable,
                                                     const std::string& nvml = kNvmlLibrary);

// The one that `wish` names: a position among the visible GPUs, from 0, or a UUID.
// kUnavailable: it is not among them; lists them.
absl::StatusOr<std::string> ChooseGpu(const std::string& wish, const char* variable,
                                      const std::string& nvml = kNvmlLibrary);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_GPU_NVIDIA_H_
