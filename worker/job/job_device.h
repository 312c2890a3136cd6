// SPDX-License-Identifier: Apache-2.0
//
// What a job computes with on this worker: device and CPUs, by what the worker was started with and the job asks for.
// Thread-safety: ComputeParts is thread-compatible; the rest are pure functions.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_DEVICE_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_DEVICE_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "platform/placement.h"

namespace gg {

// What the job asks of its device; threads and files are the worker's to say.
DeviceOptions DeviceOptionsOf(const TrainSpec& spec);

struct ComputeParts {
  std::string device_name;         // of `device`
  std::unique_ptr<Device> device;  // for jobs that do not ask for another
  int threads = 1;                 // of `device`
  std::string choices_file;        // as in DeviceOptions
  Placement placement;             // of that many threads and their memory

  // `device`, or one made for the job, which `own` then holds. Errors: as of MakeDevice.
  absl::StatusOr<Device*> DeviceFor(const JobSpec& spec, std::unique_ptr<Device>& own) const;
  Placement PlacementFor(const WorkersSpec& workers) const;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_DEVICE_H_
