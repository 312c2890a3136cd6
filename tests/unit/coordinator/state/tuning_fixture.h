// SPDX-License-Identifier: Apache-2.0
//
// Modelled workers that follow the coordinator's views in simulated time. Thread-safety: none.
#ifndef GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TUNING_FIXTURE_H_
#define GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TUNING_FIXTURE_H_

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/tuning/links.h"
#include "core/rng.h"
#include "core/spec/exchange/plan.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg {

inline constexpr double kMegabit = 1e6 / 8;
inline constexpr uint64_t kTunedParameters = 431080;  // 69 ms at 200 Mbit/s

class TuningTest : public testing::Test {
 protected:
  struct ModelledWorker {
    std::string id;
    uint64_t session = 0;
    double step_seconds = 0.02;
    bool frozen = false;
    double position = 0;
    StepTotals unreported = {};
    bool starts = true;
    double uplink = 1;  // times the rate of the link
  };

  TuningTest() {
    state_.options.settle = absl::ZeroDuration();
    state_.options.lease = absl::Seconds(30);
    spec_.name = "job";
    spec_.workers.min = 4;
    spec_.workers.max = 5;
  }

  const Job& job() const { return *FindJob(state_, "job"); }
  const ExchangeTuning& tuning() const { return job().tuning; }
  input::About About() const { return {"j", job().view}; }
  static input::Speaker From(const ModelledWorker& w) { return {w.id, w.session}; }

  void Feed(const Input& input) {
    Decision decision = Decide(state_, input, now_);
    for (int round = 0; round == 0 || !decision.events.empty(); ++round) {
      ASSERT_LT(round, 100) << "the ticks do not end";
      for (const Event& event : decision.events) {
        if (IsDurable(event)) stored_.push_back(event);
        Apply(event, &state_);
        if (std::holds_alternative<event::JobRegrouped>(event)) EnterView();
      }
      for (const Command& command : decision.commands) {
        if (const auto* view = std::get_if<command::NewView>(&command.body)) sent_.push_back(*view);
      }
      decision = Decide(state_, input::Tick{}, now_);
    }
  }
  // The rendezvous redistributes what is unread.
  void EnterView() {
    ++views_;
    double mean = 0;
    for (const ModelledWorker& w : workers_) mean += w.position / std::ssize(workers_);
    for (ModelledWorker& w : workers_) w = {w.id, w.session, w.step_seconds, w.frozen, mean};
  }
  void Register(const ModelledWorker& w, uint64_t view = 0) {
    input::WorkerRegistered in;
    in.session = w.session;
    in.info.worker_id = w.id;
    in.info.transport = "grpc";
    in.info.address = kOneMachine;
    in.info.runs_scripts = true;
    in.job_id = view > 0 ? "j" : "";
    in.view = view;
    Feed(in);
  }
  void AddWorker() {
    ++sessions_;
    workers_.push_back({absl::StrCat("w", sessions_), sessions_});
    Register(workers_.back());
  }
  void Prepare(const ModelledWorker& w) {
    PreparedReport report;
    report.parameter_count = kTunedParameters;
    report.total_steps = total_steps_;
    report.steps_per_epoch = loop_steps_;
    report.mixes_momentum = true;
    Feed(input::WorkerPrepared{From(w), About(), report});
  }
  void Start() {
    for (int i = 0; i < 4; ++i) AddWorker();
    Feed(input::SubmitJob{"j", "", spec_});
    for (const ModelledWorker& w : workers_) Prepare(w);
  }

  // The time of a step with its waiting; infinite while nobody gets further.
  double LockStepSeconds() const {
    double seconds = 0;
    for (const ModelledWorker& w : workers_) {
      if (w.frozen) return std::numeric_limits<double>::infinity();
      seconds = std::max(seconds, w.step_seconds);
    }
    if (link_.bytes_per_second == 0) return seconds + busy_wait_;
    const double exchange = TransferSeconds(Tuned(spec_, tuning()).exchange, link_);
    return std::max(seconds, exchange + 1.5 * link_.round_trip_seconds) + busy_wait_;
  }
  void Report(ModelledWorker& w) {
    StepTotals done = std::exchange(w.unreported, {});
    done.Add({1, w.step_seconds, 0, done.wait_seconds / done.steps},
             std::round(done.steps) - done.steps);
    ProgressReport report;
    report.step = static_cast<uint64_t>(w.position) + 1;
    report.epoch = static_cast<double>(report.step * spec_.train.epochs) / total_steps_;
    report.measured_steps = std::exchange(w.starts, false) ? 0 : std::lround(done.steps);
    report.step_seconds = done.own_step() * (0.95 + 0.001 * rng_.Below(100));
    report.step_wait_seconds = done.wait_seconds / done.steps;
    report.link_bytes_per_second = w.uplink * link_.bytes_per_second;
    report.link_round_trip_seconds = link_.round_trip_seconds;
    report.signs_seconds = w.id == lacks_memory_ ? 0 : signs_seconds_;
    report.has_rare_rows = w.id == has_rare_rows_;
    Feed(input::WorkerProgress{From(w), About(), report});
  }
  void Train(double seconds) {
    constexpr double kSlice = 0.05;
    for (int64_t slice = 0; slice < std::lround(seconds / kSlice); ++slice) {
      now_ += absl::Seconds(kSlice);
      for (ModelledWorker& w : workers_) {
        const double steps = kSlice / LockStepSeconds();
        const double own = w.frozen ? kSlice : steps * w.step_seconds;
        w.unreported.Add({steps, own, 0, kSlice - own});
        w.position += steps;
        if (steps > 0 && w.unreported.steps >= 1 && w.unreported.seconds() > 0.19) Report(w);
      }
    }
  }
  void Freeze(size_t rank, double seconds) {
    workers_[rank].frozen = true;
    Train(seconds);
    workers_[rank].frozen = false;
  }
  void StartWithStraggler() {
    Start();
    Train(10);
    workers_[3].step_seconds *= 5;
    Train(3.5);
  }
  void SetLink(double megabits, double round_trip = 0.0002) {
    link_ = {.bytes_per_second = megabits * kMegabit,
             .round_trip_seconds = round_trip,
             .step_seconds = 0.02,
             .parameters = kTunedParameters,
             .workers = 4,
             .total_steps = static_cast<double>(total_steps_)};
  }
  std::vector<std::string> Notes(const std::string& reason) const {
    std::vector<std::string> messages;
    for (const JobNote& note : job().notes) {
      if (note.reason == reason) messages.push_back(note.message);
    }
    return messages;
  }

  ClusterState state_;
  JobSpec spec_;
  uint64_t total_steps_ = 100000;
  uint64_t loop_steps_ = 0;  // The script holds its shares for loops of this length.
  LinkFacts link_;
  double busy_wait_ = 0, signs_seconds_ = 0;
  std::string lacks_memory_, has_rare_rows_;  // ids of workers
  std::vector<ModelledWorker> workers_;
  std::vector<Event> stored_;
  std::vector<command::NewView> sent_;
  int views_ = 0;
  uint64_t sessions_ = 0;
  absl::Time now_ = absl::UnixEpoch();
  Rng rng_{1, "tuning-test"};
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TUNING_FIXTURE_H_
