// SPDX-License-Identifier: Apache-2.0
//
// What a job makes of links over RDMA that come and go, as a test in the transport's place tells of them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/worker/daemon/job_worker.h"

namespace gg {
namespace {

using gossipgrad::v1::WorkerMessage;
using ::testing::HasSubstr;

class JobRdma : public ::testing::Test {
 protected:
  void Begin(const char* transport) {
    JobSpec endless = SmallJob();
    endless.train.epochs = 1000000;
    endless.train.evaluate_every_epochs = 0;
    endless.workers.transport = transport;
    View view{1, {a_.member(), b_.member()}};
    view.members[0].rdma = "ethernet 10.0.0.1";
    view.members[1].rdma = "ethernet 10.0.0.2";
    a_.orders().Assign(Assignment(endless, view, 0));
    b_.orders().Assign(Assignment(endless, view, 1));
    EXPECT_TRUE(a_.Next().has_prepared());
    EXPECT_TRUE(b_.Next().has_prepared());
    a_.orders().Begin(BeginOf("job-1", 1));
    b_.orders().Begin(BeginOf("job-1", 1));
  }
  void Tell(PairChange::Way way, const std::string& reason, uint64_t view = 1,
            const std::string& missing_ports = "") {
    a_.runner().PairChanged({"job-1", view, 1, way, reason, 0, missing_ports});
  }
  WorkerMessage Next() {
    return a_.NextBut([](const WorkerMessage& m) { return m.has_epoch(); });
  }

  const std::unique_ptr<InprocNetwork> wire_ = MakeInprocNetwork();
  TestWorker a_{*wire_, "a"}, b_{*wire_, "b"};
};

TEST_F(JobRdma, ALinkThatBreaksAndComesBackIsToldOf) {
  Begin("auto");
  Tell(PairChange::Way::kVerbs, "over rxe0");
  Tell(PairChange::Way::kBase, "of another view", 7);
  Tell(PairChange::Way::kBase, "the port is down");
  const WorkerMessage lost = Next();
  EXPECT_EQ(lost.incident().reason(), "rdma-lost");
  EXPECT_EQ(lost.incident().partner(), "b");
  EXPECT_EQ(lost.incident().detail(), "the port is down");
  Tell(PairChange::Way::kVerbs, "over rxe0");
  EXPECT_EQ(Next().incident().reason(), "rdma-back");
  EXPECT_THAT(a_.Logged(), HasSubstr("messages fall back from RDMA"));
  EXPECT_THAT(a_.Metrics(), HasSubstr("gossipgrad_rdma_lost_total{train_job=\"small\","
                                      "worker=\"a\"} 1"));
  for (TestWorker* worker : {&a_, &b_}) worker->orders().Stop(StopOf("job-1"));
}

TEST_F(JobRdma, OneOfSeveralPortsThatIsLostIsAnIncidentAndCounted) {
  Begin("auto");
  Tell(PairChange::Way::kVerbs, "mlx5_0 and mlx5_1");
  Tell(PairChange::Way::kVerbs, "mlx5_0", 1, "mlx5_1: the port of mlx5_1 is down");
  const WorkerMessage lost = Next();
  EXPECT_EQ(lost.incident().reason(), "rdma-port-lost");
  EXPECT_EQ(lost.incident().partner(), "b");
  EXPECT_EQ(lost.incident().detail(), "mlx5_1: the port of mlx5_1 is down");
  Tell(PairChange::Way::kVerbs, "mlx5_0 and mlx5_1");
  EXPECT_EQ(Next().incident().reason(), "rdma-port-back");
  EXPECT_THAT(a_.Metrics(), HasSubstr("gossipgrad_rdma_port_lost_total{train_job=\"small\","
                                      "worker=\"a\"} 1"));
  EXPECT_THAT(a_.Metrics(), HasSubstr("gossipgrad_rdma_lost_total{train_job=\"small\","
                                      "worker=\"a\"} 0"));
  for (TestWorker* worker : {&a_, &b_}) worker->orders().Stop(StopOf("job-1"));
}

TEST_F(JobRdma, AJobThatDemandsItEndsWhereItCannotBeHad) {
  Begin("rdma");
  Tell(PairChange::Way::kBase, "no way to its address");
  const WorkerMessage failed = Next();
  ASSERT_TRUE(failed.has_failed()) << failed.ShortDebugString();
  EXPECT_EQ(failed.failed().code(), static_cast<int>(absl::StatusCode::kFailedPrecondition));
  EXPECT_THAT(failed.failed().message(), HasSubstr("worker b: no way to its address"));
  b_.orders().Stop(StopOf("job-1"));
}

}  // namespace
}  // namespace gg
