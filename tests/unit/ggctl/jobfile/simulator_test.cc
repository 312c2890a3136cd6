// SPDX-License-Identifier: Apache-2.0
// Cluster files, and predictions that can be worked out by hand or from the workers' own plans.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <tuple>
#include <vector>

#include "ggctl/simulator/cluster_file.h"
#include "ggctl/simulator/fabric.h"
#include "ggctl/simulator/quantity.h"
#include "ggctl/simulator/simulation.h"
#include "worker/collective/program.h"

namespace gg::simulator {
namespace {

using ::testing::HasSubstr;
using Sets = std::vector<std::string>;

// Sending the model takes 1 s, and so does computing a step.
constexpr char kPlain[] = R"(model: {parameters: 1M, layers: 1, batch_size: 10}
compute: {step_time: 1 s}
network: {bandwidth: 4 MB/s, latency: 0, goodput: 100%}
)";

ClusterFile ParseCluster(const std::string& text, const Sets& sets = {}) {
  JobFileInput input;
  input.name = "c.yaml";
  input.text = text;
  for (const std::string& set : sets) input.overrides.push_back({set, "--set " + set});
  return ParseClusterFile(input);
}

std::string Errors(const std::string& text, const Sets& sets = {}) {
  const ClusterFile file = ParseCluster(text, sets);
  std::string all;
  for (const Problem& problem : file.errors) all += FormatProblem(problem, file.text, false);
  return all;
}

Cluster Plain(const Sets& sets = {}) {
  EXPECT_EQ(Errors(kPlain, sets), "");
  return ParseCluster(kPlain, sets).cluster;
}

Prediction On(const std::string& algorithm, int workers, const Sets& sets = {}, uint64_t seed = 1) {
  const absl::StatusOr<Prediction> result = Predict(Plain(sets), algorithm, workers, seed);
  EXPECT_TRUE(result.ok()) << result.status();
  return result.value_or(Prediction());
}

double Step(const std::string& algorithm, int workers, const Sets& sets = {}) {
  return On(algorithm, workers, sets).step_seconds;
}

TEST(ClusterFile, UnitsAreReadAsPeopleTypeThem) {
  for (const char* text : {"10 Gbit/s", "10Gbps", "10 gbps", "10 Gb/s", "10GbE", "10 GBit/s",
                           "10000 Mbit/s", "10gbit", "1.25 GB/s", "1250MBps", "1e10 bit/s"}) {
    EXPECT_DOUBLE_EQ(ParseQuantity(text, Quantity::kBandwidth).value_or(0), 1.25e9) << text;
  }
  EXPECT_EQ(ParseQuantity("1 GiB/s", Quantity::kBandwidth).value_or(0), 1 << 30);
  for (const char* text :
       {"10", "10 G", "10 GB", "10 GBPS", "1,5 Gbit/s", "Gbit/s", "1e308 Tbps"}) {
    EXPECT_FALSE(ParseQuantity(text, Quantity::kBandwidth).ok()) << text;
  }
  for (const char* text : {"50us", "50 \u00b5s", "0.05 ms", "5e-5 s", "50\u00a0us"}) {
    EXPECT_DOUBLE_EQ(ParseQuantity(text, Quantity::kDuration).value_or(0), 50e-6) << text;
  }
  EXPECT_FALSE(ParseQuantity("50", Quantity::kDuration).ok());
  EXPECT_EQ(ParseQuantity("5 TFLOPS", Quantity::kFlops).value_or(0), 5e12);
  EXPECT_EQ(Plain({"model.parameters=1.3B"}).model.parameters, 1'300'000'000);
}

TEST(ClusterFile, ProblemsHaveLinesAndSuggestions) {
  const std::string errors =
      Errors("network:\n  bandwith: 1 Gbit/s\n  latency: 5\nspread: 5%\nworkers: 0\nworkers: 2\n");
  EXPECT_THAT(errors, HasSubstr("c.yaml:2:3: error: network.bandwith: unknown field"));
  EXPECT_THAT(errors, HasSubstr("did you mean \"bandwidth\"?"));
  EXPECT_THAT(errors,
              HasSubstr("c.yaml:3:12: error: network.latency: expected a time with its unit"));
  EXPECT_THAT(errors, HasSubstr("did you mean compute.spread?"));
  EXPECT_THAT(errors, HasSubstr("c.yaml:5:10: error: workers: must be 1 to"));
  EXPECT_THAT(errors, HasSubstr("given twice, first in line 5"));
  EXPECT_THAT(Errors(""), HasSubstr("expected a mapping"));
  EXPECT_THAT(Errors("spec: {}"), HasSubstr("this is a job file"));
  EXPECT_THAT(Errors("workers: 2"), HasSubstr("network.bandwidth: is required"));
  EXPECT_THAT(Errors("compute: {flops: 1T, step_time: 1s}"), HasSubstr("conflicts with"));
  for (const auto& [set, message] : std::vector<std::pair<std::string, std::string>>{
           {"exchange.encoding=int9", "must be one of"},
           {"exchange.period=-1", "exchange.period"},
           {"exchange.algorithm=sgp", "choose with --algorithms"},
           {"exchange.schedule=graph", "not simulated"},
           {"compute.spread=5", "must be 0% to 100%"},
           {"compute.flops=1T", "FLOPs of this model are not known"},
           {"model.global_batch=64", "needs model.batch_size"},
           {"network.uplink_bandwidth=1Gbps", "needs hosts_per_rack"},
           {"network", "expected FIELD=VALUE"}}) {
    EXPECT_THAT(Errors(kPlain, {set}), HasSubstr(message));
  }
}

TEST(ClusterFile, EveryExampleRuns) {
  int files = 0;
  for (const auto& entry : std::filesystem::directory_iterator(GG_EXAMPLES "/clusters")) {
    const ClusterFile file = ParseClusterFile(*ReadJobFile(entry.path()));
    ASSERT_THAT(file.errors, ::testing::IsEmpty()) << entry;
    const Simulation simulation = Simulate(file.cluster, SimulatedAlgorithms(), {1, 6}, 1);
    EXPECT_GT(simulation.results.size(), simulation.skipped.size()) << entry;
    for (const Prediction& result : simulation.results) {
      EXPECT_GT(result.efficiency(), 0) << entry << result.algorithm;
      EXPECT_LE(result.efficiency(), 1 + 1e-9) << entry << result.algorithm;
    }
    ++files;
  }
  EXPECT_GT(files, 0);
}

TEST(Fabric, CollectivesSendWhatTheWorkersProgramsSend) {
  constexpr size_t kValues = 3 << 19;
  for (const CollectiveAlgorithm algorithm :
       {CollectiveAlgorithm::kRing, CollectiveAlgorithm::kHalvingDoubling,
        CollectiveAlgorithm::kRecursiveDoubling}) {
    for (const int size : {2, 3, 6, 8, 13}) {
      double messages = 0, values = 0;
      for (Rank rank = 0; rank < size; ++rank) {
        const auto program =
            *CompileCollective(CollectiveOp::kAllReduce, algorithm, size, rank, kValues, 1 << 18);
        messages += static_cast<double>(program->messages) / size;
        values += static_cast<double>(program->values_sent) / size;
      }
      const std::string name(CollectiveAlgorithmName(algorithm));
      const CollectiveCost cost =
          *Fabric(Plain().network, size).Cost({Collective::kAllReduce, kValues, name});
      EXPECT_NEAR(cost.messages, messages, 1e-6) << name << size;
      EXPECT_NEAR(cost.bytes, 4 * values, 1e-3) << name << size;
    }
  }
}

TEST(Simulator, StepTimesAreThoseWorkedOutByHand) {
  const std::vector<std::tuple<std::string, Sets, double>> cases = {
      {"none", {}, 1},
      {"allreduce", {}, 1 + 1.5},
      {"allreduce", {"network.latency=100ms"}, 1 + 1.5 + 6 * 0.1},
      {"allreduce", {"network.message_overhead=100ms"}, 1 + 1.5 + 6 * 0.1},
      {"allreduce", {"exchange.encoding=bf16"}, 1 + 0.75},
      {"allreduce", {"exchange.collective=recursive-doubling"}, 1 + 2},
      // Four workers have two partners, and a ring has one.
      {"allreduce", {"exchange.collective=halving-doubling", "network.collision_cost=1"}, 1 + 2.25},
      {"allreduce", {"network.collision_cost=1"}, 1 + 1.5},
      {"sgp", {"network.collision_cost=1", "network.switch_cost=20%"}, 1 + 1.5},
      {"gossip-grad", {"network.collision_cost=1", "network.switch_cost=20%"}, 1 + 1.1},
      // A ring leaves each host and rack once.
      {"allreduce", {"workers_per_host=2"}, 1 + 1.5},
      {"allreduce", {"hosts_per_rack=2", "network.uplink_bandwidth=2MB/s"}, 1 + 3},
      // Only the gather is exact.
      {"reduce-scatter", {"exchange.encoding=bf16"}, 1 + 0.375 + 0.75},
      {"local-sgd", {}, 1 + 1.5 / 8},
      {"periodic-average", {}, 1 + 3.0 / 2},
      {"cocod", {}, 1},
      {"cocod", {"exchange.period=1"}, 1.5},
      {"easgd", {"exchange.asynchronous=false"}, 1 + 0.5 / 4},
      {"gossip-grad", {}, 2},
      // The second half leaves a third of a step before the end, and the first half behind it.
      {"gossip-grad", {"model.layers=2"}, 2 - 1.0 / 3},
      {"gossip-grad", {"exchange.overlap=step"}, 1},
      {"gossip-grad", {"exchange.overlap=step", "exchange.partners=3"}, 1 + 2},
      {"allreduce", {"exchange.partners=3"}, 1 + 1.5},
      {"gossip-grad", {"exchange.overlap=step", "exchange.payload=weights-momentum"}, 2},
      // Of the three vectors beside the step, one is hidden. The update follows.
      {"gossip-grad", {"exchange.payload=weights-momentum"}, 3 + 1},
      {"gossip-grad",
       {"exchange.payload=weights-momentum", "exchange.encoding=int8"},
       1 + 4.25 / 32},
      {"gossip-grad", {"exchange.fragments=4", "network.bandwidth=0.5MB/s"}, 2},
      {"gossip-grad", {"exchange.average_every=10"}, 2 + 3.0 / 10},
      // Both workers of a host use its link.
      {"gossip-grad", {"workers_per_host=2", "exchange.schedule=hierarchical"}, 3},
      {"sgp", {"network.latency=100ms"}, 2.1},
      {"d-psgd", {}, 2},
      {"d-psgd", {"workers_per_host=4", "network.host_bandwidth=4MB/s"}, 2},
  };
  for (const auto& [algorithm, sets, seconds] : cases) {
    EXPECT_NEAR(Step(algorithm, 4, sets), seconds, 1e-3)
        << algorithm << ::testing::PrintToString(sets);
  }
}

TEST(Simulator, GossipCostsTheSameAtAnySizeAndARingDoesNot) {
  const Sets sets = {"network.latency=1ms"};
  EXPECT_NEAR(Step("gossip-grad", 8192, sets), Step("gossip-grad", 8, sets), 1e-6);
  EXPECT_NEAR(Step("allreduce", 8192, sets), 1 + 2 * 8191 * (1.0 / 8192 + 1e-3), 1e-6);
}

TEST(Simulator, TrafficOfLeNetIsThatOfRealJobs) {
  const Cluster cluster = ParseCluster(R"({model: {name: lenet}, compute: {flops: 10G},
                                    network: {bandwidth: 1Gbps, latency: 0}})")
                              .cluster;
  // docs/benchmarks/quality.md#built-in-jobs
  const Simulation simulation = Simulate(cluster, {"gossip-grad", "allreduce"}, {16}, 1);
  ASSERT_EQ(simulation.results.size(), 2);
  EXPECT_DOUBLE_EQ(simulation.results[0].bytes_per_step, 1'724'480);
  EXPECT_DOUBLE_EQ(simulation.results[0].messages_per_step, 3);
  EXPECT_DOUBLE_EQ(simulation.results[1].bytes_per_step, 3'233'400);
  EXPECT_DOUBLE_EQ(simulation.results[1].messages_per_step, 30);
}

TEST(Simulator, HybridSendsWhatItsFormulaSays) {
  Cluster cluster = ParseCluster(R"({model: {name: cd-dnn, batch_size: 64}, compute: {flops: 1T},
                                    network: {bandwidth: 1Gbps, latency: 0}})")
                        .cluster;
  HybridModel dense = {.layers = {}, .parameters = cluster.model.parameters};
  for (const ProfileBlock& block : cluster.model.blocks) {
    dense.layers.emplace_back(block.dense.value()).rows = 64;
  }
  const HybridGroups groups = BestHybridGroups(dense, 16);
  const Prediction hybrid = *Predict(cluster, "hybrid", 16, 1);
  EXPECT_GT(groups.size, 1);
  EXPECT_EQ(hybrid.group_size, groups.size);
  EXPECT_NEAR(hybrid.bytes_per_step / groups.bytes(), 1, 1e-4);
  EXPECT_LT(hybrid.step_seconds, Predict(cluster, "allreduce-layerwise", 16, 1)->step_seconds / 2);
  cluster.exchange.group_size = 3;
  EXPECT_EQ(Predict(cluster, "hybrid", 12, 1).value_or(hybrid).group_size, 3);
  EXPECT_THAT(Predict(cluster, "hybrid", 16, 1).status().ToString(), HasSubstr("does not divide"));
  EXPECT_TRUE(Predict(cluster, "allreduce", 16, 1).ok());
}

