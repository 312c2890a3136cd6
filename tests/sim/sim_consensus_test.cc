// SPDX-License-Identifier: Apache-2.0
// What the methods that average models tell of the consensus distance, against the exact distance of
// dense oracles in double precision; and what easgd gives for its model while it trains.
#include <algorithm>
#include <bit>
#include <cmath>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "coordinator/state/lifecycle/results.h"
#include "gtest/gtest.h"
#include "tests/support/dense_cluster.h"
#include "tests/support/sim_cluster.h"

namespace gg::sim_consensus_test {
namespace {

using Vectors = DenseCluster::Vectors;
constexpr uint64_t kSteps = 23;

// Root of the mean squared distance of the models from `from`.
double Distance(const Vectors& models, const std::vector<double>& from) {
  double sum = 0;
  for (const std::vector<double>& model : models) {
    for (size_t k = 0; k < from.size(); ++k) sum += (model[k] - from[k]) * (model[k] - from[k]);
  }
  return std::sqrt(sum / static_cast<double>(models.size()));
}

// A rule, and how far the models were from what they met in, the last time that they did.
class Oracle {
 public:
  virtual ~Oracle() = default;
  virtual void Step(DenseCluster& d, uint64_t step) = 0;
  double last = -1;
};

class AveragedEvery final : public Oracle {
 public:
  AveragedEvery(uint64_t period, bool momentum_too) : period_(period), momentum_(momentum_too) {}
  void Step(DenseCluster& d, uint64_t step) override {
    d.Update(d.Gradients(step), step);
    if ((step + 1) % period_ != 0) return;
    const Vectors mean = d.Mean(d.w);
    last = Distance(d.w, mean[0]);
    d.w = mean;
    if (momentum_) d.v = d.Mean(d.v);
  }

 private:
  const uint64_t period_;
  const bool momentum_;
};

class Cocod final : public Oracle {
 public:
  explicit Cocod(uint64_t period) : period_(period) {}
  void Step(DenseCluster& d, uint64_t step) override {
    if (step % period_ == 0) {
      if (!starts_.empty()) {
        const Vectors mean = d.Mean(starts_);
        last = Distance(starts_, mean[0]);
        for (Rank r = 0; r < d.size(); ++r) {
          for (size_t k = 0; k < mean[r].size(); ++k) d.w[r][k] += mean[r][k] - starts_[r][k];
        }
      }
      starts_ = d.w;
    }
    d.Update(d.Gradients(step), step);
  }

 private:
  const uint64_t period_;
  Vectors starts_;
};

class Easgd final : public Oracle {
 public:
  Easgd(uint64_t period, double beta) : period_(period), beta_(beta) {}
  void Step(DenseCluster& d, uint64_t step) override {
    if (step == 0) centre_ = d.w[0];
    const Vectors before = d.w;  // where gradient and spring are taken
    d.Update(d.Gradients(step), step);
    if ((step + 1) % period_ != 0) return;
    last = Distance(before, centre_);
    const Vectors mean = d.Mean(before);
    const double alpha = beta_ / d.size();
    for (size_t k = 0; k < centre_.size(); ++k) {
      for (Rank r = 0; r < d.size(); ++r) d.w[r][k] -= alpha * (before[r][k] - centre_[k]);
      centre_[k] += beta_ * (mean[0][k] - centre_[k]);
    }
  }
  const std::vector<double>& centre() const { return centre_; }

