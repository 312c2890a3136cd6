// SPDX-License-Identifier: Apache-2.0
//
// Separates what the members' reports prove about their speeds from noise. A change needs a gain in
// two models: in the best estimate, and in one that keeps only the differences that noise cannot
// explain. So a large difference shows after a few steps, and a small one after many.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_TIMES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_TIMES_H_

#include <optional>
#include <vector>

#include "coordinator/state/job.h"
#include "coordinator/state/tuning/links.h"
#include "coordinator/state/tuning/step_model.h"

namespace gg {

// The differences that have held throughout some of the last reports.
struct ProvenTimes {
  StepModel model;
  double seconds = 0;         // The time that those reports cover.
  double common_seconds = 0;  // The own time of the members that are not proven to differ.
  bool has_difference = false;
};

struct StepTimes {
  StepModel estimate;
  std::vector<ProvenTimes> proven;  // Over ever more reports.
};

// Returns nothing until every member has reported enough steps of about its present size.
std::optional<StepTimes> MeasureStepTimes(const Job& job, const std::optional<LinkFacts>& link);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_STEP_TIMES_H_
