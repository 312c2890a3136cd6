// SPDX-License-Identifier: Apache-2.0
// DiLoCo, Streaming DiLoCo and SlowMo follow their formulas in double precision, also over views
// that are shorter than a period and with a worker that joins.
#include <cmath>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/schedule/schedule.h"
#include "core/status.h"
#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "tests/support/inproc_peers.h"
#include "worker/elastic/view_entry.h"
#include "worker/exchange/exchange.h"

namespace gg {
namespace {

constexpr size_t kFloats = 256;  // three fragments are of 128, 64 and 64
constexpr double kInnerRate = 0.05;
constexpr uint64_t kPeriod = 7;

double Initial(size_t i) {
  return 20 + std::cos(static_cast<double>(i));
}
// Of a quadratic loss that differs by worker.
double Gradient(Rank rank, size_t i, double x) {
  return (1 + 0.5 * rank) * (x - 20 - std::sin(static_cast<double>(i) + rank));
}

ExchangeSpec Recipe(const std::string& algorithm, const std::string& outer, int64_t fragments = 1,
                    const std::string& overlap = "none") {
  ExchangeSpec spec;
  spec.algorithm = algorithm;
  (algorithm == "local-sgd" ? spec.period : spec.average_every) = kPeriod;
  spec.outer_optimizer = outer;
  spec.fragments = fragments;
  spec.overlap = overlap;
  spec.deadline_seconds = 60;
  return spec;
}

// Real exchanges, whose arenas outlast their views.
class Replicas {
 public:
  explicit Replicas(ExchangeSpec spec) : spec_(std::move(spec)) {}

  // Ranks beyond those of the last view join. `absent` takes no step.
  void TrainView(int size, uint64_t steps, Rank absent = -1) {
    Standing standing;
    standing.has_model.assign(replicas_.size(), true);
    standing.has_model.resize(size, false);
    standing.batches.assign(size, 1);
    standing.from.assign(size, 0);
    standing.learnt.resize(size);
    while (std::ssize(replicas_) < size) Add();
    InprocPeers peers(size);
    std::vector<std::unique_ptr<ViewEntry>> entries(size);
    std::vector<std::unique_ptr<ExchangeStrategy>> exchanges(size);
    peers.Run([&](Rank r) {
      if (steps_ > 0 && size > 1) {
        entries[r] = std::make_unique<ViewEntry>(Context(r, size, peers), standing);
        ASSERT_EQ(entries[r]->Run(), absl::OkStatus());
      }
      exchanges[r] = MakeExchange(Context(r, size, peers)).value();
      if (r == absent) return;
      EXPECT_EQ(Train(*exchanges[r], r, steps), absl::OkStatus());
    });
    steps_ += steps;
  }

  ParamArena& arena(Rank rank) { return *replicas_[rank].arena; }
  uint64_t bytes_sent(Rank rank) const { return replicas_[rank].stats.bytes_sent; }

 private:
  struct Replica {
    std::unique_ptr<Device> device = MakeReferenceDevice();
    std::unique_ptr<Stream> stream = device->MakeStream().value();
    std::unique_ptr<ParamArena> arena;
    ExchangeStats stats;
  };

  void Add() {
    Replica& replica = replicas_.emplace_back();
    const BlockInfo block{.name = "layer", .tensors = {{.name = "w", .shape = {kFloats}}}};
    replica.arena = ParamArena::Create(*replica.device, {block}, 1).value();
    for (size_t i = 0; i < kFloats; ++i) {
      replica.arena->weights()[i] = steps_ == 0 ? static_cast<float>(Initial(i)) : -5;
    }
  }

  ExchangeContext Context(Rank rank, int size, InprocPeers& peers) {
    ExchangeContext context;
    context.spec = spec_;
    context.device = replicas_[rank].device.get();
    context.stream = replicas_[rank].stream.get();
    context.arena = &arena(rank);
    context.group = &peers.group(rank);
    context.size = size;
    context.rank = rank;
    context.clock = &RealClock();
    context.metrics = &NullMetricSink();
    context.steps_before = steps_;
    context.on_incident = [](const PartnerIncident&) {};
    context.update = [this, rank](BlockIndex, uint64_t) {
      const Flat x = arena(rank).weights();
      for (size_t i = 0; i < kFloats; ++i) {
        x[i] -= static_cast<float>(kInnerRate * Gradient(rank, i, x[i]));
      }
      arena(rank).buffers()[0] += static_cast<float>(rank);
      return absl::OkStatus();
    };
    return context;
  }

  absl::Status Train(ExchangeStrategy& exchange, Rank rank, uint64_t steps) {
    for (uint64_t step = 0; step < steps; ++step) {
      GG_RETURN_IF_ERROR(exchange.BeginStep(step));
      GG_RETURN_IF_ERROR(exchange.BlockNeeded(0));
      GG_RETURN_IF_ERROR(exchange.GradientReady(0));
      GG_ASSIGN_OR_RETURN(const ExchangeStats stats, exchange.EndStep(step));
      replicas_[rank].stats += stats;
    }
    return exchange.Settle().status();
  }

