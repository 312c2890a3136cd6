// SPDX-License-Identifier: Apache-2.0
//
// The agent against a coordinator that does what the test says, over real gRPC on loopback.
#include "worker/control/agent.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <memory>
#include <string>

#include "proto/codec/view_packing.h"
#include "proto/version.h"
#include "security/grpc/tls.h"
#include "tests/support/test_authority.h"
#include "tests/unit/worker/control/fake_coordinator.h"

namespace gg {
namespace {

using gossipgrad::v1::CoordinatorMessage;
using gossipgrad::v1::WorkerMessage;
using ::testing::AllOf;
using ::testing::HasSubstr;

// The real one, which can be put forward.
class ClockAhead final : public Clock {
 public:
  void PutForward(absl::Duration by) {
    MutexLock lock(&mu_);
    ahead_ += by;
  }
  absl::Time Now() override { return RealClock().Now() + ahead(); }
  bool Await(Monitor& monitor, absl::FunctionRef<bool()> ready, absl::Time deadline) override {
    return RealClock().Await(monitor, ready, deadline - ahead());
  }

 private:
  absl::Duration ahead() {
    MutexLock lock(&mu_);
    return ahead_;
  }
  Mutex mu_;
  absl::Duration ahead_ ABSL_GUARDED_BY(mu_);
};

AgentOptions OptionsFor(const std::string& address) {
  AgentOptions options;
  options.coordinator = address;
  options.registration.set_worker_id("w0");
  options.registration.set_incarnation(3);
  options.backoff.initial = absl::Milliseconds(5);
  options.backoff.max = absl::Milliseconds(50);
  return options;
}

WorkerMessage Finished(const std::string& job) {
  WorkerMessage message;
  message.mutable_finished()->set_job_id(job);
  return message;
}

CoordinatorMessage AssignOf(const std::string& job, uint64_t view) {
  CoordinatorMessage order;
  order.mutable_assign()->set_job_id(job);
  order.mutable_assign()->mutable_view()->set_number(view);
  return order;
}

bool IsHello(const WorkerMessage& m) {
  return m.has_register_();
}

bool IsHeartbeat(const WorkerMessage& m) {
  return m.has_heartbeat();
}

bool IsReport(const WorkerMessage& m) {
  return !IsHello(m) && !IsHeartbeat(m);
}

TEST(Agent, RegistersPassesOrdersOnAndDeliversReports) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  const auto hello = coordinator.Expect([](const WorkerMessage& m) { return m.has_register_(); });
  ASSERT_TRUE(hello.has_value());
  EXPECT_EQ(hello->register_().worker_id(), "w0");
  EXPECT_EQ(hello->register_().protocol_version(), kProtocolVersion);
  EXPECT_EQ(handler.Next(), "registered fake");
  EXPECT_TRUE(agent->connected());

  CoordinatorMessage order;
  order.mutable_assign()->set_job_id("j1");
  ASSERT_TRUE(coordinator.Order(order));
  order.mutable_begin()->set_job_id("j1");
  ASSERT_TRUE(coordinator.Order(order));
  order.mutable_new_view()->set_job_id("j1");
  ASSERT_TRUE(coordinator.Order(order));
  order.mutable_stop()->set_job_id("j1");
  ASSERT_TRUE(coordinator.Order(order));
  EXPECT_EQ(handler.Next(), "assign j1");
  EXPECT_EQ(handler.Next(), "begin j1");
  EXPECT_EQ(handler.Next(), "new view j1");
  EXPECT_EQ(handler.Next(), "stop j1");

  agent->Send(Finished("j1"));
  EXPECT_TRUE(
      coordinator.Expect([](const WorkerMessage& m) { return m.finished().job_id() == "j1"; }));
}

TEST(Agent, HeartbeatsKeepComingWithGrowingNumbers) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  uint64_t last = 0;
  for (int i = 0; i < 5; ++i) {
    const auto beat = coordinator.Expect(IsHeartbeat);
    ASSERT_TRUE(beat.has_value());
    EXPECT_GT(beat->heartbeat().sequence(), last);
    last = beat->heartbeat().sequence();
  }
}

