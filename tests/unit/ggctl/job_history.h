// SPDX-License-Identifier: Apache-2.0
//
// The history of a job that learns, for tests of what shows it. Thread-safety: pure function.
#ifndef GOSSIPGRAD_TESTS_UNIT_GGCTL_JOB_HISTORY_H_
#define GOSSIPGRAD_TESTS_UNIT_GGCTL_JOB_HISTORY_H_

#include <string>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

// A point each 10 seconds from the start of RunningJob() on. Workers are named as there, take 10 ms for a step of their own, 1 of them for
// samples, and wait 2; the last of several takes three times as long to compute.
inline gossipgrad::v1::JobHistory SmallHistory(int workers, int points) {
  gossipgrad::v1::JobHistory history;
  for (int i = 1; i <= points; ++i) {
    gossipgrad::v1::HistoryPoint& point = *history.add_points();
    point.mutable_time()->set_seconds(1700000001 + 10 * i);
    point.set_step(static_cast<uint64_t>(i) * 50);
    point.set_epoch(i * 0.5);
    point.set_loss(2.5 / i);
    point.set_loss_min(2.25 / i);
    point.set_loss_max(3.0 / i);
    point.set_learning_rate(0.02);
    point.set_samples_per_second(5000 + i);
    point.set_comm_wait_ratio(0.25);
    point.set_ring_wait_ratio(0.125);
    point.set_distance_min(1);
    point.set_distance_median(2);
    point.set_distance_max(4);
    point.set_staleness_steps(0.5);
    point.set_workers(static_cast<uint32_t>(workers));
    point.set_test_accuracy(i > 1 ? 0.75 : -1);
  }
  for (int rank = 0; rank < workers; ++rank) {
    gossipgrad::v1::WorkerTrack& track = *history.add_workers();
    track.set_worker_id("worker-" + std::to_string(rank));
    const float step = workers > 1 && rank == workers - 1 ? 0.03f : 0.01f;
    for (int i = 0; i < points; ++i) {
      track.add_step_seconds(step);
      track.add_slowness(step / 0.01f);
      track.add_data_seconds(0.001f);
      track.add_wait_seconds(0.002f);
    }
  }
  return history;
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_GGCTL_JOB_HISTORY_H_
