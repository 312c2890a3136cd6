// SPDX-License-Identifier: Apache-2.0
//
// A pool of unequal machines that take a job's steps together, in simulated time, and report as
// workers do. Thread-safety: none.
#ifndef GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_POOL_FIXTURE_H_
#define GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_POOL_FIXTURE_H_

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <numbers>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "core/shares.h"
#include "tests/unit/coordinator/state/tuning_fixture.h"

namespace gg {

class PoolTest : public TuningTest {
 protected:
  // Its index in `machines_` is that of its worker in `workers_`.
  struct Machine {
    double speed = 1;
    double fixed_seconds = 0;
    double contention = 1;  // Its own time over that without waiting for a core.
    double stall = 0;       // Seconds that its next step takes longer.
    bool freezes = false;   // It sends no heartbeat during a stall.
    int64_t samples = 0;    // Of its last step; 0 outside the job.
    StepTotals unreported = {};
  };

  PoolTest() { total_steps_ = 1000000; }

  void StartPool(const std::vector<double>& speeds) {
    spec_.workers.min = std::ssize(speeds);
    spec_.workers.max = std::ssize(speeds) + spare_places_;
    for (const double speed : speeds) AddMachine(speed);
    Feed(input::SubmitJob{"j", "", spec_});
    for (const ModelledWorker& w : workers_) Prepare(w);
  }
  void AddMachine(double speed) {
    machines_.push_back({.speed = speed, .fixed_seconds = fixed_seconds_});
    AddWorker();
  }

  // Returns the samples per second of these steps.
  double Steps(int count) {
    const absl::Time start = now_;
    double samples = 0;
    for (int i = 0; i < count; ++i) samples += Step();
    return samples / absl::ToDoubleSeconds(now_ - start);
  }
  void Run(double seconds) {
    for (const absl::Time end = now_ + absl::Seconds(seconds); now_ < end;) Step();
  }
  // Returns the steps until the coordinator orders a view, or `limit`.
  int StepsToNextView(int limit = 1000) {
    int steps = 0;
    for (const int before = views_; views_ == before && steps < limit; ++steps) Step();
    return steps;
  }
  // The samples per second if no machine ever waited, and steps had no fixed part.
  double SummedSpeed() const {
    double sum = 0;
    for (const Machine& machine : machines_) sum += machine.speed;
    return sum * static_cast<double>(batch_) / batch_seconds_;
  }
  bool IsMember(size_t index) const { return RankOf(job(), workers_[index].id) >= 0; }
  int Warnings() const {
    return static_cast<int>(std::ranges::count(job().notes, true, &JobNote::warning));
  }

  std::vector<Machine> machines_;
  ShareRule rule_ = {.least_batch = 1};
  int64_t batch_ = 32;
  double batch_seconds_ = 0.1;  // at the speed 1
  double fixed_seconds_ = 0;
  double noise_ = 0.02;          // of the logarithm of a step's time
  double long_step_chance_ = 0;  // that a machine's step takes ten times as long
  double exchange_seconds_ = 0;  // which nothing hides
  double view_seconds_ = 0.05;
  bool draws_own_batches_ = false;
  int64_t spare_places_ = 0;
  uint64_t step_ = 0;

 private:
  double Uniform() { return (static_cast<double>(rng_.Below(1 << 30)) + 0.5) / (1 << 30); }
  double Normal() {
    const double radius = std::sqrt(-2 * std::log(Uniform()));
    return radius * std::cos(2 * std::numbers::pi * Uniform());
  }

  void EnterNewestView() {
    view_ = job().view;
    members_.clear();
    for (const JobMember& member : job().members) {
      const auto worker = std::ranges::find(workers_, member.worker.worker_id, &ModelledWorker::id);
      members_.push_back(static_cast<size_t>(worker - workers_.begin()));
    }
    const std::vector<int64_t> samples =
        SamplesOfStep(rule_, std::vector(members_.size(), batch_), tuning().shares);
    for (Machine& machine : machines_) {
      machine.samples = 0;
      machine.unreported = {};
    }
    for (size_t rank = 0; rank < members_.size(); ++rank)
      machines_[members_[rank]].samples = samples[rank];
    now_ += absl::Seconds(view_seconds_);
  }

