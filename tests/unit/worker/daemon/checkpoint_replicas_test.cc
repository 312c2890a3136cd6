// SPDX-License-Identifier: Apache-2.0
//
// Jobs in which only some workers write their replica.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/worker/daemon/checkpoints_fixture.h"
#include "worker/checkpoint/offers.h"
#include "worker/elastic/dissemination.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

class FewReplicas : public Checkpoints {
 protected:
  FewReplicas() { spec_.checkpoint.replicas = 2; }

  static void ExpectFinished(const std::vector<Told>& told, uint64_t samples_each) {
    for (const Told& worker : told) {
      ASSERT_TRUE(worker.end.has_finished()) << worker.end.ShortDebugString();
      EXPECT_EQ(worker.finished.samples(), samples_each) << worker.worker;
    }
  }
};

TEST_F(FewReplicas, AllReportAndOnlyTheWritersHaveBytes) {
  const std::vector<Told> told = Run(spec_, 4, "job");
  ExpectFinished(told, 72);
  for (const StoredCheckpoint& checkpoint : ListCheckpoints(RunFolder("job")))
    EXPECT_THAT(checkpoint.replicas, ::testing::ElementsAre(0, 1));
  for (size_t rank = 0; rank < told.size(); ++rank) {
    ASSERT_FALSE(told[rank].checkpoints.empty());
    const auto& last = told[rank].checkpoints.back();
    EXPECT_EQ(last.error(), "");
    EXPECT_EQ(last.name(), told[0].checkpoints.back().name());
    EXPECT_EQ(last.workers(), 4u);
    EXPECT_EQ(last.bytes() > 0, rank < 2);
  }
}

TEST_F(FewReplicas, AllreduceResumesWithTheSameBits) {
  spec_.exchange.algorithm = "allreduce";
  const std::vector<Told> whole = Run(spec_, 4, "whole");
  spec_.checkpoint.resume_from = FirstOf("whole");
  const std::vector<Told> resumed = Run(spec_, 4, "resumed");
  ExpectFinished(resumed, 72);
  EXPECT_EQ(resumed[3].finished.model_checksum(), whole[3].finished.model_checksum());
}

TEST_F(FewReplicas, AnyNumberOfWorkersResumesFromTheOneThatIsValid) {
  // Three workers take 24 samples a step: after two steps half of the 96 are left.
  spec_.checkpoint.every_steps = 2;
  Run(spec_, 3, "three");
  spec_.checkpoint.resume_from = FirstOf("three");
  std::filesystem::resize_file(spec_.checkpoint.resume_from + "/replica-0000.safetensors", 100);
  ExpectFinished(Run(spec_, 1, "one"), 16 + 48 + 192);
  // Ranks 0 and 2 get the model from the others, and count from there.
  const std::vector<Told> four = Run(spec_, 4, "four");
  ExpectFinished({four[0], four[2]}, 16 + 48);
  ExpectFinished({four[1], four[3]}, 16 + 16 + 48);
}

TEST_F(FewReplicas, TheLastOneLeavesNothingToRepeat) {
  for (const std::string method : {"gossip-grad", "allreduce", "gosgd"}) {
    SCOPED_TRACE(method);
    JobSpec spec = spec_;
    spec.exchange.algorithm = method;
    Run(spec, 4, method);
    spec.checkpoint.resume_from = RunFolder(method);
    spec.train.epochs = 4;
    ExpectFinished(Run(spec, 4, method + "-longer"), 96);
  }
}

