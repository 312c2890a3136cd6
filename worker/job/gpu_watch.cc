// SPDX-License-Identifier: Apache-2.0
#include "worker/job/gpu_watch.h"

#include <algorithm>
#include <utility>

namespace gg {

void GpuWatch::Begin(const std::string& uuid) {
  if (uuid.empty()) return;
  absl::StatusOr<GpuMeter> gpu = GpuMeter::Open(uuid, library_);
  if (!gpu.ok()) return Tell(gpu.status());
  absl::Status news;
  {
    MutexLock lock(&mu_);
    gpu_ = *std::move(gpu);
    joules_.reset();
    silent_ = false;
    news = Ask();
  }
  Tell(news);
}

void GpuWatch::End() {
  absl::Status news;
  {
    MutexLock lock(&mu_);
    news = Ask();
    gpu_.reset();
  }
  Tell(news);
}

void GpuWatch::Update() {
  if (!mu_.TryLock()) return;
  const absl::Status news = Ask();
  mu_.Unlock();
  Tell(news);
}

void GpuWatch::Tell(const absl::Status& news) {
  if (news.ok()) return;
  log_.Warning("no GPU metrics", {{"reason", std::string(news.message())}});
}

absl::Status GpuWatch::Ask() {
  if (!gpu_.has_value()) return absl::OkStatus();
  const std::string& name = gpu_->name();
  const absl::StatusOr<GpuReadings> read = gpu_->Read();
  const bool known = std::exchange(silent_, !read.ok());
  // What is not known any more must not look as if it were.
  const GpuReadings now = read.value_or(GpuReadings());
  const auto set = [this](GaugeId id, std::optional<double> value, LabelValues labels) {
    if (value.has_value()) {
      metrics_.Set(id, *value, labels);
    } else {
      metrics_.Forget(id, labels);
    }
  };
  set(GaugeId::kGpuUtilization, now.utilization, name);
  set(GaugeId::kGpuMemory, now.used_bytes, {name, "used"});
  set(GaugeId::kGpuMemory, now.free_bytes, {name, "free"});
  set(GaugeId::kGpuTemperature, now.celsius, name);
  if (now.joules.has_value()) {
    // Less than before: the driver was loaded anew.
    const double taken = *now.joules - joules_.value_or(*now.joules);
    metrics_.Add(CounterId::kGpuEnergy, std::max(taken, 0.0), name);
    joules_ = now.joules;
  }
  return known ? absl::OkStatus() : read.status();
}

}  // namespace gg
