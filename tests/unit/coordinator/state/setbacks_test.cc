// SPDX-License-Identifier: Apache-2.0
//
// Setbacks that come again and again or last: scenarios with loops, too long for testdata/.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/transcript.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class SetbacksTest : public testing::Test {
 protected:
  using Links = std::vector<std::pair<int, int>>;  // who misses whom

  template <typename... Words>
  std::string Do(const Words&... words) {
    std::string said = transcript_.Run(absl::StrCat(words...));
    EXPECT_THAT(said, Not(HasSubstr("UNKNOWN COMMAND")));
    return said;
  }
  // A job that trains on w<first> and those after it.
  void Train(int workers, const std::string& fields = "", int first = 0) {
    for (int w = first; w < first + workers; ++w) Do("register w", w);
    Do("submit job", first, " min=", workers, " ", fields);
    for (int w = first; w < first + workers; ++w) Do("prepared w", w);
  }
  std::string FailToMeet(const Links& broken = {}) {
    for (const auto& [from, to] : broken) Do("incident w", from, " lost w", to);
    return Do("incident w0 interrupted");
  }
  // What comes of the third failure.
  std::string StayCut(const Links& broken) {
    for (int i = 0; i < 2; ++i) EXPECT_THAT(FailToMeet(broken), HasSubstr("no worker was lost"));
    return FailToMeet(broken);
  }
  void Reach(int step, int second) {
    Do("at ", second);
    for (const char* id : {"w0", "w1"}) Do("progress ", id, " step=", step);
    Do("at ", second + 0.5);
    Do("tick");
  }
  std::string TickThrough(int first_second, int last_second) {
    std::string said;
    for (int second = first_second; second <= last_second; ++second) {
      Do("at ", second);
      said += Do("tick");
    }
    return said;
  }

  Transcript transcript_;
};

TEST_F(SetbacksTest, InterruptionsAreLimitedOnlyWhileTheJobGetsNoFurther) {
  Train(2);
  for (int i = 1; i <= 30; ++i) {
    ASSERT_THAT(FailToMeet(), HasSubstr("NewView")) << i;
    Reach(i, i);
  }
  for (int i = 31; i <= 50; ++i) {
    ASSERT_THAT(FailToMeet(), HasSubstr("NewView")) << i;
    Reach(30, i);
  }
  EXPECT_EQ(FailToMeet(), "");
}

TEST_F(SetbacksTest, InterruptionsInTheStoreDoNotCountAfterARestart) {
  Train(2);
  for (int i = 0; i < 20; ++i) FailToMeet();
  Do("restart");
  for (const char* id : {"w0", "w1"}) Do("register ", id, " job=j1 view=21");
  EXPECT_THAT(FailToMeet(), HasSubstr("NewView"));
}

TEST_F(SetbacksTest, WhoTrainsOnGetsNoViewWithAMemberThatHasNotComeBack) {
  Train(3);
  Do("restart");
  for (const char* id : {"w0", "w1"}) Do("register ", id, " job=j1 view=1");
  EXPECT_THAT(Do("incident w0 unmet"), Not(HasSubstr("NewView")));
  for (int second = 1; second <= 30; ++second) {
    Do("at ", second);
    ASSERT_EQ(Do("progress w0 step=", second), "") << second;
    ASSERT_EQ(Do("beat w0 w1"), "") << second;
  }
  Do("at 31");
  EXPECT_THAT(Do("beat w0 w1"), HasSubstr("view 2 [w0 w1]"));
  Do("at 32");
  EXPECT_EQ(Do("beat w0 w1"), "");
}

TEST_F(SetbacksTest, WhoTrainsOnGetsNoViewWithAMemberWhoseLeaseWasOnlyExtended) {
  Train(2);
  Do("incident w0 unmet");
  Do("at 10");
  EXPECT_THAT(Do("tick stalled=10"), Not(HasSubstr("NewView")));
  Do("at 10.1");
  EXPECT_EQ(Do("beat w0 w1"), "");  // sent long ago
  for (const int second : {11, 12, 13}) {
    Do("at ", second);
    EXPECT_EQ(Do("beat w0"), "");
  }
  Do("at 14");
  EXPECT_THAT(Do("beat w0"), HasSubstr("view 2 [w0]"));
}

TEST_F(SetbacksTest, AMissedCheckpointIsNotedOnceAndBringsOneViewWhenAllAreHeard) {
  Train(3);
  EXPECT_THAT(Do("incident w0 unmet"), HasSubstr("keeps training without checkpoints"));
  EXPECT_EQ(Do("incident w1 unmet"), "");
  Do("at 1");
  EXPECT_EQ(Do("beat w0 w1"), "");
  EXPECT_THAT(Do("beat w2"), HasSubstr("view 2 [w0 w1 w2]"));
  EXPECT_EQ(Do("incident w2 unmet view=1"), "");
  Do("at 2");
  EXPECT_EQ(Do("beat w0 w1 w2"), "");
}

