// SPDX-License-Identifier: Apache-2.0
//
// The outcomes of `ggctl compare` and what they come to over the seeds. Runs that did not succeed
// count in no mean. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_COMPARE_COMPARISON_H_
#define GOSSIPGRAD_GGCTL_COMPARE_COMPARISON_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/spec/job_spec.h"
#include "ggctl/compare/compare_plan.h"
#include "ggctl/output/job_json.h"

namespace gg {

struct ComparedRun {
  size_t item = 0;  // in Comparison::items
  uint64_t seed = 0;
  RunOutcome outcome;
  bool succeeded() const { return outcome.exit_code == 0; }
};

struct Comparison {
  JobSpec spec;  // without what the items set
  std::vector<CompareItem> items;
  std::vector<JobSpec> specs;  // by item: what it runs, with the first seed
  int64_t seeds = 1;
  double target = 0;              // test accuracy of the replicas, 0..1
  std::vector<ComparedRun> runs;  // in the order they were made
  // It ended before all of them were made; the last one may have been cut short.
  bool interrupted = false;
  size_t planned() const { return items.size() * static_cast<size_t>(seeds); }
  size_t finished() const;  // runs that came to an end of their own, whichever
  bool any_succeeded() const;
};

// Mean and sample standard deviation of the values there are.
struct SeedSpread {
  int count = 0;
  double mean = 0;       // of no value: 0
  double deviation = 0;  // of fewer than two: 0
};
SeedSpread SpreadOf(const std::vector<double>& values);

// A rate or a part of the optimizer that an item has for itself: then it is not the method alone that makes the difference.
struct Departure {
  std::string path;  // "spec.optimizer.nesterov"
  std::string value;
  std::string of_job;  // the value without the item
};
std::vector<Departure> DeparturesOf(const Comparison& comparison, size_t item);

struct ItemSummary {
  int runs = 0, succeeded = 0;
  SeedSpread accuracy, loss;                 // of the averaged model on the test set
  SeedSpread target_epochs, target_seconds;  // count = runs that reached the target
  SeedSpread samples_per_second;
  SeedSpread messages_per_step, bytes_per_step;  // per worker
  SeedSpread exposed;                            // share of step time spent waiting for partners
  SeedSpread comm_wait;                          // the same with the sample ring
  SeedSpread exchange_seconds;           // spent waiting for partners, mean over the workers
  SeedSpread ring_messages, ring_bytes;  // of the sample ring, per worker and step
  SeedSpread ring_wait, ring_seconds;    // share of step time, seconds spent waiting for it
  SeedSpread distance;                   // consensus distance before the final average
  // Of scripts: FinalValue of each logged number, and the steps of one worker.
  std::map<std::string, SeedSpread> logged;
  SeedSpread steps_per_second;
};
ItemSummary Summarize(const Comparison& comparison, size_t item);

// What a script's run is judged by: the last value that it logged; for `loss`, which is that of a
// single batch, the mean over the last epoch.
double FinalValue(const gossipgrad::v1::JobResult& result, const std::string& name);

// What the runs that succeeded have logged, in the order of LoggedNames.
std::vector<std::string> LoggedInRuns(const Comparison& comparison);

// "val_loss", else "loss"; "" if no run has logged either.
std::string RankedBy(const Comparison& comparison);

// The items, lowest mean of RankedBy first; those without a finite one follow in their own order.
std::vector<size_t> RankedItems(const Comparison& comparison);

// The first point of the curve at or above the target; nullptr when it was never reached.
const gossipgrad::v1::EpochPoint* FirstAt(const RunOutcome& outcome, double target);

// One line of a chart: the curves of the item's succeeded runs, `x` against `y`. Values that are
// not known are NaN.
using PointValue = std::function<double(const gossipgrad::v1::EpochPoint&)>;
struct ItemCurves {
  std::vector<std::pair<double, double>>
      mean;  // over the runs, at the epochs that all of them have
  std::vector<std::vector<std::pair<double, double>>> each;
};
ItemCurves CurvesOf(const Comparison& comparison, size_t item, const PointValue& x,
                    const PointValue& y);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMPARE_COMPARISON_H_