TEST(Simulator, SpreadCostsMostWhereAllWait) {
  const Sets sets = {"compute.spread=20%", "network.bandwidth=1TB/s"};
  // The mean of the larger of two such times is 2 Phi(sigma / sqrt(2)).
  EXPECT_NEAR(Step("allreduce", 2, sets), 1.111, 0.03);
  EXPECT_GT(Step("allreduce", 256, sets), Step("gossip-grad", 256, sets) + 0.2);
  EXPECT_GT(Step("gossip-grad", 256, sets), Step("gosgd", 256, sets) + 0.1);
  EXPECT_EQ(On("sgp", 8, sets, 7).step_seconds, On("sgp", 8, sets, 7).step_seconds);
  EXPECT_NE(On("sgp", 8, sets, 7).step_seconds, On("sgp", 8, sets, 8).step_seconds);
}

TEST(Simulator, AStragglerSetsThePaceUnlessOthersTakeItsSamples) {
  Sets sets = {"stragglers.count=1", "stragglers.slowdown=4", "network.bandwidth=1TB/s",
               "model.batch_size=32"};
  EXPECT_NEAR(Step("gosgd", 4, sets), 4, 1e-3);
  for (const char* algorithm : {"allreduce", "gossip-grad", "d-psgd", "cocod"}) {
    const Prediction result = On(algorithm, 4, sets);
    EXPECT_NEAR(result.step_seconds, 1, 1e-3) << algorithm;
    EXPECT_NEAR(result.speedup(), 3.25, 1e-2) << algorithm;
    EXPECT_EQ(result.samples_per_step, 3.25 * 32) << algorithm;
  }
  sets.insert(sets.end(),
              {"exchange.adaptive_deadline=false", "exchange.proportional_batches=true"});
  EXPECT_NEAR(Step("gossip-grad", 4, sets), 4, 1e-3);
  EXPECT_NEAR(Step("cocod", 4, sets), 4 / 3.25, 1e-3);
}

