// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_device.h"

#include <utility>

#include "core/status.h"
#include "kernels/tensor.h"

namespace gg {

DeviceOptions DeviceOptionsOf(const TrainSpec& spec) {
  return {.deterministic = spec.deterministic,
          .tf32 = spec.precision == "tf32",
          .capture = spec.cuda_graphs};
}

absl::StatusOr<Device*> ComputeParts::DeviceFor(const JobSpec& spec,
                                                std::unique_ptr<Device>& own) const {
  if (spec.runs_script()) {
    // The script has the GPU and the other CPUs; the worker only mixes weights in host memory.
    GG_ASSIGN_OR_RETURN(own, MakeDevice("reference", {.threads = 1}));
    return own.get();
  }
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