TEST(Agent, ReportsMetricsOnlyOnRequestAndBeatsWhileTheyHang) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  std::atomic<int> calls = 0;
  std::promise<std::string> report;
  AgentOptions options = OptionsFor(coordinator.address());
  options.metrics_report = [&calls, ready = report.get_future().share()] {
    ++calls;
    return ready.get();
  };
  auto agent = Agent::Start(options, handler, RealClock(), NullMetricSink());
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(coordinator.Expect(IsHeartbeat));
  EXPECT_EQ(calls, 0);
  CoordinatorMessage order;
  order.mutable_registered()->set_metrics_seconds(0.05);
  EXPECT_TRUE(coordinator.Order(order));
  for (int i = 0; i < 3; ++i)
    EXPECT_TRUE(coordinator.Expect([&](const auto& m) { return calls > 0 && IsHeartbeat(m); }));
  report.set_value("series");
  for (int i = 0; i < 2; ++i)
    EXPECT_TRUE(coordinator.Expect([](const auto& m) { return m.metrics().report() == "series"; }));
}

TEST(Agent, AsksForTheWholeViewWhenItLacksTheBaseOfAChange) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  const auto next_checksum = [&] {
    const auto hello = coordinator.Expect([](const WorkerMessage& m) { return m.has_register_(); });
    EXPECT_TRUE(hello.has_value());
    EXPECT_TRUE(coordinator.Expect(IsHeartbeat).has_value());
    return hello.value_or(WorkerMessage()).register_().view_checksum();
  };
  const auto list_of = [](const char* id) {
    WireMembers members;
    members.Add()->set_worker_id(id);
    return MakeMemberList(std::move(members));
  };
  EXPECT_EQ(next_checksum(), 0U);
  EXPECT_EQ(handler.Next(), "registered fake");
  gossipgrad::v1::CoordinatorMessage order;
  order.mutable_new_view()->set_job_id("j1");
  order.mutable_new_view()->mutable_view()->set_packed(PackMembers({}, list_of("a")));
  ASSERT_TRUE(coordinator.Order(order));
  EXPECT_EQ(handler.Next(), "new view j1");
  coordinator.Cut();
  EXPECT_EQ(next_checksum(), list_of("a").checksum);
  order.mutable_new_view()->mutable_view()->set_packed(PackMembers(list_of("b"), list_of("c")));
  ASSERT_TRUE(coordinator.Order(order));
  EXPECT_EQ(next_checksum(), 0U);
}

TEST(Agent, WaitsForACoordinatorThatStartsLater) {
  std::string address;
  {
    FakeCoordinator probe;  // a free port
    address = probe.address();
  }
  RecordingHandler handler;
  auto agent = Agent::Start(OptionsFor(address), handler, RealClock(), NullMetricSink());
  agent->Send(Finished("kept"));
  FakeCoordinator coordinator(address);
  EXPECT_EQ(handler.Next(), "registered fake");
  EXPECT_TRUE(coordinator.Expect([](const WorkerMessage& m) { return m.has_finished(); }));
}

TEST(Agent, ComesBackAfterABreakAndLosesNoReport) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  EXPECT_EQ(handler.Next(), "registered fake");
  coordinator.Cut();
  EXPECT_EQ(handler.Next(), "disconnected");
  agent->Send(Finished("during the break"));
  EXPECT_EQ(handler.Next(), "registered fake");
  EXPECT_TRUE(coordinator.Expect([](const WorkerMessage& m) { return m.has_finished(); }));
}

TEST(Agent, GivesUpWhenTheCoordinatorStaysAway) {
  std::string address;
  {
    FakeCoordinator probe;
    address = probe.address();
  }
  AgentOptions options = OptionsFor(address);
  options.timeout = absl::Milliseconds(200);
  RecordingHandler handler;
  auto agent = Agent::Start(options, handler, RealClock(), NullMetricSink());
  const std::string note = handler.Next();
  EXPECT_THAT(note, HasSubstr("given up UNAVAILABLE"));
  EXPECT_THAT(note, HasSubstr(address));
}