  const ExchangeSpec spec_;
  std::vector<Replica> replicas_;
  uint64_t steps_ = 0;
};

// The same for one parameter, which depends on no other.
class Formulas {
 public:
  Formulas(ExchangeSpec spec, size_t index)
      : y(Initial(index)), spec_(std::move(spec)), i_(index) {}

  void TrainView(int size, uint64_t steps) {
    const bool local = spec_.algorithm == "local-sgd";
    if (x.empty() || local) x.assign(size, x.empty() ? y : Mean(x));
    for (size_t r = x.size(), members = x.size(); std::cmp_less(r, size); ++r) {
      x.push_back(x[(r - members) % members]);
    }
    const auto schedule = MakeSchedule("dissemination", {.size = size, .seed = 0, .rotate = true});
    for (uint64_t step = 0; step < steps; ++step) {
      for (Rank r = 0; r < size; ++r) x[r] -= kInnerRate * Gradient(r, i_, x[r]);
      if (spec_.algorithm == "gossip-grad" && size > 1) {
        const std::vector<double> sent = x;
        for (Rank r = 0; r < size; ++r)
          x[r] = (x[r] + sent[(*schedule)->At(r, step).recv_from]) / 2;
      }
      if (const std::optional<size_t> due = DueAfter(++steps_)) {
        Apply();
        if (*due == (spec_.fragments == 1 || i_ < 128 ? 0 : i_ / 64 - 1)) snapshot_ = x;
        if (spec_.fragments == 1 || spec_.overlap == "none" || size == 1) Apply();
      }
    }
    Apply();
  }

  std::vector<double> x;  // by rank
  double y, u = 0;

 private:
  static double Mean(const std::vector<double>& values) {
    double sum = 0;
    for (const double value : values) sum += value;
    return sum / static_cast<double>(values.size());
  }

  std::optional<size_t> DueAfter(uint64_t steps) const {
    const uint64_t in_period = steps % kPeriod;
    if (spec_.fragments == 1) return in_period == 0 ? std::optional<size_t>(0) : std::nullopt;
    if (in_period == 3) return 0;
    if (in_period == 5) return 1;
    return in_period == 0 ? std::optional<size_t>(2) : std::nullopt;
  }

  void Apply() {
    if (snapshot_.empty()) return;
    const double r = spec_.outer_learning_rate, b = spec_.outer_momentum;
    const double d = y - Mean(snapshot_);
    u = b * u + d;
    y -= spec_.outer_optimizer == "nesterov"     ? r * (d + b * u)
         : spec_.outer_optimizer == "heavy-ball" ? r * u
                                                 : d;
    for (size_t w = 0; w < x.size(); ++w) x[w] = y + (x[w] - snapshot_[w]);
    snapshot_.clear();
  }

