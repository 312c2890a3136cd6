// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <vector>

#include "tests/unit/worker/daemon/job_worker.h"

namespace gg {
namespace {

using gossipgrad::v1::WorkerMessage;
using ::testing::HasSubstr;

JobSpec FakeScriptJob(const std::string& mode, const std::string& algorithm = "gossip-grad") {
  const char* const script = std::getenv("FAKE_SCRIPT");
  JobSpec spec;
  spec.name = "script";
  spec.script.command = {"python3", script == nullptr ? "FAKE_SCRIPT is not set" : script, mode};
  spec.exchange.algorithm = algorithm;
  return spec;
}

class ScriptJobTest : public ::testing::Test {
 protected:
  // Returns the Finished or Failed of rank 0.
  WorkerMessage Train(const JobSpec& spec, int size = 1, bool allowed = true) {
    workers_.clear();
    View view{1, {}};
    const ScriptHost host{.allowed = allowed, .environment = {{"PATH", std::getenv("PATH")}}};
    for (int rank = 0; rank < size; ++rank) {
      workers_.push_back(std::make_unique<TestWorker>(
          wire_->MakeTransport({}), absl::StrCat("w", rank), Placement(), RealClock(),
          std::bind_front(MakeWorkloadOn, host)));
      view.members.push_back(workers_.back()->member());
    }
    for (int rank = 0; rank < size; ++rank) At(rank).orders().Assign(Assignment(spec, view, rank));
    for (const auto& worker : workers_) {
      if (WorkerMessage first = worker->Next(); !first.has_prepared()) return first;
    }
    for (const auto& worker : workers_) worker->orders().Begin(BeginOf("job-1", 1));
    return EndOf(0);
  }
  WorkerMessage EndOf(Rank rank) {
    return At(rank).NextBut([](const auto& m) { return !m.has_finished() && !m.has_failed(); });
  }
  TestWorker& At(Rank rank) { return *workers_[static_cast<size_t>(rank)]; }

  static void ExpectFailure(const WorkerMessage& end, absl::StatusCode code, const char* text) {
    EXPECT_EQ(end.failed().code(), static_cast<int>(code)) << end.DebugString();
    EXPECT_THAT(end.failed().message(), HasSubstr(text));
  }

 private:
  std::unique_ptr<InprocNetwork> wire_ = MakeInprocNetwork();
  std::vector<std::unique_ptr<TestWorker>> workers_;
};

TEST_F(ScriptJobTest, TrainsAloneAndPassesOnNumbersAndOutput) {
  const WorkerMessage end = Train(FakeScriptJob("train"));
  ASSERT_TRUE(end.has_finished()) << end.DebugString();
  EXPECT_EQ(end.finished().steps(), 16);
  EXPECT_EQ(end.finished().logged().at("weight"), 116);
  EXPECT_THAT(At(0).Logged(), HasSubstr("trained job=job-1 stream=stdout"));
}

TEST_F(ScriptJobTest, MembersBeginWithTheWeightsOfRankZeroAndAverageOnRequest) {
  for (const char* algorithm :
       {"gossip-grad", "allreduce", "local-sgd", "cocod", "sign-mean", "sgp", "gosgd"}) {
    SCOPED_TRACE(algorithm);
    for (const WorkerMessage& end : {Train(FakeScriptJob("train", algorithm), 2), EndOf(1)}) {
      ASSERT_TRUE(end.has_finished()) << end.DebugString();
      EXPECT_NEAR(end.finished().logged().at("weight"), 108, 5);
      EXPECT_EQ(end.finished().logged().at("averaged"), 1);
    }
  }
}

TEST_F(ScriptJobTest, AnAverageOnOneRankIsAloneLongBeforeTheTimeout) {
  JobSpec spec = FakeScriptJob("average-one", "allreduce");
  spec.exchange.collective_seconds = 3600;
  const WorkerMessage end = Train(spec, 2);
  ASSERT_TRUE(end.has_finished()) << end.DebugString();
  EXPECT_EQ(end.finished().logged().at("averaged"), 0);
}

TEST_F(ScriptJobTest, StopsEarlyOnlyTogether) {
  EXPECT_EQ(Train(FakeScriptJob("stop"), 2).finished().steps(), 2);
  ExpectFailure(Train(FakeScriptJob("stop-one", "allreduce"), 2),
                absl::StatusCode::kFailedPrecondition, "all must stop at the same step");
}

TEST_F(ScriptJobTest, MistakesOfTheScriptFailTheJob) {
  constexpr auto kWrong = absl::StatusCode::kFailedPrecondition;
  ExpectFailure(Train(FakeScriptJob("raise")), kWrong, "ValueError: no (train.py:7)");
  ExpectFailure(Train(FakeScriptJob("exit")), kWrong, "status 1: last words");
  ExpectFailure(Train(FakeScriptJob("absent")), kWrong, "gossipgrad.join()");
  ExpectFailure(Train(FakeScriptJob("garbage")), kWrong, "broke the protocol");
  ExpectFailure(Train(FakeScriptJob("update")), kWrong, "not due");
  ExpectFailure(Train(FakeScriptJob("diverge")), absl::StatusCode::kInternal, "diverged");
  JobSpec missing = FakeScriptJob("train");
  missing.script.command = {"/no/such/program"};
  ExpectFailure(Train(missing), absl::StatusCode::kInvalidArgument, "cannot run /no/such/program");
}

TEST_F(ScriptJobTest, AKilledOrHungScriptCostsOnlyItsWorker) {
  ExpectFailure(Train(FakeScriptJob("kill")), absl::StatusCode::kResourceExhausted, "SIGKILL");
  JobSpec hung = FakeScriptJob("hang");
  hung.script.step_timeout_seconds = 1;
  ExpectFailure(Train(hung), absl::StatusCode::kResourceExhausted, "step_timeout_seconds");
}

TEST_F(ScriptJobTest, NeedsTheFlag) {
  ExpectFailure(Train(FakeScriptJob("train"), 1, false), absl::StatusCode::kPermissionDenied,
                "--allow-scripts");
}

}  // namespace
}  // namespace gg