TEST(Agent, ComesBackWithItsJobAndSaysAgainWhatItHasSaid) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  const auto first = coordinator.Expect(IsHello);
  ASSERT_TRUE(first.has_value());
  EXPECT_EQ(first->register_().job_id(), "");
  EXPECT_EQ(handler.Next(), "registered fake");
  ASSERT_TRUE(coordinator.Order(AssignOf("j1", 4)));
  EXPECT_EQ(handler.Next(), "assign j1");
  WorkerMessage epoch;
  epoch.mutable_epoch()->set_job_id("j1");
  epoch.mutable_epoch()->set_epoch(1);
  agent->Send(epoch);
  ASSERT_TRUE(coordinator.Expect(IsReport));
  coordinator.Cut();
  EXPECT_EQ(handler.Next(), "disconnected");
  agent->Send(Finished("j1"));
  const auto again = coordinator.Expect(IsHello);
  ASSERT_TRUE(again.has_value());
  EXPECT_EQ(again->register_().job_id(), "j1");
  EXPECT_EQ(again->register_().view(), 4u);
  EXPECT_EQ(coordinator.Expect(IsReport)->epoch().epoch(), 1u);
  EXPECT_TRUE(coordinator.Expect(IsReport)->has_finished());
}

TEST(Agent, AWorkerWithAJobWaitsForItsCoordinatorUntilThatKnowsTheEnd) {
  RecordingHandler handler;
  ClockAhead clock;
  auto coordinator = std::make_unique<FakeCoordinator>();
  const std::string address = coordinator->address();
  auto agent = Agent::Start(OptionsFor(address), handler, clock, NullMetricSink());
  EXPECT_EQ(handler.Next(), "registered fake");
  ASSERT_TRUE(coordinator->Order(AssignOf("j1", 1)));
  EXPECT_EQ(handler.Next(), "assign j1");
  coordinator = nullptr;
  EXPECT_EQ(handler.Next(), "disconnected");
  clock.PutForward(absl::Hours(1));
  agent->Send(Finished("j1"));
  EXPECT_THAT(handler.Next(), HasSubstr("disconnected"));  // the log says that the result waits
  clock.PutForward(absl::Minutes(40));
  coordinator = std::make_unique<FakeCoordinator>(address);
  EXPECT_EQ(handler.Next(), "registered fake");
  EXPECT_TRUE(coordinator->Expect(IsReport)->has_finished());
  // Nothing keeps it any more.
  coordinator = nullptr;
  EXPECT_EQ(handler.Next(), "disconnected");
  clock.PutForward(absl::Hours(1));
  EXPECT_THAT(handler.Next(), HasSubstr("given up UNAVAILABLE"));
}

TEST(Agent, AResultThatNobodyTakesIsNotKeptForEver) {
  RecordingHandler handler;
  ClockAhead clock;
  auto coordinator = std::make_unique<FakeCoordinator>();
  auto agent = Agent::Start(OptionsFor(coordinator->address()), handler, clock, NullMetricSink());
  EXPECT_EQ(handler.Next(), "registered fake");
  ASSERT_TRUE(coordinator->Order(AssignOf("j1", 1)));
  EXPECT_EQ(handler.Next(), "assign j1");
  coordinator = nullptr;
  EXPECT_EQ(handler.Next(), "disconnected");
  agent->Send(Finished("j1"));
  EXPECT_EQ(handler.Next(), "disconnected");
  clock.PutForward(absl::Hours(1));
  const std::string note = handler.Next();
  EXPECT_THAT(note, HasSubstr("given up UNAVAILABLE: not reachable for 50m"));
  EXPECT_THAT(note, HasSubstr("could not report the result of job j1"));
}

TEST(Agent, GivesUpAtOnceWhenItIsRefused) {
  FakeCoordinator coordinator;
  coordinator.refuse_with =
      grpc::Status(grpc::StatusCode::FAILED_PRECONDITION, "protocol 1, yours 2");
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  const std::string note = handler.Next();
  EXPECT_THAT(note, HasSubstr("given up FAILED_PRECONDITION"));
  EXPECT_THAT(note, HasSubstr("protocol 1, yours 2"));
}