TEST_F(SetbacksTest, AfterALastingCutTheLargerSideGoesOnAndTheOtherRests) {
  Do("options lease=1000");
  Train(7);
  const std::string out = StayCut({{2, 3}, {6, 0}});  // of w1 nobody has said anything
  EXPECT_THAT(out, HasSubstr("view 4 [w3 w4 w5 w6]"));
  EXPECT_THAT(out, HasSubstr("-> w1 Stop"));
  for (int w = 3; w < 7; ++w) Do("prepared w", w);
  Do("progress w3 step=1");
  Do("at 299");
  EXPECT_THAT(Do("tick"), Not(HasSubstr("prepares to join")));
  Do("at 301");
  EXPECT_THAT(Do("tick"), HasSubstr("prepares to join"));
}

TEST_F(SetbacksTest, OfEqualSidesThatOfTheFirstRankGoesOn) {
  Train(4);
  EXPECT_THAT(StayCut({{0, 1}, {1, 2}, {2, 3}, {3, 0}}), HasSubstr("view 4 [w0 w2]"));
}

TEST_F(SetbacksTest, OneBrokenLinkCostsOneMember) {
  Train(4);
  EXPECT_THAT(StayCut({{3, 1}}), HasSubstr("view 4 [w0 w2 w3]"));
}

TEST_F(SetbacksTest, WhomNobodyReachesLeavesAlone) {
  Train(4);
  EXPECT_THAT(StayCut({{3, 0}, {2, 0}}), HasSubstr("view 4 [w1 w2 w3]"));
}

TEST_F(SetbacksTest, ACutOfEarlierViewsCostsNobody) {
  Train(3);
  for (int i = 0; i < 2; ++i) FailToMeet({{0, 1}});
  Do("incident w1 lost w0 view=2");
  EXPECT_THAT(FailToMeet(), HasSubstr("view 4 [w0 w1 w2]"));
}

TEST_F(SetbacksTest, NoSideGoesOnAgainstTheSpecification) {
  for (const char* fields : {"min_left=3", "lost=fail"}) {
    transcript_ = Transcript();
    Train(3, fields);
    EXPECT_THAT(StayCut({{0, 1}}), HasSubstr("view 4 [w0 w1 w2]")) << fields;
  }
}

TEST_F(SetbacksTest, AJobThatIsHeardAgainRenewsNoLeaseOfAnother) {
  Train(1);
  Train(2, "", 1);
  for (const int second : {1, 2, 3}) {
    Do("at ", second);
    Do(second == 2 ? "beat w0 w1" : "beat w1");
  }
  Do("at 3.1");
  EXPECT_THAT(Do("tick"), HasSubstr("worker w2 was lost"));
}

TEST_F(SetbacksTest, RareHeartbeatsRenewNoLeaseOfADeadPartner) {
  Do("options heartbeat=1.5");
  Train(2);
  Do("at 1.6");
  Do("beat w0");
  Do("at 3.2");
  EXPECT_THAT(Do("beat w0"), HasSubstr("worker w1 was lost"));
}

TEST_F(SetbacksTest, UnfitWorkersUseUpNoStarts) {
  for (int w = 0; w < 9; ++w) Do("register w", w);
  Do("submit lenet");
  for (int w = 0; w < 4; ++w) Do("failed w", w, " code=5 no data");
  for (int w = 4; w < 7; ++w) Do("leaving w", w);
  Do("failed w7 code=5 no data");
  EXPECT_THAT(Do("prepared w8"), HasSubstr("RUNNING"));
}

TEST_F(SetbacksTest, AllStreamsClosedForLongerThanALeaseCostNoJob) {
  Train(2);
  for (const char* id : {"w0", "w1"}) Do("disconnect ", id);
  EXPECT_THAT(TickThrough(1, 10), Not(HasSubstr("lost")));
  EXPECT_THAT(Do("register w0 job=j1 view=1"), Not(HasSubstr("lost")));
  EXPECT_THAT(TickThrough(11, 12), Not(HasSubstr("lost")));
  EXPECT_THAT(Do("register w1 job=j1 view=1"), HasSubstr("came back"));
  for (const char* id : {"w0", "w1"}) Do("disconnect ", id);
  EXPECT_THAT(TickThrough(13, 43), HasSubstr("FAILED"));
}

TEST_F(SetbacksTest, ANamesakeTakesOverOnceTheHolderHasMissedHeartbeats) {
  Train(2);
  Do("at 1.4");
  Do("beat w0");
  EXPECT_THAT(Do("register w1 inc=2"), HasSubstr("refused"));
  Do("at 1.6");
  EXPECT_THAT(Do("register w0 inc=2"), HasSubstr("refused"));
  const std::string out = Do("register w1 inc=2");
  EXPECT_THAT(out, HasSubstr("view 2 [w0]"));
  EXPECT_THAT(out, HasSubstr("-> w1 HangUp ALREADY_EXISTS: another process has its id now"));
  EXPECT_THAT(out, HasSubstr("-> w1 Welcome"));
  EXPECT_THAT(Do("register w1 inc=1 job=j1 view=1"), HasSubstr("refused"));  // it was only frozen
}

}  // namespace
}  // namespace gg
