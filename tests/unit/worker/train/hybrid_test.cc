// SPDX-License-Identifier: Apache-2.0
//
// exchange.algorithm hybrid against allreduce, against its formula, and when members change.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/schedule/hybrid_groups.h"
#include "tests/support/inproc_peers.h"
#include "tests/unit/worker/train/view_jobs.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// No group size but 1 divides the widths.
JobSpec HybridJob(int64_t group_size) {
  JobSpec spec = SmallJob();
  spec.model.hidden = {101, 67};
  spec.train.batch_size = 4;
  spec.train.epochs = 2;
  spec.data.train_samples = 96;
  spec.data.exchange = "none";
  spec.exchange.algorithm = "hybrid";
  spec.exchange.group_size = group_size;
  return spec;
}

std::vector<std::string> GroupNotes(const Recorder& recorder) {
  std::vector<std::string> notes;
  for (const PartnerIncident& incident : recorder.incidents) {
    if (incident.reason == IncidentKind::kGroups) notes.push_back(incident.detail);
  }
  return notes;
}

double LargestDifference(const std::vector<float>& a, const std::vector<float>& b) {
  EXPECT_EQ(a.size(), b.size());
  double largest = 0;
  for (size_t i = 0; i < std::min(a.size(), b.size()); ++i) {
    const double difference = std::abs(a[i] - b[i]);
    if (!(difference <= largest)) largest = difference;  // also NaN
  }
  return largest;
}

void ExpectAsAllReduce(JobSpec spec, int size, double tolerance = 2e-6) {
  const std::vector<WorkerRun> hybrid = RunJob(spec, size);
  EXPECT_THAT(GroupNotes(hybrid[0].recorder), ElementsAre(HasSubstr("split layers: ")));
  spec.exchange.algorithm = "allreduce";
  const std::vector<WorkerRun> plain = RunJob(spec, size);
  EXPECT_LT(LargestDifference(hybrid[0].weights, plain[0].weights), tolerance);
  for (size_t r = 0; r < hybrid.size(); ++r) {
    EXPECT_EQ(hybrid[r].weights, hybrid[0].weights);
    ASSERT_FALSE(plain[r].recorder.epochs.empty());
    ASSERT_EQ(hybrid[r].recorder.epochs.size(), plain[r].recorder.epochs.size());
    EXPECT_NEAR(hybrid[r].recorder.epochs[0].test_loss_sum,
                plain[r].recorder.epochs[0].test_loss_sum, 1e-2);
  }
}

TEST(HybridTraining, EqualsAllReduceForEveryGroupSize) {
  for (const int64_t group_size : {0, 2, 3, 6}) {
    SCOPED_TRACE(group_size);
    JobSpec spec = HybridJob(group_size);
    spec.model.dropout = 0.2;
    spec.exchange.bucket_bytes = group_size == 3 ? 0 : 1 << 20;
    ExpectAsAllReduce(spec, 6);
  }
}

TEST(HybridTraining, EqualsAllReduceForEveryOptimizerThatItTakes) {
  for (const char* name : {"sgd-pytorch", "adam", "adamw"}) {
    SCOPED_TRACE(name);
    JobSpec spec = HybridJob(2);
    spec.optimizer.name = name;
    spec.optimizer.weight_decay = 0.01;
    spec.optimizer.epsilon = 1e-4;  // a smaller one magnifies the rounding of gradients near 0
    spec.learning_rate.base = 0.002;
    ExpectAsAllReduce(spec, 4);
  }
}

TEST(HybridTraining, EqualsAllReduceBehindConvolutionsAndBatchNormOnTheFastestDevice) {
  JobSpec spec = HybridJob(2);
  spec.model.name = "lenet-bn";
  spec.data.shape = {1, 20, 20};
  spec.data.train_samples = 48;
  spec.data.test_samples = 8;
  spec.train.epochs = 1;
  spec.train.deterministic = true;
  spec.learning_rate.base = 0.005;
  spec.workers.device = MakeDevice("onednn", {}).ok() ? "onednn" : "reference";
  ExpectAsAllReduce(spec, 4, 2e-5);
}

TEST(HybridTraining, SendsWhatTheFormulaPredicts) {
  const HybridModel model{
      .layers = {{.inputs = 64, .outputs = 101, .rows = 4, .input_gradient = false},
                 {.inputs = 101, .outputs = 67, .rows = 4},
                 {.inputs = 67, .outputs = 4, .rows = 4}},
      .parameters = 65 * 101 + 102 * 67 + 68 * 4};
  for (const int group_size : {2, 4}) {
    JobSpec spec = HybridJob(group_size);
    spec.exchange.collective = "ring";
    spec.train.evaluate_every_epochs = 0;
    const HybridGroups groups = HybridGroupsOf(model, 4, group_size);
    EXPECT_THAT(groups.split, ElementsAre(true, true, false));
    const std::vector<WorkerRun> runs = RunJob(spec, 4);
    double sent = 0;
    for (const WorkerRun& run : runs) {
      sent += static_cast<double>(run.recorder.epochs.at(0).sent_bytes);
    }
    EXPECT_EQ(sent / 4 / 6, groups.bytes());  // workers, steps of an epoch
    EXPECT_THAT(GroupNotes(runs[0].recorder),
                ElementsAre(HasSubstr(absl::StrCat("sends ", groups.bytes(), " bytes"))));
  }
}

TEST(HybridTraining, SplitsNothingWhereBatchesAreLargerThanLayers) {
  JobSpec spec = HybridJob(0);
  spec.model.hidden = {4};
  spec.train.batch_size = 24;
  const std::vector<WorkerRun> hybrid = RunJob(spec, 2);
  EXPECT_THAT(GroupNotes(hybrid[0].recorder), ElementsAre(HasSubstr("no layer is split")));
  spec.exchange.algorithm = "allreduce-layerwise";
  EXPECT_EQ(hybrid[0].weights, RunJob(spec, 2)[0].weights);
}

