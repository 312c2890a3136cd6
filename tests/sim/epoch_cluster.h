// SPDX-License-Identifier: Apache-2.0
//
// Whole epochs in virtual time, with the sample ring and the exchange of each worker on the same links, in the order of the training
// loop. One worker may stand still for a while, as a stopped process does: it does nothing, and nothing reaches or leaves it. One may be
// slow all the time.
// Thread-safety: as SimClock.
#ifndef GOSSIPGRAD_TESTS_SIM_EPOCH_CLUSTER_H_
#define GOSSIPGRAD_TESTS_SIM_EPOCH_CLUSTER_H_

#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "tests/support/sim_clock.h"
#include "tests/support/sim_network.h"
#include "tests/support/sim_worker.h"
#include "tests/unit/worker/trade/trade_samples.h"
#include "worker/trade/sample_ring.h"

namespace gg {

struct Stop {
  Rank rank = -1;
  absl::Duration from, length;
  absl::Duration until() const { return from + length; }
};

struct EpochRun {
  int size = 4;
  ExchangeSpec spec;  // deadline_seconds is that of the ring, too
  Stop stop = {};
  uint64_t steps = 40, epochs = 8;  // steps of an epoch
  absl::Duration step = absl::Milliseconds(10), evaluation = absl::Milliseconds(300);
  // Times `step` that a worker's step takes; null: 1.
  std::function<double(Rank, uint64_t step)> factor = nullptr;
  uint64_t seed = 1;  // of partners, delays and gradients

  absl::Duration deadline() const { return absl::Seconds(spec.deadline_seconds); }
};

struct EpochOutcome {
  std::vector<absl::Duration> epoch_ends;  // of the slowest worker
  std::vector<uint64_t> skipped;           // exchanges, of all workers in an epoch
  std::vector<uint64_t> steps;             // done, by rank
  std::vector<size_t> incidents;           // by rank
  uint64_t trades = 0, doubtful = 0;       // over all workers
  bool samples_kept = false;
  std::vector<std::vector<float>> weights;  // after the closing average
  double distance = 0;                      // the largest of a replica from it

  absl::Duration Epoch(size_t epoch) const {
    return epoch_ends[epoch] - (epoch == 0 ? absl::ZeroDuration() : epoch_ends[epoch - 1]);
  }
};

class EpochCluster {
 public:
  explicit EpochCluster(EpochRun run)
      : run_(std::move(run)),
        set_(NumberedSamples(run_.size * static_cast<int64_t>(run_.steps) * kBatch)),
        stores_(ShardsOf(set_, run_.size)),
        network_(clock_, run_.size,
                 {.seed = run_.seed, .max_delay = absl::Milliseconds(2), .rendezvous = true}) {
    network_.fate = [this, &stop = run_.stop](Rank from, Rank to, const Tag&) {
      SimFate fate;
      const absl::Duration now = clock_.elapsed();
      if ((from == stop.rank || to == stop.rank) && now >= stop.from && now < stop.until()) {
        fate.extra_delay = stop.until() - now;
      }
      return fate;
    };
    outcome_.epoch_ends.resize(run_.epochs);
    outcome_.skipped.resize(run_.epochs);
    outcome_.steps.resize(static_cast<size_t>(run_.size));
    outcome_.weights.resize(static_cast<size_t>(run_.size));
    for (Rank r = 0; r < run_.size; ++r) {
      groups_.push_back(network_.Join(r));
      workers_.push_back(std::make_unique<SimWorker>(SimModel{.seed = run_.seed}, run_.spec,
                                                     run_.size, r, clock_, groups_.back().get()));
      rings_.push_back(MakeSampleRing({.samples_per_trade = kBatch, .deadline = run_.deadline()},
                                      *stores_[static_cast<size_t>(r)], groups_.back().get(),
                                      clock_, NullMetricSink())
                           .value());
    }
  }
  ~EpochCluster() {
    rings_.clear();
    groups_.clear();
  }

