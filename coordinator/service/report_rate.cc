// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/report_rate.h"

#include <algorithm>
#include <cstdint>

namespace gg {
namespace {

// At most 2,500 messages a second. The steps are coarse because each costs a message to everybody.
constexpr size_t kWorkersPerStep = 1000;
constexpr absl::Duration kIntervalPerStep = absl::Milliseconds(400);
// Added to the lease.
constexpr int kLeaseIntervals = 2;

absl::Duration IntervalFor(size_t workers) {
  if (workers <= kMaxUnpacedWorkers) return absl::ZeroDuration();
  return kIntervalPerStep * static_cast<int64_t>((workers + kWorkersPerStep - 1) / kWorkersPerStep);
}

}  // namespace

bool ReportRate::Update(size_t workers, absl::Time now) {
  // It shrinks only with a margin, so that a few workers who come and go change nothing.
  const absl::Duration interval =
      std::clamp(granted_, IntervalFor(workers), IntervalFor(workers + workers / 4));
  const bool changed = interval != granted_;
  if (changed) enforced_until_ = now + options().lease;
  granted_ = interval;
  if (granted_ > enforced_ || now > enforced_until_) enforced_ = granted_;
  return changed;
}

Grant ReportRate::grant() const {
  return {configured_.lease + kLeaseIntervals * granted_, configured_.heartbeat, granted_};
}

ClusterOptions ReportRate::options() const {
  ClusterOptions options = configured_;
  options.lease += kLeaseIntervals * enforced_;
  options.heartbeat = std::max(options.heartbeat, enforced_);
  return options;
}

}  // namespace gg