// One worker of a first view, for tests that look at how it leaves.
class HybridMember final : public MetricSink {
 public:
  HybridMember(const JobSpec& spec, const Data& data, Device& device, PeerGroup& group)
      : network_(Build(device, spec, group.self())),
        engine_(spec, device, *network_, data.train, data.test),
        trainer_(Trainer::Make({.view = {.spec = spec,
                                         .size = group.view().size(),
                                         .rank = group.self(),
                                         .group = &group,
                                         .clock = &RealClock(),
                                         .metrics = this,
                                         .reporter = &recorder_},
                                .workload = &engine_})
                     .value()) {}

  // It is stopped after `steps`, unless that is 0.
  absl::StatusOr<TrainingOutcome> Run(int steps = 0) {
    steps_left_ = steps;
    return trainer_->Run();
  }
  ParamArena& arena() { return network_->arena(); }

  void Add(CounterId id, double, LabelValues) override {
    if (id == CounterId::kSteps && --steps_left_ == 0) trainer_->Stop(absl::CancelledError("stop"));
  }
  void Set(GaugeId, double, LabelValues) override {}
  void Observe(HistogramId, double, LabelValues) override {}

 private:
  int steps_left_ = 0;
  Recorder recorder_;
  std::unique_ptr<Network> network_;
  BorrowedEngine engine_;
  std::unique_ptr<Trainer> trainer_;
};

TEST(HybridViews, AWorkerNamesTheMemberThatDoesNotAnswer) {
  JobSpec spec = HybridJob(2);
  spec.exchange.collective_seconds = spec.exchange.deadline_seconds = 0.01;
  const std::unique_ptr<Device> device = MakeDevice("reference", {}).value();
  InprocPeers peers(2);
  const auto outcome = HybridMember(spec, Load(spec), *device, peers.group(0)).Run();
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(outcome->cause));
  EXPECT_THAT(std::string(outcome->cause.message()), HasSubstr("from rank 1 ("));
  EXPECT_TRUE(outcome->state.standing.has_model.front()) << "nothing was updated";
}

TEST(HybridViews, AWorkerThatStopsLeavesItsGroupWithEverySlice) {
  const JobSpec spec = HybridJob(3);
  const Data data = Load(spec);
  const std::unique_ptr<Device> device = MakeDevice("reference", {}).value();
  InprocPeers peers(3);
  std::vector<std::vector<float>> first_layers(3);  // weights and momentum
  peers.Run([&](Rank rank) {
    HybridMember member(spec, data, *device, peers.group(rank));
    const auto outcome = member.Run(rank == 2 ? 4 : 0);
    ASSERT_EQ(outcome.ok(), rank != 2) << outcome.status();
    if (outcome.ok()) {
      EXPECT_TRUE(outcome->state.standing.has_model.front());
      EXPECT_GE(outcome->state.standing.updates, 3u);
    }
    ParamArena& arena = member.arena();
    const BlockInfo& block = arena.block(arena.block_count() - 1);
    for (const Flat vector : {arena.weights(), arena.momentum()}) {
      const Flat values = vector.subspan(block.offset, block.count);
      first_layers[rank].insert(first_layers[rank].end(), values.begin(), values.end());
    }
  });
  EXPECT_EQ(first_layers[0], first_layers[2]);
  EXPECT_EQ(first_layers[1], first_layers[2]);
}

ViewJob ChangingHybridJob(int64_t group_size, std::vector<MemberChange> changes) {
  ViewJob job;
  job.spec = HybridJob(group_size);
  job.spec.train.epochs = 8;
  job.spec.train.evaluate_every_epochs = 0;  // which would gather the weights
  job.spec.learning_rate.base = 0.02;
  job.data = Load(job.spec);
  job.make_network = [spec = job.spec](Device& device, int number, int64_t) {
    return Build(device, spec, number);
  };
  job.changes = std::move(changes);
  return job;
}

// The harness stops the worker that "dies", so it can still hand its slices over.
TEST(HybridViews, OneGroupKeepsItsModelWhenAWorkerLeavesAndAnotherJoins) {
  const auto workers = RunViews(
      ChangingHybridJob(4, {{.after_steps = 26, .dies = 2}, {.after_steps = 5, .joins = 1}}));
  ASSERT_FALSE(HasFailure());
  for (const size_t number : {0, 1, 3, 4}) {
    ASSERT_TRUE(workers[number]->finished) << workers[number]->status;
    EXPECT_EQ(workers[number]->weights, workers[0]->weights);
  }
  const std::vector<EpochSummary>& epochs = workers[0]->recorder.epochs;
  EXPECT_LT(epochs.back().train_loss, epochs.front().train_loss);
  EXPECT_THAT(GroupNotes(workers[0]->recorder),
              ElementsAre(HasSubstr("1 group of 4 workers"),
                          AllOf(HasSubstr("group_size 4 does not divide 3 workers"),
                                HasSubstr("1 group of 3 workers")),
                          HasSubstr("1 group of 4 workers")));
}

TEST(HybridViews, AGroupThatDivergesGetsTheModelOfAnother) {
  const auto workers = RunViews(ChangingHybridJob(2, {{.after_steps = 8, .sickens = 2}}));
  ASSERT_FALSE(HasFailure());
  for (const auto& worker : workers) {
    ASSERT_TRUE(worker->finished) << worker->status;
    EXPECT_EQ(worker->weights, workers[0]->weights);
  }
}

}  // namespace
}  // namespace gg
