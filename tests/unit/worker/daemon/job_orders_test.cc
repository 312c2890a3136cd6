// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_orders.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

namespace gg {
namespace {

using ::testing::HasSubstr;

// Whoever waits is at its deadline at once, unless something happens before.
class SkippingClock final : public Clock {
 public:
  absl::Time Now() override { return now_; }
  bool Await(Monitor& monitor, absl::FunctionRef<bool()> ready, absl::Time deadline) override {
    if (ready()) return true;
    if (next_ && at_ < deadline) {
      now_ = std::max(now_, at_);
      const std::function<void()> what = std::exchange(next_, nullptr);
      monitor.mu.Unlock();
      what();
      monitor.mu.Lock();
      return ready();
    }
    now_ = std::max(now_, deadline);
    return ready();
  }
  // At that time, when somebody waits for longer.
  void Then(absl::Time at, std::function<void()> what) {
    at_ = at;
    next_ = std::move(what);
  }

 private:
  absl::Time now_ = absl::UnixEpoch() + absl::Hours(1000);
  absl::Time at_;
  std::function<void()> next_;
};

gossipgrad::v1::Assign JobAt(const std::string& job, uint64_t view) {
  gossipgrad::v1::Assign assign;
  assign.set_job_id(job);
  assign.mutable_view()->set_number(view);
  return assign;
}

gossipgrad::v1::NewView ViewAt(const std::string& job, uint64_t view) {
  gossipgrad::v1::NewView order;
  order.set_job_id(job);
  order.mutable_view()->set_number(view);
  return order;
}

class JobOrdersTest : public ::testing::Test {
 protected:
  void SetUp() override {
    orders_.Registered(absl::Seconds(2));
    orders_.Assign(JobAt("a", 3));
    ASSERT_TRUE(orders_.WaitForJob().has_value());
  }
  absl::Duration SinceStart() { return clock_.Now() - start_; }

  SkippingClock clock_;
  const absl::Time start_ = clock_.Now();
  JobOrders orders_{clock_};
};

TEST_F(JobOrdersTest, OnlyTheNewestViewOfTheJobAtHandCounts) {
  int left = 0;
  orders_.SetInterrupt({.leave = [&] { ++left; }});
  orders_.NewView(ViewAt("b", 9));
  orders_.NewView(ViewAt("a", 3));  // that it is in
  EXPECT_EQ(left, 0);
  orders_.NewView(ViewAt("a", 5));
  orders_.NewView(ViewAt("a", 4));
  EXPECT_EQ(left, 1);
  EXPECT_EQ(orders_.WaitForView(absl::Seconds(1))->view().number(), 5u);
  EXPECT_TRUE(absl::IsDeadlineExceeded(orders_.WaitForView(absl::Seconds(1)).status()));
}

TEST_F(JobOrdersTest, AStartIsAwaitedUntilTheCoordinatorHasBeenAwayForTheTimeout) {
  const absl::Duration timeout = absl::Minutes(1);
  clock_.Then(start_ + absl::Hours(1), [&] {
    EXPECT_TRUE(orders_.MayWaitForMembers(timeout).ok());
    orders_.Disconnected();
  });
  EXPECT_TRUE(absl::IsDeadlineExceeded(orders_.WaitForBegin(timeout)));
  EXPECT_EQ(SinceStart(), absl::Hours(1) + timeout);
  EXPECT_TRUE(absl::IsDeadlineExceeded(orders_.MayWaitForMembers(timeout)));
}

TEST_F(JobOrdersTest, AJobThatIsToSaveHasAMinuteForItsStep) {
  orders_.SetInterrupt({.suspend = [] {}});
  gossipgrad::v1::Stop stop;
  stop.set_job_id("a");
  stop.set_save(true);
  orders_.Stop(stop);
  Monitor idle;
  MutexLock lock(&idle.mu);
  const auto never = [] { return false; };
  clock_.Await(idle, never, start_ + absl::Seconds(59));
  EXPECT_TRUE(orders_.MayFinishStep().ok());
  clock_.Await(idle, never, start_ + absl::Seconds(60));
  EXPECT_TRUE(absl::IsCancelled(orders_.MayFinishStep()));
}

TEST_F(JobOrdersTest, AnOrderThatCameBeforeIsNotMissed) {
  orders_.NewView(ViewAt("a", 4));
  EXPECT_TRUE(orders_.WaitForBegin(absl::Seconds(1)).ok());  // others have begun long ago
  int left = 0;
  absl::Status stopped;
  orders_.SetInterrupt(
      {.stop = [&](absl::Status why) { stopped = std::move(why); }, .leave = [&] { ++left; }});
  EXPECT_EQ(left, 1);
  orders_.Fail("b", absl::InternalError("another job's"));
  EXPECT_TRUE(stopped.ok());
  orders_.Fail("a", absl::InternalError("its own"));
  EXPECT_EQ(stopped, absl::InternalError("its own"));
  EXPECT_TRUE(orders_.failed_here());
  EXPECT_EQ(orders_.WaitForView(absl::Seconds(1)).status(), stopped);
}

TEST_F(JobOrdersTest, ACoordinatorHasTimeToNoticeALoss) {
  EXPECT_FALSE(orders_.WaitForView(absl::Minutes(10)).ok());  // long after the start
  const absl::Time begun = clock_.Now();
  const auto none = orders_.WaitForView(orders_.LossPatience());
  EXPECT_EQ(clock_.Now() - begun, absl::Seconds(6));  // three leases
  EXPECT_THAT(std::string(none.status().message()),
              HasSubstr("no new members of the job within 6s"));
}

// Links have broken, and nobody is gone: a damaged message may do that. The job used to fail.
TEST_F(JobOrdersTest, ACoordinatorThatMissesNobodyIsAskedForANewView) {
  EXPECT_FALSE(orders_.WaitForView(absl::Minutes(10)).ok());  // long after the start
  const absl::Time begun = clock_.Now();
  int asked = 0;
  const auto ask = [&] {
    ++asked;
    EXPECT_EQ(clock_.Now() - begun, absl::Seconds(6));
    clock_.Then(clock_.Now() + absl::Seconds(1), [&] { orders_.NewView(ViewAt("a", 4)); });
  };
  const auto order = orders_.WaitForView(orders_.LossPatience(), ask);
  ASSERT_TRUE(order.ok()) << order.status();
  EXPECT_EQ(order->view().number(), 4u);
  // Once; then it gives up.
  EXPECT_FALSE(orders_.WaitForView(orders_.LossPatience(), [&] { ++asked; }).ok());
  EXPECT_EQ(asked, 2);
}

TEST_F(JobOrdersTest, WhileTheCoordinatorIsAwayNobodyGivesUp) {
  orders_.Disconnected();
  clock_.Then(start_ + absl::Minutes(5), [&] { orders_.Registered(absl::Seconds(2)); });
  EXPECT_FALSE(orders_.WaitForView(orders_.LossPatience()).ok());
  // It gives its workers half a minute to come back before it calls one lost.
  EXPECT_EQ(SinceStart(), absl::Minutes(5) + absl::Seconds(36));
  orders_.Disconnected();
  const absl::Time begun = clock_.Now();
  EXPECT_FALSE(orders_.WaitForView(orders_.LossPatience()).ok());
  EXPECT_EQ(clock_.Now() - begun, absl::Minutes(10));
}

class HandoverTest : public JobOrdersTest {
 protected:
  void RunOn(int workers) {
    orders_.AllowHandover(true);
    gossipgrad::v1::NewView order = ViewAt("a", 4);
    for (int i = 0; i < workers; ++i) order.mutable_view()->add_members();
    orders_.NewView(order);
    ASSERT_TRUE(orders_.WaitForView(absl::Seconds(1)).ok());
  }
  void StopAfterASecond(bool save) {
    clock_.Then(start_ + absl::Seconds(1), [this, save] {
      gossipgrad::v1::Stop stop;
      stop.set_job_id("a");
      stop.set_save(save);
      orders_.Stop(stop);
    });
  }
  void HandOver() {
    orders_.HandOver(start_ + absl::Seconds(16),
                     [this](const std::string& id) { announced_ += id; });
  }

