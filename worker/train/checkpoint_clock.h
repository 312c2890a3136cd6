// SPDX-License-Identifier: Apache-2.0
//
// When a checkpoint by the clock is due (docs/checkpoints.md). The first comes early. Later ones
// leave at most a tenth of the job's work at risk, and at most a minute of it, unless they would
// then take more than their share of the time.
// Thread-safety: thread-compatible. It reads no clock.
#ifndef GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_CLOCK_H_
#define GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_CLOCK_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/time/time.h"

namespace gg {

class CheckpointClock {
 public:
  // `time_share` is above 0. The training begins at `now`.
  CheckpointClock(double time_share, uint64_t parameters, absl::Time now)
      : time_share_(time_share),
        began_(now),
        cost_(absl::Seconds(static_cast<double>(parameters) / kGuessedParametersPerSecond)) {}

  // A checkpoint of any kind was taken.
  void OnCheckpoint(absl::Time now) { last_ = now; }
  // Says how long the last one held the training up, and then took to write.
  void SetCost(absl::Duration cost) { cost_ = cost; }

  // None is worth its cost shortly before the job's end or a scheduled one, which is `next_in` away.
  bool IsDue(absl::Time now, absl::Duration next_in) const {
    const absl::Duration interval =
        std::max(std::clamp((now - began_) / 10, kMinInterval, kMaxInterval), cost_ / time_share_);
    return next_in >= interval && now >= (last_ ? *last_ + interval : began_ + kMinInterval);
  }

 private:
  static constexpr absl::Duration kMinInterval = absl::Seconds(5);
  static constexpr absl::Duration kMaxInterval = absl::Minutes(1);
  // Weights and two moments in fp32, at a few hundred megabytes a second.
  static constexpr double kGuessedParametersPerSecond = 3e7;

  double time_share_;
  absl::Time began_;
  absl::Duration cost_;
  std::optional<absl::Time> last_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_CLOCK_H_
