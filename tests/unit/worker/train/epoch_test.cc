// SPDX-License-Identifier: Apache-2.0
//
// Which samples the training loop reads: over all workers every sample once per epoch, with the
// sample ring and without, for any number of workers; where the last batches have to be filled up,
// the filling alone is read twice.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kernels/reference/reference_device.h"
#include "tests/support/inproc_peers.h"
#include "tests/unit/worker/train/borrowed_engine.h"
#include "tests/unit/worker/train/reading_network.h"
#include "worker/engine/open_epochs.h"
#include "worker/train/trainer.h"

namespace gg {
namespace {

class SilentReporter : public Reporter {
 public:
  void OnProgress(const TrainProgress&) override {}
  void OnEpoch(const EpochSummary&) override {}
  void OnIncident(const PartnerIncident& incident) override { ADD_FAILURE() << incident.detail; }
  void OnRingTrouble(uint64_t, const absl::Status& why) override { ADD_FAILURE() << why; }
  void OnBadRecord(uint64_t, const std::string& detail) override { ADD_FAILURE() << detail; }
};

// Follows what a worker holds from trade to trade.
class FollowingWitness : public SampleWitness {
 public:
  void OnShared(absl::Span<const int64_t>) override {}
  void OnEntered(uint64_t epoch) override { EXPECT_EQ(epoch, 0u); }
  void OnDealt(uint64_t epoch, const SampleSet& known, absl::Span<const SampleId> part) override {
    EXPECT_EQ(epoch, ended);
    EXPECT_EQ(known.count(), 0);
    const std::multiset<SampleId> dealt(part.begin(), part.end());
    if (epoch == 0) held_ = dealt;
    EXPECT_EQ(held_, dealt);
  }
  void OnRead(absl::Span<const int64_t>, absl::Span<const SampleId> samples) override {
    for (const SampleId id : samples) read.push_back(static_cast<int32_t>(id));
  }
  void OnTraded(SampleId given, SampleId taken) override {
    EXPECT_FALSE(held_.extract(given).empty());
    held_.insert(taken);
  }
  void OnEnded() override { ++ended; }

  std::vector<int32_t> read;
  uint64_t ended = 0;