  const ExchangeSpec spec_;
  const size_t i_;
  uint64_t steps_ = 0;
  std::vector<double> snapshot_;  // by rank, of the average under way
};

struct Stretch {
  int size;
  uint64_t steps;
};

void ExpectFormulas(const ExchangeSpec& spec, const std::vector<Stretch>& views,
                    double tolerance = 2e-4) {
  Replicas replicas(spec);
  for (const Stretch& view : views) replicas.TrainView(view.size, view.steps);
  const bool outer = spec.outer_optimizer != "none";
  for (size_t i = 0; i < kFloats; ++i) {
    Formulas expected(spec, i);
    for (const Stretch& view : views) expected.TrainView(view.size, view.steps);
    for (Rank r = 0; r < views.back().size; ++r) {
      ParamArena& arena = replicas.arena(r);
      ASSERT_NEAR(arena.weights()[i], expected.x[r], tolerance) << "rank " << r << ", at " << i;
      ASSERT_EQ(arena.has_outer_state(), outer);
      if (!outer) continue;
      ASSERT_NEAR(arena.slow_weights()[i], expected.y, tolerance) << "rank " << r << ", at " << i;
      ASSERT_NEAR(arena.outer_momentum()[i], expected.u, tolerance) << "rank " << r << ", at " << i;
      ASSERT_EQ(arena.slow_weights()[i], replicas.arena(0).slow_weights()[i]);
    }
  }
}

class OuterRecipes : public ::testing::TestWithParam<std::pair<std::string, ExchangeSpec>> {
 protected:
  const ExchangeSpec& spec_ = GetParam().second;
};

TEST_P(OuterRecipes, FollowTheirFormulas) {
  for (const int size : {2, 3, 4}) ExpectFormulas(spec_, {{size, 4 * kPeriod + 4}});
}

TEST_P(OuterRecipes, PeriodsGoOnOverViewsThatAreShorter) {
  ExpectFormulas(spec_, std::vector<Stretch>(6, {3, 4}));
}

TEST_P(OuterRecipes, AJoiningWorkerGetsTheState) {
  ExpectFormulas(spec_, {{2, kPeriod + 4}, {3, 2 * kPeriod}});
}

TEST_P(OuterRecipes, AWorkerAloneTakesItsOuterSteps) {
  ExpectFormulas(spec_, {{1, 2 * kPeriod + 4}, {2, kPeriod}});
}

INSTANTIATE_TEST_SUITE_P(
    All, OuterRecipes,
    ::testing::Values(std::pair("DiLoCo", Recipe("local-sgd", "nesterov")),
                      std::pair("HeavyBall", Recipe("local-sgd", "heavy-ball")),
                      std::pair("StreamingAtOnce", Recipe("local-sgd", "nesterov", 3)),
                      std::pair("StreamingDiLoCo", Recipe("local-sgd", "nesterov", 3, "step")),
                      std::pair("StreamingLocalSgd", Recipe("local-sgd", "none", 3, "step")),
                      std::pair("SlowMo", Recipe("gossip-grad", "heavy-ball"))),
    [](const auto& recipe) { return recipe.param.first; });

// Weights near 20 would be rounded by up to 0.06 each time; their differences are far smaller.
TEST(OuterOptimizer, AnEncodingRoundsOnlyWhatChangedSinceTheOuterStep) {
  for (ExchangeSpec spec :
       {Recipe("local-sgd", "nesterov"), Recipe("local-sgd", "nesterov", 3, "step")}) {
    spec.encoding = "bf16";
    ExpectFormulas(spec, {{3, 2 * kPeriod + 4}, {3, 2 * kPeriod}}, 0.02);
  }
}

TEST(OuterOptimizer, BuffersAreOnlyAveragedAndEachValueTravelsOnceInAPeriod) {
  for (const int64_t fragments : {1, 3}) {
    Replicas replicas(Recipe("local-sgd", "nesterov", fragments, "step"));
    replicas.TrainView(2, 2 * kPeriod);
    for (const Rank r : {0, 1}) EXPECT_EQ(replicas.arena(r).buffers()[0], kPeriod);
    EXPECT_EQ(replicas.bytes_sent(0) + replicas.bytes_sent(1),
              (kFloats + 1) * sizeof(float) * 2 * 2);
  }
}

TEST(OuterOptimizer, WhatAScriptFreezesOrPrunesWithinAPeriodStays) {
  for (const char* algorithm : {"local-sgd", "gossip-grad"}) {
    const std::unique_ptr<Device> device = MakeReferenceDevice();
    const std::unique_ptr<Stream> stream = device->MakeStream().value();
    const auto floats = [&] { return device->Allocate(3 * sizeof(float)).value(); };
    const auto arena = ParamArena::Adopt({{"frozen", {1}, 0, 1}, {"pruned", {2}, 1, 2}}, floats(),
                                         floats(), floats());
    ExchangeContext context;
    context.spec = Recipe(algorithm, "nesterov");
    context.device = device.get();
    context.stream = stream.get();
    context.arena = arena.get();
    context.clock = &RealClock();
    context.update = [](BlockIndex, uint64_t) { return absl::OkStatus(); };
    const auto exchange = MakeExchange(std::move(context)).value();
    const Flat x = arena->weights();
    float frozen = 0;
    for (uint64_t step = 0; step < 4 * kPeriod; ++step) {
      ASSERT_EQ(exchange->BeginStep(step), absl::OkStatus());
      ASSERT_EQ(exchange->BlockNeeded(0), absl::OkStatus());
      if (step < kPeriod + 3) frozen = ++x[0];
      if (step < kPeriod + 3) x[1] = step < kPeriod + 2 ? x[1] + 1 : 0;
      ++x[2];
      ASSERT_EQ(exchange->GradientReady(0), absl::OkStatus());
      ASSERT_EQ(exchange->EndStep(step).status(), absl::OkStatus());
    }
    EXPECT_EQ(x[0], frozen);
    EXPECT_EQ(x[1], 0);
    EXPECT_EQ(x[2], arena->slow_weights()[2]);
  }
}

TEST(OuterOptimizer, AfterAnAverageThatFailedTheOwnWeightsStandForIt) {
  ExchangeSpec spec = Recipe("gossip-grad", "heavy-ball");
  spec.deadline_seconds = 0.01;
  Replicas deserted(spec), alone(spec);
  deserted.TrainView(2, 2 * kPeriod, /*absent=*/1);
  alone.TrainView(1, 2 * kPeriod);
  EXPECT_EQ(deserted.arena(0).weights(), alone.arena(0).weights());
  EXPECT_EQ(deserted.arena(0).outer_momentum(), alone.arena(0).outer_momentum());
}

}  // namespace
}  // namespace gg
