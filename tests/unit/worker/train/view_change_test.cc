// SPDX-License-Identifier: Apache-2.0
//
// Jobs that lose a worker in the middle of an epoch, go on, and take another one in: by every method and schedule.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange_use.h"
#include "tests/unit/worker/train/reading_network.h"
#include "tests/unit/worker/train/view_jobs.h"
#include "worker/exchange/schedule_of.h"

namespace gg {
namespace {

struct Method {
  std::string name;
  std::function<void(JobSpec&)> set;
};

void PrintTo(const Method& method, std::ostream* out) {
  *out << method.name;
}

std::vector<Method> Methods() {
  std::vector<Method> methods;
  for (const char* name :
       {"allreduce", "allreduce-layerwise", "reduce-scatter", "periodic-average", "local-sgd",
        "cocod", "sign-mean", "d-psgd", "sgp", "gosgd", "ad-psgd", "none"}) {
    methods.push_back({name, [name](JobSpec& spec) { spec.exchange.algorithm = name; }});
  }
  for (const bool asynchronous : {false, true}) {
    methods.push_back({asynchronous ? "easgd_async" : "easgd", [asynchronous](JobSpec& spec) {
                         spec.exchange.algorithm = "easgd";
                         spec.exchange.asynchronous = asynchronous;
                       }});
  }
  for (const char* schedule :
       {"dissemination", "hypercube", "ring", "exponential", "random", "hierarchical"}) {
    methods.push_back({std::string("gossip_") + schedule,
                       [schedule](JobSpec& spec) { spec.exchange.schedule = schedule; }});
  }
  for (const char* overlap : {"none", "step"}) {
    methods.push_back({std::string("gossip_overlap_") + overlap,
                       [overlap](JobSpec& spec) { spec.exchange.overlap = overlap; }});
  }
  methods.push_back({"gossip_gradients", [](JobSpec& spec) {
                       spec.exchange.payload = "gradients";
                       spec.exchange.average_every = 5;
                     }});
  return methods;
}

class ViewChange : public ::testing::TestWithParam<Method> {
 protected:
  static void Adjust(JobSpec& spec) {
    // What has come by then does not come; nothing else waits for so long.
    spec.exchange.deadline_seconds = 2;
    GetParam().set(spec);
    if (spec.exchange.algorithm != "gossip-grad") spec.exchange.period = 3;
  }
};

// How often each sample was read in each epoch by those who were there at its end.
using Ledger = std::vector<std::map<int32_t, int>>;

Ledger LedgerOf(const std::vector<std::unique_ptr<ViewWorker>>& workers, size_t epochs) {
  Ledger ledger(epochs);
  for (const auto& worker : workers) {
    const auto& network = static_cast<const ReadingNetwork&>(*worker->network);
    for (size_t s = 0; s < worker->stays.size(); ++s) {
      const Stay& stay = worker->stays[s];
      const size_t end =
          s + 1 < worker->stays.size() ? worker->stays[s + 1].seen : network.read.size();
      // Of who is gone only the epochs before its last one count.
      const uint64_t last = network.steps.back() / worker->stays.back().steps_per_epoch;
      for (size_t i = stay.seen; i < end; ++i) {
        const uint64_t epoch = network.steps[i] / stay.steps_per_epoch;
        if (worker->finished || epoch < last) ++ledger.at(epoch)[network.read[i]];
      }
    }
  }
  return ledger;
}

ViewJob ReadingJob() {
  ViewJob job;
  job.spec.data.mean = {0};
  job.spec.data.stddev = {1};
  job.spec.train.epochs = 5;
  job.spec.train.batch_size = 4;
  job.spec.train.seed = 3;
  job.data = {NumberedDataset(240), NumberedDataset(5)};
  job.make_network = [](Device& device, int, int64_t batch) {
    return std::make_unique<ReadingNetwork>(device, batch);
  };
  job.seen = [](Network& network) { return static_cast<ReadingNetwork&>(network).read.size(); };
  return job;
}

void ExpectWholeEpochs(const ViewJob& job,
                       const std::vector<std::unique_ptr<ViewWorker>>& workers) {
  const Ledger ledger = LedgerOf(workers, static_cast<size_t>(job.spec.train.epochs));
  const int64_t total = job.data.train->size();
  // In each view an epoch's last batches are filled up, and a step may be broken off.
  const int64_t more = static_cast<int64_t>(workers.size() * (job.changes.size() + 1)) * 2 *
                       job.spec.train.batch_size;
  for (size_t e = 0; e < ledger.size(); ++e) {
    EXPECT_EQ(ledger[e].size(), static_cast<size_t>(total)) << "epoch " << e;
    int64_t read = 0;
    for (const auto& [sample, times] : ledger[e]) read += times;
    EXPECT_LE(read, total + more) << "epoch " << e;
  }
}

TEST_P(ViewChange, ThoseWhoGoOnReadEverySampleOfEveryEpoch) {
  ViewJob job = ReadingJob();
  Adjust(job.spec);
  job.changes = {{.after_steps = 20, .dies = 2}, {.after_steps = 12, .joins = 1}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const int number : {0, 1, 3, 4}) {
    const ViewWorker& worker = *workers[static_cast<size_t>(number)];
    EXPECT_TRUE(worker.finished) << number << ": " << worker.status;
    EXPECT_EQ(worker.result.steps, 5u * 15u);
    EXPECT_EQ(worker.result.model_checksum, workers[0]->result.model_checksum);
  }
  EXPECT_FALSE(workers[2]->finished);
  ExpectWholeEpochs(job, workers);
}

TEST(TunedViews, DivideEachStepByShareAndReadEachSampleOncePerEpoch) {
  ViewJob job = ReadingJob();
  job.spec.data.exchange = "ring";
  job.changes = {{.after_steps = 20, .tuning = {.shares = {64, 64, 16, 64}, .encoding = "int8"}}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const auto& worker : workers) {
    EXPECT_TRUE(worker->finished) << worker->status;
    EXPECT_EQ(worker->result.steps, 5u * 19u);  // 240 samples in steps of 13
    EXPECT_EQ(worker->result.model_checksum, workers[0]->result.model_checksum);
    EXPECT_THAT(worker->recorder.troubles, testing::IsEmpty());
  }
  ExpectWholeEpochs(job, workers);
  // The slow worker owns 18 samples at a time, and the ring brings it others for each epoch.
  const auto& slow = static_cast<ReadingNetwork&>(*workers[2]->network);
  EXPECT_EQ(slow.batch_size(), 1);
  EXPECT_GT(std::set(slow.read.end() - 2 * 19, slow.read.end()).size(), 30u);
}

TEST(TunedViews, LeaveNoSampleUnreadWhenSharesComeChangeAndGo) {
  ViewJob job = ReadingJob();
  job.spec.train.epochs = 30;
  job.changes = {{.after_steps = 7, .tuning = {.shares = {64, 1, 64, 30}}},
                 {.after_steps = 40, .tuning = {.shares = {20, 64, 64, 64}, .fragments = 2}},
                 {.after_steps = 10, .tuning = {.overlap = "step", .ring_paused = true}},
                 {.after_steps = 3}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  std::map<int32_t, int> times;
  for (const auto& worker : workers) {
    EXPECT_TRUE(worker->finished) << worker->status;
    for (const int32_t id : static_cast<ReadingNetwork&>(*worker->network).read) ++times[id];
  }
  ASSERT_EQ(times.size(), 240u);
  for (const auto& [id, count] : times) EXPECT_GE(count, 30) << "sample " << id;
}

TEST_P(ViewChange, WhoIsPastTheLastStepOnlyCompletesAgain) {
  ViewJob job = ReadingJob();
  Adjust(job.spec);
  // The others wait for it in the closing average, or have its last step before them.
  job.changes = {{.after_steps = 5 * 15, .dies = 1}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const int number : {0, 2, 3}) {
    const ViewWorker& worker = *workers[static_cast<size_t>(number)];
    EXPECT_TRUE(worker.finished) << number << ": " << worker.status;
    EXPECT_EQ(worker.result.steps, 5u * 20u);
    EXPECT_GE(worker.result.samples, 5u * 15u * 4u - 4u);
    EXPECT_EQ(worker.result.model_checksum, workers[0]->result.model_checksum);
  }
}

// What is shown of partners is computed from what one of the workers has said of it.
TEST_P(ViewChange, WhomTheyMeetFollowsFromWhatEachReports) {
  ViewJob job = ReadingJob();
  Adjust(job.spec);
  job.changes = {{.after_steps = 7, .joins = 2}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  const int size = static_cast<int>(workers.size());
  View view;  // as RunViews makes it
  for (int rank = 0; rank < size; ++rank) {
    view.members.push_back({absl::StrCat("w", rank), ""});
    view.members.back().topology = {{"host", absl::StrCat(rank / 2)}};
  }
  const ExchangeSpec exchange = ExchangeOf(job.spec.exchange, 0, size, &view).spec;
  for (Rank rank = 0; rank < size; ++rank) {
    const TrainProgress& last = workers[static_cast<size_t>(rank)]->recorder.progress.back();
    ASSERT_EQ(last.pairing.has_value(), IsUsed(exchange, "spec.exchange.schedule"));
    if (!last.pairing.has_value()) continue;
    const Pairing& pairing = *last.pairing;
    EXPECT_NE(pairing.seed, job.spec.train.seed) << "they draw anew in each view";
    const auto schedule = ScheduleOf(exchange, pairing.seed, size, &view);
    ASSERT_TRUE(schedule.ok()) << schedule.status();
    const uint64_t round = pairing.round + (last.step - 1 - pairing.first_step);
    EXPECT_EQ(last.partners, (*schedule)->At(rank, round)) << "rank " << rank;
    EXPECT_EQ(pairing.seed, workers[0]->recorder.progress.back().pairing->seed);
  }
}

// Trains a real network.
ViewJob LearningJob(const std::function<void(JobSpec&)>& adjust) {
  ViewJob job;
  job.spec = SmallJob();
  job.spec.train.epochs = 12;
  job.spec.learning_rate.base = 0.1;
  adjust(job.spec);
  job.data = Load(job.spec);
  job.make_network = [spec = job.spec](Device& device, int number, int64_t) {
    return Build(device, spec, number);
  };
  return job;
}

TEST_P(ViewChange, TheLossKeepsFalling) {
  ViewJob job = LearningJob(Adjust);
  job.changes = {{.after_steps = 6, .dies = 0}, {.after_steps = 7, .joins = 1}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const int number : {1, 2, 3, 4}) {
    const ViewWorker& worker = *workers[static_cast<size_t>(number)];
    ASSERT_TRUE(worker.finished) << number << ": " << worker.status;
    const auto& epochs = worker.recorder.epochs;
    EXPECT_EQ(epochs.back().epoch, 12u);
    EXPECT_LT(epochs.back().train_loss, 1.3) << "of ln 4 = 1.39 for guessing";
    if (number < 4) {
      EXPECT_LT(epochs.back().train_loss, epochs.front().train_loss);
    }
    EXPECT_GT(worker.result.replica_accuracy, 0.3) << "of 0.25 for guessing";
    EXPECT_EQ(worker.weights, workers[1]->weights);
  }
}

TEST_P(ViewChange, AMemberWhoseModelIsSpoiltGetsThatOfAnother) {
  if (GetParam().name == "reduce-scatter")
    GTEST_SKIP() << "each worker updates a part of all models";
  ViewJob job = LearningJob(Adjust);
  job.changes = {{.after_steps = 6, .sickens = 2}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const auto& worker : workers) {
    ASSERT_TRUE(worker->finished) << worker->status;
    EXPECT_LT(worker->recorder.epochs.back().train_loss, 1.3) << "of ln 4 = 1.39 for guessing";
    EXPECT_EQ(worker->weights, workers[0]->weights);
  }
}

TEST_P(ViewChange, WhatWasLearntApartIsMerged) {
  ViewJob job = LearningJob(Adjust);
  job.changes = {{.after_steps = 6, .misses = 3}, {.after_steps = 9}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(HasFailure());
  for (const auto& worker : workers) {
    ASSERT_TRUE(worker->finished) << worker->status;
    EXPECT_LT(worker->recorder.epochs.back().train_loss, 1.3) << "of ln 4 = 1.39 for guessing";
    EXPECT_EQ(worker->weights, workers[0]->weights);
    const auto& incidents = worker->recorder.incidents;
    EXPECT_EQ(
        std::count_if(incidents.begin(), incidents.end(),
                      [](const PartnerIncident& i) { return i.reason == IncidentKind::kMerged; }),
        1);
  }
}

INSTANTIATE_TEST_SUITE_P(Methods, ViewChange, ::testing::ValuesIn(Methods()),
                         [](const auto& suite) {
                           std::string name = suite.param.name;
                           std::replace(name.begin(), name.end(), '-', '_');
                           return name;
                         });

// What the optimizer has learnt of the gradients goes along, or all begin without it.
TEST(ViewChanges, OptimizersWithStateGoOn) {
  for (const char* algorithm : {"gossip-grad", "allreduce", "reduce-scatter"}) {
    for (const char* optimizer : {"adam", "sgd-pytorch"}) {
      SCOPED_TRACE(absl::StrCat(algorithm, " ", optimizer));
      ViewJob job = LearningJob([&](JobSpec& spec) {
        spec.exchange.algorithm = algorithm;
        spec.exchange.deadline_seconds = 2;
        spec.optimizer.name = optimizer;
        if (spec.optimizer.name == "adam") spec.learning_rate.base = 0.01;
      });
      const double undisturbed = RunViews(job)[0]->recorder.epochs.back().train_loss;
      job.changes = {{.after_steps = 9, .dies = 1}, {.after_steps = 9, .joins = 1}};
      const auto workers = RunViews(job);
      ASSERT_FALSE(::testing::Test::HasFailure());
      for (const int number : {0, 2, 3, 4}) {
        const ViewWorker& worker = *workers[static_cast<size_t>(number)];
        ASSERT_TRUE(worker.finished) << worker.status;
        EXPECT_LT(worker.recorder.epochs.back().train_loss, 1.25 * undisturbed + 0.2);
        EXPECT_EQ(worker.weights, workers[0]->weights);
      }
    }
  }
}

TEST(ViewChanges, TheLastOfAGroupCountsForAllThatItHasReadSinceItParted) {
  for (const char* algorithm : {"gossip-grad", "d-psgd"}) {
    SCOPED_TRACE(algorithm);
    ViewJob job = LearningJob([&](JobSpec& spec) {
      spec.exchange.algorithm = algorithm;
      spec.exchange.deadline_seconds = 1;
      spec.data.exchange = "none";
      spec.train.epochs = 30;
    });
    job.size = 3;
    // Two read for 60 steps while one trains alone for 30. Then one of the two is left.
    constexpr uint64_t kTogether = 60;
    job.changes = {{.after_steps = 12, .misses = 2, .alone = 30},
                   {.after_steps = kTogether, .dies = 0}};
    const auto workers = RunViews(job);
    ASSERT_FALSE(::testing::Test::HasFailure());
    const std::vector<Stay>&last = workers[1]->stays, &loner = workers[2]->stays;
    const uint64_t parted = std::min(last[0].samples, workers[0]->stays[0].samples);
    const auto of_who_died = kTogether * static_cast<uint64_t>(job.spec.train.batch_size);
    const auto of_two = static_cast<double>(last[1].samples - last[0].samples + of_who_died);
    const auto of_one = static_cast<double>(loner[0].samples - parted);
    // The average lies between the models, as much nearer to one as that counts for more. Late exchanges make a small difference.
    ASSERT_GT(last.back().distance, 0);
    EXPECT_NEAR(loner.back().distance / last.back().distance / (of_two / of_one), 1, 0.25);
  }
}

TEST(ViewChanges, ALimitOfStepsCountsAsIfTheWorkersHadAlwaysBeenSoMany) {
  ViewJob job = ReadingJob();
  job.spec.exchange.deadline_seconds = 2;
  job.spec.train.max_steps = 25;
  job.changes = {{.after_steps = 12, .dies = 1}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(::testing::Test::HasFailure());
  for (const int number : {0, 2, 3}) {
    const ViewWorker& worker = *workers[static_cast<size_t>(number)];
    EXPECT_TRUE(worker.finished) << worker.status;
    EXPECT_EQ(worker.result.steps, 25u);
    // More than that where it went on before it heard of the loss: then it reads some of the lost worker's part.
    EXPECT_GE(worker.result.samples, 4u * 23u);
    EXPECT_LE(worker.result.samples, 4u * 50u);
  }
}

TEST(ViewChanges, TheLastOneFinishesAlone) {
  for (const char* algorithm : {"gossip-grad", "allreduce"}) {
    SCOPED_TRACE(algorithm);
    ViewJob job = ReadingJob();
    job.spec.exchange.algorithm = algorithm;
    job.spec.exchange.deadline_seconds = 2;
    job.changes = {{.after_steps = 17, .dies = 0},
                   {.after_steps = 1, .dies = 3},
                   {.after_steps = 9, .dies = 1}};
    const auto workers = RunViews(job);
    ASSERT_FALSE(::testing::Test::HasFailure());
    EXPECT_TRUE(workers[2]->finished) << workers[2]->status;
    EXPECT_EQ(workers[2]->result.steps, 5u * 60u);
    ExpectWholeEpochs(job, workers);
  }
}

TEST(ViewChanges, BatchesOfDifferentSizesStayWithTheirWorkers) {
  ViewJob job = ReadingJob();
  job.spec.exchange.algorithm = "cocod";
  job.spec.data.exchange = "none";
  job.spec.exchange.proportional_batches = true;
  job.batches = {7, 1, 5, 3};
  job.changes = {{.after_steps = 20, .dies = 1}};
  const auto workers = RunViews(job);
  ASSERT_FALSE(::testing::Test::HasFailure());
  for (const int number : {0, 2, 3}) {
    const ViewWorker& worker = *workers[static_cast<size_t>(number)];
    EXPECT_TRUE(worker.finished) << worker.status;
    EXPECT_EQ(worker.result.steps, 5u * 16u);  // 240 samples in steps of 15
  }
  ExpectWholeEpochs(job, workers);
}

}  // namespace
}  // namespace gg
