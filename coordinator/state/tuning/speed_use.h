// SPDX-License-Identifier: Apache-2.0
//
// How much of its machines' summed speed a job uses, and where the rest goes. Everything that shows
// these figures takes them from here. deploy/monitoring/metrics.md defines them and lists the causes.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_SPEED_USE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_SPEED_USE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace gg {

struct Job;

// The values of SpeedUse::Limit::cause. They are stored and documented: never rename one.
namespace speed_limit {
inline constexpr char kCompute[] = "compute";
inline constexpr char kData[] = "data";
inline constexpr char kFixedBatch[] = "fixed-batch";
inline constexpr char kSmallBatch[] = "small-batch";
inline constexpr char kOwnBatches[] = "own-batches";
inline constexpr char kLoopLength[] = "loop-length";
inline constexpr char kSharesOff[] = "shares-off";
inline constexpr char kSetAside[] = "set-aside";
inline constexpr char kLink[] = "link";
inline constexpr char kExchange[] = "exchange";
inline constexpr char kEvaluation[] = "evaluation";
inline constexpr const char* kAll[] = {kCompute,    kData,       kFixedBatch, kSmallBatch,
                                       kOwnBatches, kLoopLength, kSharesOff,  kSetAside,
                                       kLink,       kExchange,   kEvaluation};
}  // namespace speed_limit

// As gossipgrad.v1.SpeedUse. `used_ratio` and the limits' `lost_ratio` add up to 1, except for
// limits that are too small to keep.
struct SpeedUse {
  struct Machine {
    std::string worker_id;
    double seconds = 0;
    double samples = 0;
    double samples_per_second = 0;
    double relative_speed = 0;
    double used_ratio = 0;
    friend bool operator==(const Machine&, const Machine&) = default;
  };
  struct Limit {
    std::string cause;
    std::string worker_id = {};
    double lost_ratio = 0;
    std::string message = {};
    friend bool operator==(const Limit&, const Limit&) = default;
  };
  double seconds = 0;
  double samples_per_second = 0;
  double used_ratio = 0;
  std::vector<Machine> machines = {};
  std::vector<Limit> limits = {};
  friend bool operator==(const SpeedUse&, const SpeedUse&) = default;
};

// Returns the figures of the last seconds. They are unknown until a member has measured its steps,
// once the steps are over, and for a DDP program.
std::optional<SpeedUse> RecentSpeedUse(const Job& job, absl::Time now);

// Returns the figures of all training so far: those in Job::progress, and what the members have
// measured since. Time in which the job waits for workers, starts or is paused does not count.
std::optional<SpeedUse> TotalSpeedUse(const Job& job, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_SPEED_USE_H_
