// SPDX-License-Identifier: Apache-2.0
// JobService.ProbeWorkers, with workers that answer, keep silent, or are gone.
#include <algorithm>
#include <optional>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "coordinator/service/probe_plan.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/codec/view_codec.h"
#include "tests/unit/coordinator/service/fake_worker.h"
#include "tests/unit/coordinator/service/server_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr auto kProbe = v1::CoordinatorMessage::kProbe;
constexpr auto kWelcome = v1::CoordinatorMessage::kRegistered;

TEST(PlanProbes, FewWorkersTryAllOthers) {
  EXPECT_THAT(PlanProbes(0, 31, 1), IsEmpty());
  EXPECT_THAT(PlanProbes(1, 31, 1), ElementsAre(IsEmpty()));
  EXPECT_THAT(PlanProbes(3, 31, 1),
              ElementsAre(ElementsAre(1, 2), ElementsAre(0, 2), ElementsAre(0, 1)));
}

TEST(PlanProbes, OfManyEachTriesAndIsTriedEquallyOften) {
  constexpr size_t kWorkers = 100, kMost = 31;
  const auto plan = PlanProbes(kWorkers, kMost, 7);
  std::vector<size_t> tried(kWorkers);
  for (size_t worker = 0; worker < kWorkers; ++worker) {
    EXPECT_EQ(plan[worker].size(), kMost);
    EXPECT_EQ(std::adjacent_find(plan[worker].begin(), plan[worker].end()), plan[worker].end());
    for (const size_t peer : plan[worker]) {
      EXPECT_NE(peer, worker);
      ++tried[peer];
    }
  }
  EXPECT_THAT(tried, ::testing::Each(kMost));
  EXPECT_EQ(plan, PlanProbes(kWorkers, kMost, 7));
  EXPECT_NE(plan, PlanProbes(kWorkers, kMost, 8));
}

class ProbeTest : public ServerFixture {
 protected:
  grpc::Status Probe(double patience_seconds, v1::ProbeWorkersResponse* response) {
    v1::ProbeWorkersRequest request;
    request.set_patience_seconds(patience_seconds);
    grpc::ClientContext context;
    SetDeadline(&context);
    return jobs_->ProbeWorkers(&context, request, response);
  }

  // One connection for each address; the worker's clock is `ahead`.
  static void Answer(FakeWorker& worker, const v1::Probe& probe, absl::Duration ahead) {
    v1::WorkerMessage message;
    v1::Probed* const probed = message.mutable_probed();
    probed->set_number(probe.number());
    for (int i = 0; i < probe.addresses_size(); ++i) {
      v1::Reach* const reach = probed->add_reaches();
      reach->set_outcome(v1::REACH_OUTCOME_CONNECTED);
      reach->set_detail(probe.addresses(i));
    }
    probed->mutable_identity()->set_name("x");
    *probed->mutable_received() = ToProto(absl::Now() + ahead);
    *probed->mutable_answered() = ToProto(absl::Now() + ahead);
    worker.Send(message);
  }
};

TEST_F(ProbeTest, AnswersAreCollectedAndClocksCompared) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(kWelcome).has_value());
  FakeWorker b(channel_, {.id = "b"});
  ASSERT_TRUE(b.NextOf(kWelcome).has_value());
  v1::ProbeWorkersResponse response;
  grpc::Status status;
  std::thread client([&] { status = Probe(30, &response); });
  const auto order_a = a.NextOf(kProbe), order_b = b.NextOf(kProbe);
  EXPECT_TRUE(order_a && order_b);
  if (order_a && order_b) {
    EXPECT_THAT(order_a->probe().addresses(), ElementsAre("127.0.0.1:1;host=one"));
    Answer(a, order_a->probe(), absl::ZeroDuration());
    Answer(b, order_b->probe(), absl::Hours(1));
  }
  client.join();
  ASSERT_TRUE(status.ok()) << status.error_message();
  ASSERT_EQ(response.workers_size(), 2);
  EXPECT_EQ(response.peers_each(), 1u);
  const v1::ProbedWorker& first = response.workers(0);
  EXPECT_EQ(first.status().worker_id(), "a");
  EXPECT_EQ(first.software_version(), "test");
  EXPECT_TRUE(first.answered());
  EXPECT_EQ(first.identity().name(), "x");
  ASSERT_EQ(first.peers_size(), 1);
  EXPECT_EQ(first.peers(0).worker_id(), "b");
  EXPECT_EQ(first.peers(0).reach().outcome(), v1::REACH_OUTCOME_CONNECTED);
  const v1::ProbedWorker& second = response.workers(1);
  EXPECT_NEAR(second.clock_ahead_seconds(), 3600, second.clock_error_seconds() + 1e-3);
  EXPECT_GE(second.clock_error_seconds(), 0);
}

TEST_F(ProbeTest, WhoKeepsSilentIsNamed) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(kWelcome).has_value());
  FakeWorker b(channel_, {.id = "b"});
  ASSERT_TRUE(b.NextOf(kWelcome).has_value());
  v1::ProbeWorkersResponse response;
  grpc::Status status;
  std::thread client([&] { status = Probe(0.1, &response); });
  if (const auto order = a.NextOf(kProbe); order) {
    v1::Probe old = order->probe();
    old.set_number(old.number() + 1);  // an answer to something else is none
    Answer(b, old, absl::ZeroDuration());
  }
  client.join();
  ASSERT_TRUE(status.ok()) << status.error_message();
  ASSERT_EQ(response.workers_size(), 2);
  EXPECT_FALSE(response.workers(0).answered());
  EXPECT_FALSE(response.workers(1).answered());
  EXPECT_THAT(response.workers(1).peers(), IsEmpty());
}

TEST_F(ProbeTest, NobodyToAskIsAnAnswerToo) {
  Start();
  v1::ProbeWorkersResponse response;
  ASSERT_TRUE(Probe(30, &response).ok());
  EXPECT_THAT(response.workers(), IsEmpty());
}

TEST_F(ProbeTest, OneAtATime) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(kWelcome).has_value());
  v1::ProbeWorkersResponse first, second;
  grpc::Status status;
  std::thread client([&] { status = Probe(30, &first); });
  const auto order = a.NextOf(kProbe);
  EXPECT_TRUE(order.has_value());
  EXPECT_EQ(Probe(30, &second).error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  if (order) Answer(a, order->probe(), absl::ZeroDuration());
  client.join();
  EXPECT_TRUE(status.ok()) << status.error_message();
}

TEST_F(ProbeTest, AClientThatLeavesMakesRoom) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(kWelcome).has_value());
  grpc::ClientContext context;
  v1::ProbeWorkersRequest request;
  request.set_patience_seconds(30);
  v1::ProbeWorkersResponse response;
  grpc::Status status;
  std::thread client([&] { status = jobs_->ProbeWorkers(&context, request, &response); });
  EXPECT_TRUE(a.NextOf(kProbe).has_value());
  context.TryCancel();
  client.join();
  EXPECT_EQ(status.error_code(), grpc::StatusCode::CANCELLED);
  // The server hears of it a moment later.
  const absl::Time deadline = absl::Now() + absl::Seconds(20);
  do {
    status = Probe(0.1, &response);
  } while (status.error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED && absl::Now() < deadline);
  EXPECT_TRUE(status.ok()) << status.error_message();
}

}  // namespace
}  // namespace gg
