// SPDX-License-Identifier: Apache-2.0
//
// Runners ordered about by the test in the coordinator's place.
#include "worker/job/job_runner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "platform/affinity.h"
#include "platform/cpu_list.h"
#include "platform/placed_thread.h"
#include "tests/support/thread_cpus.h"
#include "tests/unit/worker/daemon/job_worker.h"

namespace gg {
namespace {

using gossipgrad::v1::WorkerMessage;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(JobRunner, PreparesWaitsForBeginTrainsAndReports) {
  Alone one;
  one.worker.orders().Assign(Assignment(SmallJob(), one.view, 0));
  const WorkerMessage prepared = one.worker.Next();
  ASSERT_TRUE(prepared.has_prepared()) << prepared.ShortDebugString();
  EXPECT_EQ(prepared.prepared().job_id(), "job-1");
  EXPECT_EQ(prepared.prepared().view(), 1u);
  EXPECT_EQ(prepared.prepared().steps_per_epoch(), 12u);
  EXPECT_EQ(prepared.prepared().total_steps(), 24u);
  EXPECT_NE(prepared.prepared().data_fingerprint(), 0u);
  EXPECT_NE(prepared.prepared().model_fingerprint(), 0u);

  one.worker.orders().Begin(BeginOf("job-1", 99));  // of another view: ignored
  one.worker.orders().Begin(BeginOf("job-1", 1));
  EXPECT_EQ(one.worker.Next().epoch().epoch(), 1u);
  EXPECT_EQ(one.worker.Next().epoch().epoch(), 2u);
  const WorkerMessage finished = one.worker.Next();
  ASSERT_TRUE(finished.has_finished()) << finished.ShortDebugString();
  EXPECT_EQ(finished.finished().steps(), 24u);
  EXPECT_EQ(finished.finished().samples(), 24u * 8u);
  EXPECT_EQ(finished.finished().average_samples(), 30u);
  EXPECT_EQ(finished.finished().phase_seconds().size(), 7u);
  EXPECT_EQ(finished.finished().parameter_count(), prepared.prepared().parameter_count());
  EXPECT_THAT(one.worker.Metrics(),
              HasSubstr("gossipgrad_steps_total{train_job=\"small\",worker=\"w0\"} 24"));
}

TEST(JobRunner, SaysWhichOpsRunOnPlainLoops) {
  if (const auto device = MakeDevice("onednn", {}); !device.ok()) GTEST_SKIP() << device.status();
  Alone one;
  JobSpec spec = SmallJob();
  spec.workers.device = "onednn";
  one.worker.orders().Assign(Assignment(spec, one.view, 0, "all-fast"));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  EXPECT_THAT(one.worker.Logged(), Not(HasSubstr("plain loops")));
  spec.model.dropout = 0.5;
  one.worker.orders().Assign(Assignment(spec, one.view, 0, "with-dropout"));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  EXPECT_THAT(one.worker.Logged(), ContainsRegex("runs on plain loops: dropout[^\n]*with-dropout"));
}

TEST(JobRunner, AScheduleThatNobodyGoesByHasNoFingerprint) {
  for (const bool goes_by_it : {true, false}) {
    Alone one;
    JobSpec spec = SmallJob();
    spec.exchange.algorithm = goes_by_it ? "gossip-grad" : "allreduce";
    one.worker.orders().Assign(Assignment(spec, one.view, 0));
    const WorkerMessage prepared = one.worker.Next();
    ASSERT_TRUE(prepared.has_prepared()) << prepared.ShortDebugString();
    EXPECT_EQ(prepared.prepared().schedule_fingerprint() != 0, goes_by_it);
  }
}

TEST(JobRunner, TwoWorkersAgreeAndTrainOneJobAfterTheOther) {
  auto wire = MakeInprocNetwork();
  TestWorker a(*wire, "a"), b(*wire, "b");
  for (uint64_t round = 1; round <= 2; ++round) {
    const std::string job = absl::StrCat("job-", round);
    const View view{round, {a.member(), b.member()}};
    a.orders().Assign(Assignment(SmallJob(), view, 0, job));
    b.orders().Assign(Assignment(SmallJob(), view, 1, job));
    const auto pa = a.NextBut(IsEpoch).prepared(), pb = b.NextBut(IsEpoch).prepared();
    EXPECT_EQ(pa.job_id(), job);
    EXPECT_EQ(pa.schedule_fingerprint(), pb.schedule_fingerprint());
    EXPECT_EQ(pa.data_fingerprint(), pb.data_fingerprint());
    EXPECT_EQ(pa.model_fingerprint(), pb.model_fingerprint());
    a.orders().Begin(BeginOf(job, round));
    b.orders().Begin(BeginOf(job, round));
    const auto fa = a.NextBut(IsEpoch).finished(), fb = b.NextBut(IsEpoch).finished();
    EXPECT_EQ(fa.job_id(), job);
    EXPECT_GT(fa.sent_bytes(), 0u);
    EXPECT_EQ(fa.model_checksum(), fb.model_checksum());
    EXPECT_EQ(fa.average_samples() + fb.average_samples(), 30u);
  }
  EXPECT_THAT(a.Metrics(), HasSubstr("gossipgrad_transport_bytes_total{direction=\"sent\","
                                     "train_job=\"small\",transport=\"inproc\",worker=\"a\"}"));
}

TEST(JobRunner, AFailedJobIsReportedAndTheNextOneServed) {
  Alone one;
  JobSpec bad = SmallJob("bad");
  bad.data.format = "idx";
  bad.data.path = "/does/not/exist";
  one.worker.orders().Assign(Assignment(bad, one.view, 0, "bad"));
  const WorkerMessage failed = one.worker.Next();
  ASSERT_TRUE(failed.has_failed()) << failed.ShortDebugString();
  EXPECT_EQ(failed.failed().job_id(), "bad");
  EXPECT_EQ(failed.failed().code(), static_cast<int>(absl::StatusCode::kNotFound));
  EXPECT_THAT(failed.failed().message(), HasSubstr("/does/not/exist"));

  one.worker.orders().Assign(Assignment(SmallJob(), one.view, 0, "good"));
  EXPECT_EQ(one.worker.Next().prepared().job_id(), "good");
}

TEST(JobRunner, DivergenceIsReportedWithItsStep) {
  Alone one;
  JobSpec wild = SmallJob();
  wild.learning_rate.base = 1e30;
  one.worker.orders().Assign(Assignment(wild, one.view, 0));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  one.worker.orders().Begin(BeginOf("job-1", 1));
  const WorkerMessage failed = one.worker.NextBut(IsEpoch);
  ASSERT_TRUE(failed.has_failed()) << failed.ShortDebugString();
  EXPECT_THAT(failed.failed().message(), HasSubstr("step "));
}

TEST(JobRunner, StopEndsAJobInEveryStateSilently) {
  Alone one;
  JobSpec endless = SmallJob();
  endless.train.epochs = 1000000;
  endless.train.evaluate_every_epochs = 0;
  // Before Begin.
  one.worker.orders().Assign(Assignment(endless, one.view, 0, "first"));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  one.worker.orders().Stop(StopOf("first"));
  // While it trains.
  one.worker.orders().Assign(Assignment(endless, one.view, 0, "second"));
  EXPECT_EQ(one.worker.Next().prepared().job_id(), "second");
  one.worker.orders().Begin(BeginOf("second", 1));
  EXPECT_TRUE(one.worker.Next().has_epoch());
  one.worker.orders().Stop(StopOf("another"));  // not this one
  EXPECT_TRUE(one.worker.Next().has_epoch());
  one.worker.orders().Stop(StopOf("second"));
  // Assigned and stopped before it was looked at, or while it is prepared.
  one.worker.orders().Assign(Assignment(endless, one.view, 0, "third"));
  one.worker.orders().Stop(StopOf("third"));
  one.worker.orders().Assign(Assignment(SmallJob(), one.view, 0, "last"));
  const WorkerMessage next = one.worker.NextBut(
      [](const WorkerMessage& m) { return m.has_epoch() || m.prepared().job_id() == "third"; });
  EXPECT_EQ(next.prepared().job_id(), "last") << next.ShortDebugString();
}

TEST(JobRunner, ANewAssignmentTakesThePlaceOfARunningJob) {
  Alone one;
  JobSpec endless = SmallJob();
  endless.train.epochs = 1000000;
  one.worker.orders().Assign(Assignment(endless, one.view, 0, "old"));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  one.worker.orders().Begin(BeginOf("old", 1));
  EXPECT_TRUE(one.worker.Next().has_epoch());
  one.worker.orders().Assign(Assignment(SmallJob(), one.view, 0, "new"));
  EXPECT_EQ(one.worker.NextBut(IsEpoch).prepared().job_id(), "new");
}

TEST(JobRunner, ShutdownEndsARunningJobInTime) {
  Alone one;
  JobSpec endless = SmallJob();
  endless.train.epochs = 1000000;
  one.worker.orders().Assign(Assignment(endless, one.view, 0));
  EXPECT_TRUE(one.worker.Next().has_prepared());
  one.worker.orders().Begin(BeginOf("job-1", 1));
  EXPECT_TRUE(one.worker.Next().has_epoch());
  EXPECT_TRUE(one.worker.runner().Shutdown("test", RealClock().Now() + absl::Seconds(60)));
}

// On the last CPU that this process may use; empty where there is but one, or the system does not let it.
Placement LastCpu() {
  const std::vector<int> usable = Affinity();
  Placement wanted;
  if (usable.size() > 1) wanted.cpus = {usable.back()};
  return PossiblePlacement(wanted);
}

TEST(JobRunner, ComputesOnItsCpusAndNothingElseDoes) {
  const Placement placement = LastCpu();
  if (placement.cpus.empty()) GTEST_SKIP() << "threads cannot be pinned here";
  const auto wire = MakeInprocNetwork();
  TestWorker worker(*wire, "w0", placement);
  JobSpec endless = SmallJob();
  endless.train.epochs = 1000000;
  worker.orders().Assign(Assignment(endless, View{1, {worker.member()}}, 0));
  EXPECT_TRUE(worker.Next().has_prepared());
  worker.orders().Begin(BeginOf("job-1", 1));
  EXPECT_TRUE(worker.Next().has_epoch());
  int pinned = 0;
  for (const auto& [thread, cpus] : CpusOfThreads()) {
    if (cpus == CpuListText(placement.cpus)) ++pinned;
  }
  EXPECT_EQ(pinned, 1);  // the job's thread, and not that which assembles batches
}

TEST(JobRunner, PinsChangeNoBitOfTheModel) {
  uint64_t checksums[2];
  for (const bool pinned : {false, true}) {
    const auto wire = MakeInprocNetwork();
    TestWorker worker(*wire, "w0", pinned ? LastCpu() : Placement());
    worker.orders().Assign(Assignment(SmallJob(), View{1, {worker.member()}}, 0));
    EXPECT_TRUE(worker.Next().has_prepared());
    worker.orders().Begin(BeginOf("job-1", 1));
    const WorkerMessage end = worker.NextBut(IsEpoch);
    ASSERT_TRUE(end.has_finished()) << end.ShortDebugString();
    checksums[pinned ? 1 : 0] = end.finished().model_checksum();
  }
  EXPECT_EQ(checksums[0], checksums[1]);
}

TEST(JobRunner, RefusesAPlaceThatIsNotItsOwn) {
  Alone one;
  for (const Rank rank : {-1, 1}) {
    one.worker.orders().Assign(Assignment(SmallJob(), one.view, rank));
    EXPECT_THAT(one.worker.Next().failed().message(), HasSubstr("does not have rank"));
  }
  View others = one.view;
  others.members[0].worker_id = "somebody else";
  one.worker.orders().Assign(Assignment(SmallJob(), others, 0));
  EXPECT_THAT(one.worker.Next().failed().message(), HasSubstr("does not have rank"));
}

}  // namespace
}  // namespace gg