 private:
  const uint64_t period_;
  const double beta_;
  std::vector<double> centre_;
};

SimScenario Scenario(const std::string& algorithm, int size) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = kSteps;
  scenario.average = false;
  scenario.spec.algorithm = algorithm;
  scenario.spec.asynchronous = false;  // easgd
  return scenario;
}

// As the coordinator computes it from what the workers report.
double Estimate(SimCluster& cluster, const SimScenario& scenario) {
  Job job;
  job.members.resize(static_cast<size_t>(scenario.size));
  job.spec.exchange = scenario.spec;
  std::vector<double> reported;
  for (Rank r = 0; r < scenario.size; ++r) {
    const double shown = cluster.worker(r).metrics().gauge(GaugeId::kGossipPartnerDistance);
    EXPECT_EQ(cluster.stats(r).partner_distance, shown) << "rank " << r;
    reported.push_back(cluster.stats(r).partner_distance);
  }
  return ConsensusOfPartners(job, reported);
}

struct Method {
  std::string name, algorithm, payload, schedule;
  int64_t period;
  std::function<std::unique_ptr<Oracle>(const ExchangeSpec&, int size)> oracle;
};

std::unique_ptr<Oracle> Averaged(uint64_t period, bool momentum) {
  return std::make_unique<AveragedEvery>(period, momentum);
}

// A payload or a schedule that the method does not read changes nothing.
std::vector<Method> Methods() {
  return {
      {"periodic_average", "periodic-average", "gradients", "dissemination", 0,
       [](const ExchangeSpec&, int size) {
         return Averaged(
             std::max(1, static_cast<int>(std::bit_width(static_cast<unsigned>(size - 1)))), true);
       }},
      {"local_sgd", "local-sgd", "weights", "hierarchical", 3,
       [](const ExchangeSpec&, int) { return Averaged(3, false); }},
      {"local_sgd_momentum", "local-sgd", "weights-momentum", "dissemination", 5,
       [](const ExchangeSpec&, int) { return Averaged(5, true); }},
      {"cocod", "cocod", "gradients", "hierarchical", 4,
       [](const ExchangeSpec&, int) { return std::make_unique<Cocod>(4); }},
      {"easgd", "easgd", "weights", "hierarchical", 2,
       [](const ExchangeSpec& spec, int) { return std::make_unique<Easgd>(2, spec.elastic_beta); }},
  };
}

class AverageTellsTheConsensus : public testing::TestWithParam<std::tuple<Method, int>> {};

TEST_P(AverageTellsTheConsensus, AsTheDenseOracleHasIt) {
  const auto& [method, size] = GetParam();
  SimScenario scenario = Scenario(method.algorithm, size);
  scenario.spec.payload = method.payload;
  scenario.spec.schedule = method.schedule;
  scenario.spec.period = method.period;
  SimCluster cluster(scenario);
  DenseCluster dense(scenario.model, size, cluster.worker(0).ParameterOffsets());
  const std::unique_ptr<Oracle> oracle = method.oracle(scenario.spec, size);
  for (uint64_t step = 0; step < kSteps; ++step) oracle->Step(dense, step);
  ASSERT_TRUE(cluster.Run().ok());
  ASSERT_GT(oracle->last, 1e-3) << "replicas that do not differ show nothing";
  EXPECT_NEAR(Estimate(cluster, scenario) / oracle->last, 1, 1e-4);
}

INSTANTIATE_TEST_SUITE_P(All, AverageTellsTheConsensus,
                         testing::Combine(testing::ValuesIn(Methods()), testing::Range(2, 10)),
                         [](const auto& where) {
                           return std::get<0>(where.param).name + "_p" +
                                  std::to_string(std::get<1>(where.param));
                         });

// Workers that count unequally meet in their weighted mean.
TEST(AverageTellsTheConsensusToo, WithBatchesOfUnequalSize) {
  SimScenario scenario = Scenario("cocod", 4);
  scenario.spec.period = 4;
  scenario.model.weights = {96, 40, 7, 64};
  SimCluster cluster(scenario);
  DenseCluster dense(scenario.model, 4, cluster.worker(0).ParameterOffsets());
  Cocod oracle(4);
  for (uint64_t step = 0; step < kSteps; ++step) oracle.Step(dense, step);
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_NEAR(Estimate(cluster, scenario) / oracle.last, 1, 1e-4);
}

TEST(AverageTellsTheConsensusToo, WithFewerBits) {
  SimScenario scenario = Scenario("local-sgd", 5);
  scenario.spec.period = 4;
  scenario.spec.encoding = "bf16";
  scenario.model.blocks = {70, 200, 3, 130};  // Smaller tensors are not encoded.
  SimCluster cluster(scenario);
  DenseCluster dense(scenario.model, 5, cluster.worker(0).ParameterOffsets());
  AveragedEvery oracle(4, false);
  for (uint64_t step = 0; step < kSteps; ++step) oracle.Step(dense, step);
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_NEAR(Estimate(cluster, scenario) / oracle.last, 1, 0.02);
}

std::vector<double> ModelOf(SimCluster& cluster, Rank rank) {
  const ConstFlat model = cluster.worker(rank).exchange().Model();
  std::vector<double> values;
  for (const size_t i : cluster.worker(rank).ParameterOffsets()) values.push_back(model[i]);
  return values;
}

Vectors ReplicasOf(SimCluster& cluster, int size) {
  Vectors replicas;
  for (Rank r = 0; r < size; ++r) {
    std::vector<double>& values = replicas.emplace_back();
    for (const size_t i : cluster.worker(r).ParameterOffsets())
      values.push_back(cluster.worker(r).arena().weights()[i]);
  }
  return replicas;
}

TEST(SimModel, OfSynchronousEasgdIsTheCentreEverywhere) {
  for (int size = 2; size <= 9; ++size) {
    SimScenario scenario = Scenario("easgd", size);
    SimCluster cluster(scenario);
    DenseCluster dense(scenario.model, size, cluster.worker(0).ParameterOffsets());
    Easgd oracle(4, scenario.spec.elastic_beta);
    for (uint64_t step = 0; step < kSteps; ++step) oracle.Step(dense, step);
    ASSERT_TRUE(cluster.Run().ok());
    for (Rank r = 0; r < size; ++r) {
      EXPECT_LT(Distance({ModelOf(cluster, r)}, oracle.centre()), 1e-5) << size << " " << r;
    }
  }
}

// Its strips lie with their owners. Every worker knows those of the others as they were when their
// last answers were made; of two workers nobody else pulls at a strip in between.
TEST(SimModel, OfAsynchronousEasgdIsTheCentreOfTheLastAnswers) {
  for (const char* encoding : {"fp32", "int8"}) {
    for (int size = 2; size <= 9; ++size) {
      SimScenario scenario = Scenario("easgd", size);
      scenario.spec.asynchronous = true;
      scenario.spec.encoding = encoding;
      scenario.model.blocks = {int64_t{64} * size};  // strips without padding
      SimCluster cluster(scenario);
      ASSERT_TRUE(cluster.RunSteps(0, kSteps).ok());  // three steps after a pull
      std::vector<double> centre;
      const size_t strip = 64;
      for (Rank owner = 0; owner < size; ++owner) {
        const std::vector<double> own = ModelOf(cluster, owner);
        centre.insert(centre.end(), own.begin() + owner * strip, own.begin() + (owner + 1) * strip);
      }
      const double replicas = Distance(ReplicasOf(cluster, size), centre);
      ASSERT_GT(replicas, 1e-3);
      // What the others have pulled since: alpha (x - c) for each of them.
      const double pulled = size == 2 ? 0 : scenario.spec.elastic_beta * replicas;
      const double rounding = std::string(encoding) == "fp32" ? 1e-5 : 0.1 * replicas;
      for (Rank r = 0; r < size; ++r) {
        EXPECT_LT(Distance({ModelOf(cluster, r)}, centre), pulled + rounding)
            << encoding << " " << size << " " << r;
      }
    }
  }
}

TEST(SimModel, OfMethodsWithoutACentreIsTheReplica) {
  for (const char* algorithm : {"gossip-grad", "local-sgd", "sgp", "gosgd", "none"}) {
    SimScenario scenario = Scenario(algorithm, 3);
    scenario.spec.payload = "weights";
    SimCluster cluster(scenario);
    ASSERT_TRUE(cluster.RunSteps(0, 3).ok());
    EXPECT_TRUE(cluster.worker(1).exchange().Model().empty()) << algorithm;
  }
}

}  // namespace
}  // namespace gg::sim_consensus_test