TEST(Simulator, AllWorkersMayBeStragglersButNoMore) {
  EXPECT_NEAR(Step("cocod", 4, {"stragglers.share=100%", "exchange.proportional_batches=true"}), 2,
              1e-6);
  EXPECT_THAT(Predict(Plain({"stragglers.count=3", "stragglers.share=50%"}), "cocod", 4, 1)
                  .status()
                  .ToString(),
              HasSubstr("more stragglers than workers"));
}

TEST(Simulator, FastWorkersFillAGlobalBatch) {
  Cluster cluster = Plain({"stragglers.count=1", "stragglers.slowdown=4", "network.bandwidth=1TB/s",
                           "model.batch_size=32"});
  cluster.global_batch = 13 * 16;
  const absl::StatusOr<Prediction> result = Predict(cluster, "allreduce", 4, 1);
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(result->samples_per_step, 13 * 16);
  EXPECT_NEAR(result->step_seconds, 2, 1e-3);
}

TEST(Simulator, AnExactAverageWaitsForTheSlowest) {
  const Sets sets = {"compute.spread=20%", "network.bandwidth=1TB/s", "exchange.average_every=1"};
  for (const char* algorithm : {"gosgd", "gossip-grad"}) {
    EXPECT_NEAR(Step(algorithm, 64, sets), Step("allreduce", 64, sets), 1e-3) << algorithm;
  }
}