TEST_F(FewReplicas, AWriterThatIsAheadClaimsNoEpochOfTheOthers) {
  spec_.exchange.algorithm = "gosgd";
  spec_.data.exchange = "none";
  spec_.checkpoint.replicas = 1;
  spec_.train.epochs = 100000;
  const auto wire = MakeInprocNetwork();
  const auto workers = Workers(*wire, 1);
  TestWorker& writer = *workers[0];
  // Rank 1 agrees that there is nothing to resume, and never takes a step.
  const std::unique_ptr<Transport> slow = wire->MakeTransport({});
  const View view{1, {writer.member(), {"slow", slow->local_address()}}};
  const std::unique_ptr<PeerGroup> group = slow->Join("ahead", view, 1).value();
  writer.orders().Assign(Assignment(spec_, view, 0, "ahead"));
  ASSERT_TRUE(writer.Next().has_prepared());
  writer.orders().Begin(BeginOf("ahead", 1));
  ASSERT_TRUE(Dissemination(*group, RealClock(), "offers")
                  .GoRound(
                      kOffersPass, RealClock().Now() + absl::Minutes(1),
                      [] { return CheckpointOffers(2).Write(); },
                      [](const Dissemination::Message&) { return absl::OkStatus(); })
                  .ok());
  ASSERT_TRUE(writer.NextBut([](const auto& m) { return m.epoch().epoch() < 3; }).has_epoch());
  ASSERT_TRUE(writer.runner().Shutdown("signal 15", RealClock().Now() + absl::Minutes(1)));
  const std::vector<StoredCheckpoint> written = ListCheckpoints(RunFolder("ahead"));
  ASSERT_GT(written.size(), 1u);  // in passing, and at shutdown
  EXPECT_GE(CheckReplica(written.front(), 0).value().epochs, 3);
  for (const StoredCheckpoint& checkpoint : written) {
    const TrainingState state = CheckReplica(checkpoint, 0).value().state;
    EXPECT_EQ(state.standing.epoch, 0u);
    EXPECT_LE(state.standing.read.at(0).count(), 48);
    EXPECT_TRUE(state.epochs.empty());
  }
}

TEST_F(FewReplicas, AtShutdownTheWritersKnowWhichEpochsAllHaveEnded) {
  spec_.train.epochs = 100000;
  spec_.checkpoint.every_steps = spec_.checkpoint.every_epochs = 0;
  spec_.exchange.algorithm = "allreduce";
  const auto wire = MakeInprocNetwork();
  const auto workers = Workers(*wire, 3);
  Assign(workers, spec_, "job", 1);
  for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_prepared());
  for (const auto& worker : workers) worker->orders().Begin(BeginOf("job", 1));
  ASSERT_TRUE(
      workers[0]->NextBut([](const auto& m) { return m.epoch().epoch() < 20; }).has_epoch());
  std::vector<std::thread> ends;
  ends.reserve(workers.size());
  for (const auto& worker : workers) {
    ends.emplace_back([&] {
      EXPECT_TRUE(worker->runner().Shutdown("signal 15", RealClock().Now() + absl::Minutes(1)));
    });
  }
  for (std::thread& end : ends) end.join();
  const StoredCheckpoint written = ListCheckpoints(RunFolder("job")).at(0);
  EXPECT_THAT(written.replicas, ::testing::ElementsAre(0, 1));
  const CheckpointManifest manifest = CheckReplica(written, 1).value();
  EXPECT_GE(manifest.state.standing.epoch, 10u);
  EXPECT_LE(static_cast<double>(manifest.state.standing.epoch), manifest.epochs);
}

// A worker of the last release ignores the field.
TEST_F(FewReplicas, AMemberThatWritesAnywayDoesNoHarm) {
  spec_.checkpoint.replicas = 1;
  spec_.checkpoint.every_steps = 2;
  spec_.train.max_steps = 3;
  JobSpec ignoring = spec_;
  ignoring.checkpoint.replicas = 0;
  const auto wire = MakeInprocNetwork();
  const auto workers = Workers(*wire, 3);
  for (size_t rank = 0; rank < 3; ++rank) {
    workers[rank]->orders().Assign(
        Assignment(rank == 2 ? ignoring : spec_, ViewOf(workers, 1), static_cast<Rank>(rank)));
  }
  for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_prepared());
  for (const auto& worker : workers) worker->orders().Begin(BeginOf("job-1", 1));
  std::vector<Told> told(3);
  for (size_t rank = 0; rank < 3; ++rank) Listen(*workers[rank], told[rank]);
  ExpectFinished(told, 24);
  for (const auto& worker : workers) worker->orders().Stop(StopOf("job-1"));
  EXPECT_THAT(ListCheckpoints(RunFolder("job-1")).at(0).replicas, ::testing::ElementsAre(0, 2));
  spec_.checkpoint.resume_from = RunFolder("job-1");
  spec_.train.max_steps = 0;
  spec_.train.epochs = 1;
  // Of the 96 samples, 48 were read by the rendezvous and 16 by the writers since: two more steps.
  ExpectFinished(Run(spec_, 3, "resumed"), 24 + 16);
}

}  // namespace
}  // namespace gg