  std::string announced_;
};

TEST_F(HandoverTest, DoesNothingUnlessTheJobAllowsIt) {
  HandOver();
  EXPECT_EQ(announced_, "");
  EXPECT_EQ(SinceStart(), absl::ZeroDuration());
  EXPECT_FALSE(orders_.keeps_state());
}

TEST_F(HandoverTest, EndsWithTheCoordinatorsAnswer) {
  RunOn(2);
  StopAfterASecond(/*save=*/false);
  HandOver();
  EXPECT_EQ(announced_, "a");
  EXPECT_EQ(SinceStart(), absl::Seconds(1));
  EXPECT_FALSE(orders_.keeps_state());
}

TEST_F(HandoverTest, SavesIfTheCoordinatorSaysSo) {
  RunOn(1);
  StopAfterASecond(/*save=*/true);
  HandOver();
  EXPECT_TRUE(orders_.keeps_state());
  EXPECT_TRUE(orders_.suspended());
}

TEST_F(HandoverTest, TheOnlyWorkerWaitsForTheCoordinatorAndSavesAtItsDeadline) {
  RunOn(1);
  orders_.Disconnected();
  clock_.Then(start_ + absl::Seconds(5), [&] { orders_.Registered(absl::Seconds(2)); });
  HandOver();
  EXPECT_EQ(announced_, "a");
  EXPECT_EQ(SinceStart(), absl::Seconds(16));
  EXPECT_TRUE(orders_.keeps_state());
}

TEST_F(HandoverTest, OneOfSeveralWorkersDoesNotWaitForTheCoordinator) {
  RunOn(2);
  orders_.Disconnected();
  HandOver();
  EXPECT_EQ(SinceStart(), absl::ZeroDuration());
  EXPECT_TRUE(orders_.keeps_state());
}

TEST_F(HandoverTest, ANewViewInterruptsAnEvaluation) {
  RunOn(1);
  std::string calls;
  orders_.SetInterrupt(
      {.leave = [&] { calls += "leave"; }, .suspend = [&] { calls += "suspend"; }});
  clock_.Then(start_ + absl::Seconds(1), [&] { orders_.NewView(ViewAt("a", 5)); });
  HandOver();
  EXPECT_EQ(calls, "suspend");
}

}  // namespace
}  // namespace gg