  // Returns false if a frozen machine has left the job meanwhile, which ends the others' wait.
  bool Pass(double seconds) {
    constexpr absl::Duration kTick = absl::Milliseconds(250);
    const absl::Time end = now_ + absl::Seconds(seconds);
    while (now_ + kTick < end) {
      now_ += kTick;
      for (size_t index = 0; index < machines_.size(); ++index) {
        const Machine& machine = machines_[index];
        if (machine.freezes && machine.stall > 0 && machine.samples > 0) {
          if (!IsMember(index)) return false;
        } else {
          Apply(event::WorkerHeard{workers_[index].id, now_}, &state_);
        }
      }
      Feed(input::Tick{});
    }
    now_ = end;
    for (const ModelledWorker& w : workers_) Apply(event::WorkerHeard{w.id, now_}, &state_);
    return true;
  }

  void ReportSteps(size_t index, bool is_first) {
    Machine& machine = machines_[index];
    const StepTotals done = std::exchange(machine.unreported, {});
    ProgressReport report;
    report.step = step_;
    report.measured_steps = is_first ? 0 : static_cast<uint32_t>(done.steps);
    report.step_seconds = done.own_step();
    report.step_uncontended_seconds = done.uncontended_seconds / done.steps;
    report.step_wait_seconds = done.wait_seconds / done.steps;
    report.link_bytes_per_second = link_.bytes_per_second;
    report.link_round_trip_seconds = link_.round_trip_seconds;
    report.sharing = {machine.samples,
                      batch_,
                      rule_.global_batch,
                      rule_.least_batch,
                      rule_.processes,
                      loop_steps_ == 0 ? 0 : (step_ + loop_steps_ - 1) / loop_steps_ * loop_steps_,
                      draws_own_batches_};
    Feed(input::WorkerProgress{From(workers_[index]), {"j", view_}, report});
  }

  // A view that is ordered during a step begins after it.
  double Step() {
    const bool is_first = view_ != job().view && !std::exchange(finishes_step_, false);
    if (is_first) EnterNewestView();
    std::vector<StepTotals> steps;
    double whole = 0, samples = 0;
    for (const size_t index : members_) {
      const Machine& machine = machines_[index];
      const double part = static_cast<double>(machine.samples) / static_cast<double>(batch_);
      double seconds = machine.fixed_seconds + part * batch_seconds_ / machine.speed;
      seconds *= std::exp(noise_ * Normal()) * (Uniform() < long_step_chance_ ? 10 : 1);
      steps.push_back(
          {1, seconds * machine.contention + machine.stall, 0, 0, seconds + machine.stall});
      whole = std::max(whole, steps.back().own_seconds + exchange_seconds_);
      samples += static_cast<double>(machine.samples);
    }
    if (link_.bytes_per_second > 0)
      whole = std::max(whole, TransferSeconds(Tuned(spec_, tuning()).exchange, link_));
    const bool has_ended = Pass(whole);
    for (Machine& machine : machines_) machine.stall = 0;
    if (!has_ended) return 0;
    ++step_;
    for (size_t rank = 0; rank < members_.size(); ++rank) {
      steps[rank].wait_seconds = whole - steps[rank].own_seconds;
      machines_[members_[rank]].unreported.Add(steps[rank]);
    }
    const uint64_t view_before_reports = job().view;
    if (is_first || machines_[members_.front()].unreported.seconds() >= 0.2) {
      for (const size_t index : members_) ReportSteps(index, is_first);
    }
    for (const ModelledWorker& w : workers_) {
      if (job().newcomers.contains(w.id)) Prepare(w);
    }
    finishes_step_ = view_ == view_before_reports && view_ != job().view;
    return samples;
  }

  uint64_t view_ = 0;            // that the machines train in
  std::vector<size_t> members_;  // of that view, as indexes of `machines_`
  bool finishes_step_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_POOL_FIXTURE_H_
