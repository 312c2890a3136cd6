// SPDX-License-Identifier: Apache-2.0
#include "worker/job/pair_ways.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "worker/job/pair_watch.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

View ViewOfWorkers(int size) {
  View view{1, {}};
  for (int r = 0; r < size; ++r) view.members.push_back({absl::StrCat("w", r), ""});
  return view;
}

TEST(PairWays, PeersOfOneReasonAreToldOfTogetherAndOnce) {
  PairWays ways(ViewOfWorkers(4));
  ways.Changed(1, /*rdma=*/true, "over rxe0");
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  ways.Changed(2, false, "the port is down");
  ways.Changed(3, false, "the port is down");
  const auto news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kLost);
  EXPECT_EQ(news[0].reason, "the port is down");
  EXPECT_THAT(news[0].peers, ElementsAre("w2", "w3"));

  ways.Changed(2, true, "over rxe0");
  ASSERT_EQ(ways.TakeNews().size(), 1);
  ways.Changed(2, false, "the port is down");  // as before
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  EXPECT_EQ(ways.counts().lost, 3);
  EXPECT_EQ(ways.counts().rdma, 1);
  EXPECT_EQ(ways.counts().without, 2);
}

TEST(PairWays, APortThatIsMissingIsToldOfOnceAndSoIsItsReturn) {
  PairWays ways(ViewOfWorkers(2));
  ways.Changed(1, true, "over mlx5_0 and mlx5_1");
  ways.Changed(1, true, "over mlx5_0", "mlx5_1: the port is down");
  auto news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kPortLost);
  EXPECT_EQ(news[0].reason, "mlx5_1: the port is down");
  ways.Changed(1, true, "over mlx5_0 and mlx5_1");
  news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kPortBack);
  ways.Changed(1, true, "over mlx5_0", "mlx5_1: the port is down");  // as before
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  EXPECT_EQ(ways.counts().ports_lost, 2);
  EXPECT_EQ(ways.counts().lost, 0);
}

TEST(PairWays, APortThatWasMissingFromTheBeginningIsToldOf) {
  PairWays ways(ViewOfWorkers(2));
  ways.Changed(1, true, "over mlx5_0", "mlx5_1: the port is down");
  ASSERT_EQ(ways.TakeNews().size(), 1);
  EXPECT_EQ(ways.counts().ports_lost, 1);
}

TEST(PairWays, EverNewReasonsComeToAnEnd) {
  PairWays ways(ViewOfWorkers(2));
  size_t told = 0;
  for (int i = 0; i < 1000; ++i) {
    ways.Changed(1, false, absl::StrCat("packet ", i, " was lost"));
    told += ways.TakeNews().size();
    ways.Changed(1, true, "over rxe0");
    told += ways.TakeNews().size();
  }
  EXPECT_LT(told, 50);
  EXPECT_EQ(ways.counts().lost, 1000);
}

TEST(PairWays, SummaryNamesThoseWithout) {
  PairWays ways(ViewOfWorkers(8));
  EXPECT_EQ(ways.Summary(), "");
  ways.Changed(1, false, "no");
  EXPECT_EQ(ways.Summary(), "");
  ways.Changed(2, true, "");
  EXPECT_EQ(ways.Summary(), "verbs, but not with w1");
  for (Rank r = 3; r < 8; ++r) ways.Changed(r, false, "no");
  EXPECT_EQ(ways.Summary(), "verbs, but not with w1, w3, w4, w5 and 2 more");
  for (Rank r = 1; r < 8; ++r) ways.Changed(r, true, "");
  EXPECT_EQ(ways.Summary(), "verbs");
}

class DemandedRdma : public ::testing::Test {
 protected:
  DemandedRdma() { Enter("job", 1); }
  void Enter(const std::string& job, uint64_t number, int size = 3) {
    View view = ViewOfWorkers(size);
    view.number = number;
    change_ = {.job_id = job, .view = number, .reason = "the port is down"};
    watch_.Watch(job, view, /*demanded=*/true);
  }
  // Whether the job continues.
  bool Tell(Rank peer, bool rdma, int second) {
    change_.peer = peer;
    change_.way = rdma ? PairChange::Way::kVerbs : PairChange::Way::kBase;
    watch_.Changed(change_, absl::UnixEpoch() + absl::Seconds(second));
    return watch_.Check().ok();
  }

  PairWatch watch_;
  PairChange change_;
};

TEST_F(DemandedRdma, APairThatDoesNotMeetAfterABreakEndsNothing) {
  EXPECT_TRUE(Tell(1, true, 0));
  EXPECT_TRUE(Tell(1, false, 10));
  EXPECT_TRUE(Tell(2, true, 600));
  EXPECT_TRUE(Tell(1, false, 700));  // may be another short break
  EXPECT_TRUE(Tell(1, true, 800));
  EXPECT_TRUE(Tell(1, false, 900));
}

TEST_F(DemandedRdma, AFirstMeetingDuringABreakEndsNothing) {
  EXPECT_TRUE(Tell(1, true, 0));
  EXPECT_TRUE(Tell(2, false, 10));
  Enter("job", 2);
  EXPECT_TRUE(Tell(1, false, 11));
  Enter("another job", 1);
  EXPECT_FALSE(Tell(1, false, 12));
}

TEST_F(DemandedRdma, RetriesThatFailForAMinuteEndTheJobAcrossViews) {
  EXPECT_TRUE(Tell(1, true, 0));
  for (const int second : {10, 40, 41, 69}) EXPECT_TRUE(Tell(1, false, second));
  Enter("job", 2);
  change_.failed_again = true;
  EXPECT_FALSE(Tell(1, false, 70));
  EXPECT_THAT(std::string(watch_.Check().message()), ::testing::HasSubstr("w1: the port is down"));
}

TEST_F(DemandedRdma, AWorkerThatLeftTakesItsFailuresWithIt) {
  EXPECT_TRUE(Tell(1, true, 0));
  for (const int second : {10, 40}) EXPECT_TRUE(Tell(2, false, second));
  Enter("job", 2, 2);
  Enter("job", 3);
  EXPECT_TRUE(Tell(2, false, 100));
}

}  // namespace
}  // namespace gg
