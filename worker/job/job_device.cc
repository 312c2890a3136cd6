// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_device.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/tensor.h"

namespace gg {

DataType PrecisionOf(const TrainSpec& spec) {
  if (spec.precision == "fp16") return DataType::kFloat16;
  return spec.precision == "bf16" ? DataType::kBfloat16 : DataType::kFloat32;
}

absl::Status CheckPrecision(const TrainSpec& spec, const Device& device) {
  const bool rounds = spec.precision != "tf32" || device.name() == "cuda";
  if (rounds && device.Supports(PrecisionOf(spec))) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("spec.train.precision: device ", std::string(device.name()),
                   " does not compute in ", spec.precision, " on this CPU: use fp32"));
}

DeviceOptions DeviceOptionsOf(const TrainSpec& spec) {
  return {.deterministic = spec.deterministic,
          .tf32 = spec.precision == "tf32",
          .capture = spec.cuda_graphs};
}

absl::StatusOr<Device*> ComputeParts::DeviceFor(const JobSpec& spec,
                                                std::unique_ptr<Device>& own) const {
  const WorkersSpec& workers = spec.workers;
  const std::string name = workers.device == "auto" ? device_name : workers.device;
  const int wanted = workers.threads > 0 ? static_cast<int>(workers.threads) : threads;
  DeviceOptions options = DeviceOptionsOf(spec.train);
  const bool plain = !options.deterministic && !options.tf32 && !options.capture;
  if (name == device_name && wanted == threads && plain) return device.get();
  options.threads = wanted;
  options.choices_file = choices_file;
  auto made = MakeDevice(name, options);
  if (!made.ok()) return Annotate(made.status(), "spec.workers.device");
  own = *std::move(made);
  return own.get();
}

Placement ComputeParts::PlacementFor(const WorkersSpec& workers) const {
  Placement result = placement;
  // They would share CPUs while others are idle.
  if (workers.threads > threads) result.cpus.clear();
  return result;
}

}  // namespace gg