TEST(Simulator, EachMethodPaysItsOwnRecovery) {
  const Sets sets = {"failures.host_mtbf=400s", "failures.detection=5s"};
  // One failure in 100 s; two views of 1 s each.
  EXPECT_NEAR(Step("gosgd", 4, sets), 1.02, 1e-6);
  EXPECT_NEAR(Step("gossip-grad", 4, sets), 2 * (1 + (2 + 5 - 2 * 2) / 100.0), 1e-6);
  EXPECT_NEAR(Step("allreduce", 4, sets), 2.5 * (1 + (2 + 5 + 2.5 + 2 * 3) / 100), 1e-6);
}

TEST(Simulator, TheChoiceSkipsWhatCannotRunOrKeepUp) {
  const Simulation simulation = Simulate(Plain({"workers=6", "exchange.schedule=hypercube"}),
                                         {"none", "ad-psgd", "gossip-grad", "allreduce"}, {}, 1);
  ASSERT_EQ(simulation.skipped.size(), 1);
  EXPECT_EQ(simulation.skipped[0].workers, 6);
  EXPECT_TRUE(simulation.results[1].saturated);
  const Prediction* fastest = Fastest(simulation, /*every_step_only=*/false);
  ASSERT_NE(fastest, nullptr);
  EXPECT_EQ(fastest->algorithm, "allreduce");
  EXPECT_EQ(fastest->workers, 6);
}

}  // namespace
}  // namespace gg::simulator
