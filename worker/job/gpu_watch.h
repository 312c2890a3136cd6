// SPDX-License-Identifier: Apache-2.0
//
// Metrics of the GPU that the job at hand computes on. The driver is asked when somebody reads the metrics, which costs the training
// nothing and needs no thread.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_JOB_GPU_WATCH_H_
#define GOSSIPGRAD_WORKER_JOB_GPU_WATCH_H_

#include <optional>
#include <string>
#include <utility>

#include "core/metrics/sink.h"
#include "core/sync.h"
#include "platform/gpu/nvml.h"
#include "telemetry/logging.h"

namespace gg {

class GpuWatch {
 public:
  // Both outlive it. `library` as of GpuMeter::Open.
  GpuWatch(MetricSink& metrics, Logger& log, std::string library = kNvmlLibrary)
      : metrics_(metrics), log_(log), library_(std::move(library)) {}

  // While the job's series are there. `uuid` as of GpuUuidOf; empty: the job computes on no GPU.
  void Begin(const std::string& uuid);
  void End();

  // Brings the metrics up to date. Does nothing while another is at it, which may take for ever where a driver hangs.
  void Update();

 private:
  // An error is news, to be logged without the lock: the GPU has answered until now.
  absl::Status Ask() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Tell(const absl::Status& news);

  MetricSink& metrics_;
  Logger& log_;
  const std::string library_;

  Mutex mu_;
  std::optional<GpuMeter> gpu_ ABSL_GUARDED_BY(mu_);   // of the job at hand
  std::optional<double> joules_ ABSL_GUARDED_BY(mu_);  // when it was asked last
  bool silent_ ABSL_GUARDED_BY(mu_) = false;           // it did not answer then
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_GPU_WATCH_H_
