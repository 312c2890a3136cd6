// SPDX-License-Identifier: Apache-2.0
//
// What the NVIDIA driver knows of this machine's GPUs: the numbers that nvidia-smi shows. They come from its library NVML, which is
// opened when somebody asks, so that a program with this starts on every machine.
// Thread-safety: thread-safe. A call may take as long as the driver does, which is long where a GPU is out of order.
#ifndef GOSSIPGRAD_PLATFORM_GPU_NVML_H_
#define GOSSIPGRAD_PLATFORM_GPU_NVML_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace gg {

class Nvml;

// As the loader is asked for it.
inline constexpr char kNvmlLibrary[] = "libnvidia-ml.so.1";

// What a kind of GPU, its driver or the user's rights do not give is missing.
struct GpuReadings {
  // Share of the last moment, a second at most, in which anything ran on it.
  std::optional<double> utilization = {};
  std::optional<double> used_bytes = {};  // by whomever, with what the driver keeps for itself
  std::optional<double> free_bytes = {};
  std::optional<double> celsius = {};
  std::optional<double> joules = {};  // taken since the driver was loaded
};

// One GPU, or a part of one (MIG).
class GpuMeter {
 public:
  // `uuid`: 8-4-4-4-12 hexadecimal digits, as CUDA tells it. kUnavailable: there is no driver, or it does not give this GPU; says why.
  static absl::StatusOr<GpuMeter> Open(const std::string& uuid,
                                       const std::string& library = kNvmlLibrary);

  // As nvidia-smi -L has it: GPU-UUID, or MIG-UUID for a part.
  const std::string& name() const { return name_; }
  // kUnavailable: the GPU tells nothing any more; says why.
  absl::StatusOr<GpuReadings> Read() const;

 private:
  GpuMeter(std::shared_ptr<const Nvml> nvml, std::string name, void* device)
      : nvml_(std::move(nvml)), name_(std::move(name)), device_(device) {}

  std::shared_ptr<const Nvml> nvml_;
  std::string name_;
  void* device_;           // NVML's handle
  void* whole_ = nullptr;  // of the GPU that this is a part of; null: it is no part
};

struct GpuModel {
  std::string name;  // "NVIDIA H100 80GB HBM3"
  GpuReadings now = {};
  absl::Status working = absl::OkStatus();  // or what the driver says is wrong with it
  std::string uuid = {};                    // "GPU-..."; empty if the driver does not tell
  // With MIG on, the UUIDs of its instances, "MIG-...": only they can compute.
  std::optional<std::vector<std::string>> instances = {};
};

struct GpuList {
  std::string driver;  // its version
  std::vector<GpuModel> gpus = {};
};

// All that the driver lets this process see. kUnavailable: there is no driver, or it does not work.
absl::StatusOr<GpuList> ListGpus(const std::string& library = kNvmlLibrary);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_GPU_NVML_H_