  EpochOutcome Run() {
    std::vector<std::function<void()>> bodies;
    for (Rank r = 0; r < run_.size; ++r) {
      bodies.push_back([this, r] { Train(r); });
    }
    const absl::Status status = clock_.Run(std::move(bodies));
    EXPECT_TRUE(status.ok()) << status;
    for (const auto& ring : rings_) {
      outcome_.trades += ring->stats().trades_committed;
      outcome_.doubtful += ring->stats().samples_in_doubt;
    }
    for (const auto& worker : workers_) outcome_.incidents.push_back(worker->incidents().size());
    outcome_.samples_kept = Contents(stores_, set_) == set_.labels;
    return outcome_;
  }

 private:
  // Of a worker that is stopped before the end: what is left of it comes afterwards.
  void Compute(Rank r, absl::Duration length) {
    const Stop& stop = run_.stop;
    const absl::Duration now = clock_.elapsed();
    const bool stopped = r == stop.rank && now < stop.until() && now + length > stop.from;
    clock_.Compute(stopped ? length + stop.until() - std::max(now, stop.from) : length);
  }

  // In the order of worker/engine/step_loop.h and trainer.h.
  void Train(Rank r) {
    SampleRing& ring = *rings_[static_cast<size_t>(r)];
    SimWorker& worker = *workers_[static_cast<size_t>(r)];
    ExchangeStrategy& exchange = worker.exchange();
    uint64_t step = 0;
    worker.after_block = [&](BlockIndex) {
      const double factor = run_.factor ? run_.factor(r, step) : 1;
      Compute(r, factor * run_.step / SimModel().blocks.size());
    };
    for (size_t epoch = 0; epoch < run_.epochs; ++epoch) {
      std::vector<int64_t> order(run_.steps * kBatch);
      for (size_t i = 0; i < order.size(); ++i) order[i] = static_cast<int64_t>(i);
      Rng rng(1, absl::StrCat("test/epochs/", r), epoch);
      rng.Shuffle(absl::MakeSpan(order));
      for (uint64_t i = 0; i < run_.steps; ++i, ++step) {
        EXPECT_TRUE(ring.Commit().ok());
        EXPECT_TRUE(ring.Begin(absl::MakeSpan(order).subspan(i * kBatch, kBatch)).ok());
        const absl::StatusOr<ExchangeStats> stats = worker.Step(step);
        ASSERT_TRUE(stats.ok()) << stats.status();
        outcome_.skipped[epoch] += stats->exchanges_skipped;
      }
      exchange.stragglers().MarkIdle();
      // One that is late is waited for at the end of the next epoch.
      if (epoch + 1 < run_.epochs && ring.Drain(run_.deadline() + run_.evaluation).ok())
        exchange.stragglers().AllMet();
      EXPECT_TRUE(exchange.Settle().ok());
      Compute(r, run_.evaluation);
      outcome_.epoch_ends[epoch] = std::max(outcome_.epoch_ends[epoch], clock_.elapsed());
    }
    outcome_.steps[static_cast<size_t>(r)] = step;
    const absl::Status drained = ring.Drain(absl::Seconds(120));
    EXPECT_TRUE(drained.ok()) << drained;
    const auto distance = exchange.AverageReplicas(clock_.Now() + absl::Seconds(120));
    ASSERT_TRUE(distance.ok()) << distance.status();
    outcome_.distance = std::max(outcome_.distance, *distance);
    outcome_.weights[static_cast<size_t>(r)] = worker.Weights();
  }

  static constexpr int64_t kBatch = 2;

  const EpochRun run_;
  const NumberedSamples set_;
  std::vector<std::unique_ptr<ShardStore>> stores_;
  SimClock clock_;
  SimNetwork network_;
  std::vector<std::unique_ptr<SimWorker>>
      workers_;  // before the groups, which let go of their buffers first
  std::vector<std::unique_ptr<PeerGroup>> groups_;
  std::vector<std::unique_ptr<SampleRing>> rings_;
  EpochOutcome outcome_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_EPOCH_CLUSTER_H_
