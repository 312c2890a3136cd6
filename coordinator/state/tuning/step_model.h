// SPDX-License-Identifier: Apache-2.0
//
// Predicts how fast a job trains with given shares, and finds the best ones.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_MODEL_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_MODEL_H_

#include <cstdint>
#include <vector>

#include "core/shares.h"

namespace gg {

// A member's own time, as a straight line through its present step.
struct MemberStep {
  int64_t batch = 0;  // The largest that it takes.
  double samples = 0;
  double seconds = 0;
  double fixed_samples = 0;  // The part of the time that no share changes, in samples.
  double error = 0;          // The standard error of `seconds`, as a part of them.

  double SecondsFor(int64_t count) const {
    return seconds * (static_cast<double>(count) + fixed_samples) / (samples + fixed_samples);
  }
};

struct StepModel {
  ShareRule rule;
  std::vector<MemberStep> members;  // By rank; not empty.
  double added_seconds = 0;         // What a step takes beyond the slowest member's own time.
  double least_seconds = 0;         // The exchange allows no shorter step.
};

// What follows from some shares.
struct Division {
  std::vector<int64_t> shares;  // Empty for equal ones.
  std::vector<int64_t> samples;
  double own_seconds = 0;  // Of the member that needs longest.
  double samples_per_second = 0;

  // Returns 0.1 if this division is faster by a tenth.
  double GainOver(const Division& other) const {
    return samples_per_second / other.samples_per_second - 1;
  }
};

// Returns shares in proportion to `weights`, of which one is positive. The largest is kFullShare.
std::vector<int64_t> SharesOf(const std::vector<double>& weights);
// Returns the fewest samples that shares can give to a member with this batch.
int64_t LeastSamples(const ShareRule& rule, int64_t batch);

Division Divide(const StepModel& model, std::vector<int64_t> shares);
// Of divisions that are about equally fast, this returns the one with the largest batches.
Division BestDivision(const StepModel& model);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_MODEL_H_
