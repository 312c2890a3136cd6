// SPDX-License-Identifier: Apache-2.0
//
// How much of its machines' summed speed a job uses, for people.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SPEED_USE_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SPEED_USE_VIEW_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Returns the figures of the last seconds while the job trains, else those of the whole job. The
// pointer is into `job`, and null if it has neither.
const gossipgrad::v1::SpeedUse* ShownSpeedUse(const gossipgrad::v1::Job& job);

// Returns "speed" and, if something costs much, "held back", each with its text.
std::vector<std::pair<std::string, std::string>> SpeedUseRows(const gossipgrad::v1::Job& job);

// Returns a worker's samples of a step, its relative speed and the used part of it. The three cells
// are empty if `use` does not have the worker.
std::vector<std::string> MachineCells(const gossipgrad::v1::SpeedUse& use,
                                      absl::string_view worker_id);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SPEED_USE_VIEW_H_
