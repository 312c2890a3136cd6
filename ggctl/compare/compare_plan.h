// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl compare` is to run: the list of --algorithms, each with settings of its own.
//   gossip-grad                                  a value of spec.exchange.algorithm
//   gossip-grad:schedule=ring:rotate=false       with fields of spec.exchange
//   easgd:optimizer.nesterov=true                a path with a dot counts from spec
// Outside of [ ], which a list has, values hold no ',' and no ':'.
// An item sets its method alone: spec.exchange, how a worker makes an update of a gradient (spec.optimizer), and how the
// rate grows with the number of workers (learning_rate.scaling, max_scaled), which depends on how often a method averages.
// All else is the job's: model, data, workers, length, batches, seeds, rates. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_COMPARE_COMPARE_PLAN_H_
#define GOSSIPGRAD_GGCTL_COMPARE_COMPARE_PLAN_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "ggctl/jobfile/job_file.h"

namespace gg {

struct CompareItem {
  std::string label;  // as the user wrote it, what results are shown under
  std::string algorithm;
  std::vector<std::pair<std::string, std::string>> settings;  // {"exchange.schedule", "ring"}

  // For the job file reader, the algorithm first.
  std::vector<Override> overrides() const;
};

// kInvalidArgument names the item: empty, a setting without '=', brackets that do not close, another method, a field that all
// runs share or a field twice among the settings, twice the same item.
absl::StatusOr<std::vector<CompareItem>> ParseCompareItems(absl::string_view list);

// `specs` are the jobs of the items, by item. kInvalidArgument names two items that are the same run, however they are
// written: they differ in nothing that their method reads.
absl::Status CheckDistinct(const std::vector<CompareItem>& items,
                           const std::vector<JobSpec>& specs);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMPARE_COMPARE_PLAN_H_
