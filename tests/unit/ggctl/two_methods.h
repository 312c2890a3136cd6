// SPDX-License-Identifier: Apache-2.0
//
// A small comparison of two methods with two seeds, for tests of what is made of it. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_UNIT_GGCTL_TWO_METHODS_H_
#define GOSSIPGRAD_TESTS_UNIT_GGCTL_TWO_METHODS_H_

#include <cstdint>

#include "ggctl/compare/compare_plan.h"
#include "ggctl/compare/comparison.h"
#include "tests/unit/ggctl/fake_job_service.h"

namespace gg {

inline ComparedRun MakeRun(size_t item, uint64_t seed, double offset) {
  ComparedRun run;
  run.item = item;
  run.seed = seed;
  run.outcome.job = FinishedJob("job");
  run.outcome.state = "Succeeded";
  run.outcome.workers = 2;
  run.outcome.job.mutable_result()->set_test_accuracy(0.9 + offset);
  run.outcome.job.mutable_result()->set_test_loss(0.25 + 5 * offset);
  for (uint32_t epoch = 1; epoch <= 3; ++epoch) {
    auto* point = run.outcome.job.mutable_progress()->add_curve();
    point->set_epoch(epoch);
    point->set_step(100 * epoch);
    point->set_train_seconds(2.0 * epoch + offset);
    point->set_sent_bytes(1e6 * epoch);
    point->set_train_loss(1.0 / epoch);
    point->set_test_loss(1.5 / epoch);
    point->set_test_accuracy(epoch == 1 ? -1 : 0.4 * epoch);
    point->set_consensus_distance(item == 0 ? 0.5 : -1);
    point->set_comm_wait_ratio(0.25);
    point->set_ring_wait_ratio(0.125);
    point->set_ring_sent_bytes(5e4 * epoch);
  }
  return run;
}

// Two methods, two seeds; one run of the second has failed.
inline Comparison TwoMethods() {
  Comparison comparison;
  comparison.spec.name = "small <job> & \"more\"";
  comparison.items =
      *ParseCompareItems("gossip-grad,allreduce:collective=<script>alert(1)</script>");
  comparison.specs.assign(2, comparison.spec);
  comparison.seeds = 2;
  comparison.target = 0.75;
  comparison.runs = {MakeRun(0, 1, 0), MakeRun(1, 1, 0.01), MakeRun(0, 2, 0.02)};
  ComparedRun& failed = comparison.runs.emplace_back();
  failed.item = 1;
  failed.seed = 2;
  failed.outcome.state = "Failed";
  failed.outcome.exit_code = 8;
  failed.outcome.reason = "worker-1 <b>died</b> \x01\xff";
  return comparison;
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_GGCTL_TWO_METHODS_H_