 private:
  std::multiset<SampleId> held_;
};

BorrowedEngine ReadingEngine(const JobSpec& spec, int64_t total, Device& device, Network& network) {
  return {spec, device, network, NumberedDataset(total), NumberedDataset(3)};
}

TrainerContext ReadingContext(const JobSpec& spec, Workload& engine, PeerGroup& group,
                              Reporter& reporter) {
  TrainerContext context;
  context.view.spec = spec;
  context.view.size = group.view().size();
  context.view.rank = group.self();
  context.workload = &engine;
  context.view.group = &group;
  context.view.clock = &RealClock();
  context.view.metrics = &NullMetricSink();
  context.view.reporter = &reporter;
  return context;
}

// What each worker has read, in order.
std::vector<std::vector<int32_t>> Train(const JobSpec& spec, int64_t total, int size) {
  std::vector<std::unique_ptr<Device>> devices;
  std::vector<std::unique_ptr<ReadingNetwork>> networks;
  for (Rank r = 0; r < size; ++r) {
    devices.push_back(MakeReferenceDevice());
    networks.push_back(std::make_unique<ReadingNetwork>(*devices.back(), spec.train.batch_size));
  }
  InprocPeers peers(size);
  peers.Run([&](Rank r) {
    SilentReporter reporter;
    FollowingWitness witness;
    ReadingNetwork& network = *networks[static_cast<size_t>(r)];
    BorrowedEngine engine = ReadingEngine(spec, total, *devices[static_cast<size_t>(r)], network);
    TrainerContext context = ReadingContext(spec, engine, peers.group(r), reporter);
    context.view.witness = &witness;
    auto trainer = Trainer::Make(context);
    ASSERT_TRUE(trainer.ok()) << trainer.status();
    const auto result = (*trainer)->Run();
    ASSERT_TRUE(result.ok()) << result.status();
    EXPECT_EQ(witness.ended, static_cast<uint64_t>(spec.train.epochs));
    EXPECT_EQ(witness.read, network.read);
  });
  peers.Close();
  std::vector<std::vector<int32_t>> read;
  for (const auto& network : networks) read.push_back(network->read);
  return read;
}

class Epochs : public ::testing::TestWithParam<std::tuple<int, const char*>> {
 protected:
  // Times each sample was read, over all workers, by epoch.
  static std::vector<std::map<int32_t, int>> Count(const std::vector<std::vector<int32_t>>& read,
                                                   size_t epochs) {
    std::vector<std::map<int32_t, int>> count(epochs);
    for (const auto& labels : read) {
      const size_t length = labels.size() / epochs;
      for (size_t i = 0; i < labels.size(); ++i) ++count[i / length][labels[i]];
    }
    return count;
  }
  static JobSpec Spec() {
    JobSpec spec;
    spec.data.mean = {0};
    spec.data.stddev = {1};
    spec.data.exchange = std::get<1>(GetParam());
    spec.train.epochs = 5;
    spec.train.batch_size = 4;
    spec.train.seed = 3;
    spec.exchange.deadline_seconds = 60;
    return spec;
  }
  static int size() { return std::get<0>(GetParam()); }
};

TEST_P(Epochs, EverySampleIsReadOnceInEachByAllWorkersTogether) {
  const int64_t total = 4 * 6 * size();
  const auto epochs = Count(Train(Spec(), total, size()), 5);
  for (size_t e = 0; e < epochs.size(); ++e) {
    EXPECT_EQ(epochs[e].size(), static_cast<size_t>(total)) << "epoch " << e;
    for (const auto& [sample, times] : epochs[e]) {
      EXPECT_EQ(times, 1) << "sample " << sample << " in epoch " << e;
    }
  }
}

TEST_P(Epochs, FillingUpTheLastBatchesLeavesNoSampleOut) {
  for (const int64_t total : {int64_t{size()}, int64_t{7} * size() + 1, int64_t{67}}) {
    const auto epochs = Count(Train(Spec(), total, size()), 5);
    const int64_t read = size() * 4 * StepsPerEpoch(total, size(), 4);
    for (size_t e = 0; e < epochs.size(); ++e) {
      EXPECT_EQ(epochs[e].size(), static_cast<size_t>(total)) << "epoch " << e;
      int64_t sum = 0;
      for (const auto& [sample, times] : epochs[e]) sum += times;
      EXPECT_EQ(sum, read);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(SizesAndExchanges, Epochs,
                         ::testing::Combine(::testing::Values(1, 2, 3, 5),
                                            ::testing::Values("ring", "none")),
                         [](const auto& suite) {
                           return absl::StrCat("p", std::get<0>(suite.param), "_",
                                               std::get<1>(suite.param));
                         });

class LeavesAfterAnEpoch : public SilentReporter {
 public:
  void OnEpoch(const EpochSummary&) override { trainer->LeaveView(); }
  void OnRingTrouble(uint64_t, const absl::Status&) override {}
  void OnBadRecord(uint64_t, const std::string& detail) override { ADD_FAILURE() << detail; }
  Trainer* trainer = nullptr;
};

constexpr int64_t kSamplesOfTwo = 16;

// One of two on a ring comes to the end of the first epoch, while the other does nothing.
void ExpectFirstEpochOpen(const std::optional<Standing>& standing) {
  JobSpec spec;
  spec.data.mean = {0};
  spec.data.stddev = {1};
  spec.data.exchange = "ring";
  spec.train.epochs = 3;
  spec.train.batch_size = 4;
  spec.exchange.algorithm = "none";
  spec.exchange.deadline_seconds = 0.01;
  const auto device = MakeReferenceDevice();
  ReadingNetwork network(*device, spec.train.batch_size);
  InprocPeers peers(2);
  LeavesAfterAnEpoch reporter;
  BorrowedEngine engine = ReadingEngine(spec, kSamplesOfTwo, *device, network);
  TrainerContext context = ReadingContext(spec, engine, peers.group(0), reporter);
  context.view.standing = standing;
  context.carried.standing.has_model = {true};
  const auto trainer = Trainer::Make(context);
  ASSERT_TRUE(trainer.ok()) << trainer.status();
  reporter.trainer = trainer->get();
  const TrainingOutcome left = (*trainer)->Run().value();
  ASSERT_EQ(left.kind, TrainingOutcome::Kind::kViewChanged);
  EXPECT_EQ(network.read.size(), 8u);
  EXPECT_EQ(left.state.standing.epoch, 0u);
}

TEST(EpochStaysOpen, WhereANeighbourHangs) {
  ExpectFirstEpochOpen(std::nullopt);
}

TEST(EpochStaysOpen, WhereItsRestTakesAsManyStepsAsAWholeOne) {
  Standing all = Standing{.has_model = {true}, .batches = {4}}.At(0, 2);
  all.has_model[1] = true;
  all.batches[1] = 4;
  all.read.emplace(0, kSamplesOfTwo).first->second.Insert(5);
  ExpectFirstEpochOpen(all);
}

TEST(EpochStaysOpen, UntilALossCanBeKnownHoweverShortEpochsAre) {
  OpenEpochs open;
  absl::Time now = absl::UnixEpoch();
  for (size_t ended = 1; ended <= 50; ++ended)
    EXPECT_EQ(open.Ended(/*known_whole=*/false, now += absl::Seconds(1)), ended);
  EXPECT_EQ(open.Ended(/*known_whole=*/false, now += absl::Hours(1)), 10u);
  EXPECT_EQ(open.Ended(/*known_whole=*/true, now), 0u);
}

}  // namespace
}  // namespace gg
