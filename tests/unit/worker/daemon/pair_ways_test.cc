// SPDX-License-Identifier: Apache-2.0
#include "worker/job/pair_ways.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

View ViewOfWorkers(int size) {
  View view{1, {}};
  for (int r = 0; r < size; ++r) view.members.push_back({absl::StrCat("w", r), ""});
  return view;
}

const absl::Time kStart = absl::UnixEpoch();

TEST(PairWays, PeersOfOneReasonAreToldOfTogetherAndOnce) {
  PairWays ways(ViewOfWorkers(4));
  ways.Changed(1, /*rdma=*/true, "over rxe0", kStart);
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  ways.Changed(2, false, "the port is down", kStart);
  ways.Changed(3, false, "the port is down", kStart);
  const auto news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kLost);
  EXPECT_EQ(news[0].reason, "the port is down");
  EXPECT_THAT(news[0].peers, ElementsAre("w2", "w3"));

  ways.Changed(2, true, "over rxe0", kStart);
  ASSERT_EQ(ways.TakeNews().size(), 1);
  ways.Changed(2, false, "the port is down", kStart);  // as before
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  EXPECT_EQ(ways.counts().lost, 3);
  EXPECT_EQ(ways.counts().rdma, 1);
  EXPECT_EQ(ways.counts().without, 2);
}

TEST(PairWays, APortThatIsMissingIsToldOfOnceAndSoIsItsReturn) {
  PairWays ways(ViewOfWorkers(2));
  ways.Changed(1, true, "over mlx5_0 and mlx5_1", kStart);
  ways.Changed(1, true, "over mlx5_0", kStart, "mlx5_1: the port is down");
  auto news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kPortLost);
  EXPECT_EQ(news[0].reason, "mlx5_1: the port is down");
  ways.Changed(1, true, "over mlx5_0 and mlx5_1", kStart);
  news = ways.TakeNews();
  ASSERT_EQ(news.size(), 1);
  EXPECT_EQ(news[0].kind, PairWays::Kind::kPortBack);
  ways.Changed(1, true, "over mlx5_0", kStart, "mlx5_1: the port is down");  // as before
  EXPECT_THAT(ways.TakeNews(), IsEmpty());
  EXPECT_EQ(ways.counts().ports_lost, 2);
  EXPECT_EQ(ways.counts().lost, 0);
}

TEST(PairWays, APortThatWasMissingFromTheBeginningIsToldOf) {
  PairWays ways(ViewOfWorkers(2));
  ways.Changed(1, true, "over mlx5_0", kStart, "mlx5_1: the port is down");
  ASSERT_EQ(ways.TakeNews().size(), 1);
  EXPECT_EQ(ways.counts().ports_lost, 1);
}

TEST(PairWays, EverNewReasonsComeToAnEnd) {
  PairWays ways(ViewOfWorkers(2));
  size_t told = 0;
  for (int i = 0; i < 1000; ++i) {
    ways.Changed(1, false, absl::StrCat("packet ", i, " was lost"), kStart);
    told += ways.TakeNews().size();
    ways.Changed(1, true, "over rxe0", kStart);
    told += ways.TakeNews().size();
  }
  EXPECT_LT(told, 50);
  EXPECT_EQ(ways.counts().lost, 1000);
}

TEST(PairWays, SummaryNamesThoseWithout) {
  PairWays ways(ViewOfWorkers(8));
  EXPECT_EQ(ways.Summary(), "");
  ways.Changed(1, false, "no", kStart);
  EXPECT_EQ(ways.Summary(), "");
  ways.Changed(2, true, "", kStart);
  EXPECT_EQ(ways.Summary(), "verbs, but not with w1");
  for (Rank r = 3; r < 8; ++r) ways.Changed(r, false, "no", kStart);
  EXPECT_EQ(ways.Summary(), "verbs, but not with w1, w3, w4, w5 and 2 more");
  for (Rank r = 1; r < 8; ++r) ways.Changed(r, true, "", kStart);
  EXPECT_EQ(ways.Summary(), "verbs");
}

TEST(PairWays, OneThatNeverHadItIsWithoutForEver) {
  PairWays ways(ViewOfWorkers(3));
  ways.Changed(1, true, "", kStart);
  ways.Changed(1, false, "retries", kStart + absl::Seconds(10));
  EXPECT_EQ(ways.WithoutSince(kStart + absl::Seconds(9)), "");
  EXPECT_EQ(ways.WithoutSince(kStart + absl::Seconds(10)), "w1: retries");
  ways.Changed(1, false, "another try", kStart + absl::Seconds(50));
  EXPECT_EQ(ways.WithoutSince(kStart + absl::Seconds(10)), "w1: another try");
  ways.Changed(1, true, "", kStart + absl::Seconds(60));
  EXPECT_EQ(ways.WithoutSince(absl::InfiniteFuture()), "");
  ways.Changed(2, false, "another subnet", kStart + absl::Seconds(60));
  EXPECT_EQ(ways.WithoutSince(kStart), "w2: another subnet");
}

}  // namespace
}  // namespace gg