TEST(Agent, TriesOnWhileANamesakeHoldsItsIdAndSaysSoOnce) {
  FakeCoordinator coordinator;
  coordinator.refuse_with =
      grpc::Status(grpc::StatusCode::ALREADY_EXISTS, "w0 is on host h, pid 5");
  AgentOptions options = OptionsFor(coordinator.address());
  options.timeout = absl::Milliseconds(500);
  RecordingHandler handler;
  auto agent = Agent::Start(options, handler, RealClock(), NullMetricSink());
  EXPECT_EQ(handler.Next(), "disconnected");
  const std::string note = handler.Next();
  EXPECT_THAT(note, HasSubstr("given up UNAVAILABLE"));  // exit 69
  EXPECT_THAT(note, HasSubstr("w0 is on host h, pid 5"));
}

TEST(Agent, WhoseIdWasTakenOverStopsItsJob) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  EXPECT_EQ(handler.Next(), "registered fake");
  ASSERT_TRUE(coordinator.Order(AssignOf("j1", 1)));
  EXPECT_EQ(handler.Next(), "assign j1");
  coordinator.refuse_with = grpc::Status(grpc::StatusCode::ALREADY_EXISTS, "w0 is here");
  coordinator.Cut();
  EXPECT_EQ(handler.Next(), "disconnected");
  EXPECT_EQ(handler.Next(), "stop j1");
}

// All are tried on: a certificate may be renewed, and a job goes on meanwhile.
TEST(Agent, SaysAtOnceWhatCertificatesHaveToDoWithIt) {
  const TestAuthority here, elsewhere;
  const auto open = [](const TestAuthority& authority, Role role) {
    return *Tls::Open(authority.Issue(role, std::string(Name(role))), {role});
  };
  FakeCoordinator plain, secured("127.0.0.1:0", open(here, Role::kCoordinator)->ForServer({}));
  struct Case {
    FakeCoordinator& coordinator;
    std::shared_ptr<const Tls> tls;
    const char* advice;
  };
  for (const Case& c : {Case{secured, nullptr, "name yours with --tls"},
                        Case{plain, open(here, Role::kWorker), "start it with --tls as well"},
                        Case{secured, open(elsewhere, Role::kWorker), "not issued by ca.crt"}}) {
    AgentOptions options = OptionsFor(c.coordinator.address());
    options.tls = c.tls;
    // The clock must not jump during the next attempt, which would then time out.
    options.backoff.initial = options.backoff.max = absl::Seconds(1);
    RecordingHandler handler;
    ClockAhead clock;
    const auto agent = Agent::Start(options, handler, clock, NullMetricSink());
    EXPECT_EQ(handler.Next(), "disconnected");
    EXPECT_THAT(handler.why_disconnected(), HasSubstr(c.advice));
    clock.PutForward(absl::Hours(1));
    EXPECT_THAT(handler.Next(), AllOf(HasSubstr("given up UNAVAILABLE"), HasSubstr(c.advice)));
  }
}

TEST(Agent, SaysGoodByeWhenItLeaves) {
  FakeCoordinator coordinator;
  RecordingHandler handler;
  auto agent =
      Agent::Start(OptionsFor(coordinator.address()), handler, RealClock(), NullMetricSink());
  EXPECT_EQ(handler.Next(), "registered fake");
  agent->Send(Finished("last words"));
  agent->Leave("terminated", RealClock().Now() + FakeCoordinator::kPatience);
  EXPECT_TRUE(coordinator.Expect([](const WorkerMessage& m) { return m.has_finished(); }));
  const auto bye = coordinator.Expect([](const WorkerMessage& m) { return m.has_leaving(); });
  ASSERT_TRUE(bye.has_value());
  EXPECT_EQ(bye->leaving().reason(), "terminated");
}

TEST(Agent, EndsWhileItIsStillLookingForTheCoordinator) {
  RecordingHandler handler;
  // A port of the discard range that nothing listens on: every attempt fails or hangs.
  auto agent = Agent::Start(OptionsFor("127.0.0.1:9"), handler, RealClock(), NullMetricSink());
  agent->Leave("never mind", RealClock().Now() + FakeCoordinator::kPatience);
  agent = nullptr;
}

}  // namespace
}  // namespace gg
