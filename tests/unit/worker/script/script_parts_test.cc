// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "worker/script/output.h"
#include "worker/script/sample_ledger.h"

namespace gg {
namespace {

using ::testing::ElementsAre;

TEST(SampleLedgerTest, ShardsAsDistributedSamplerDoes) {
  Standing own;
  SampleLedger ledger(own, {}, 7, 2, 3);
  EXPECT_THAT(ledger.Shard(0, 0), ElementsAre(0, 3, 6));
  EXPECT_THAT(ledger.Shard(0, 2), ElementsAre(2, 5, 1));
  EXPECT_EQ(ledger.Distinct(0, 2), 2);
}

TEST(SampleLedgerTest, OnlyWhatALostRankHadNotAnnouncedIsReadAgain) {
  Standing own;
  SampleLedger(own, {}, 12, 2, 2).Note({ReadMark(1, 1), ReadMark(0, 2)});
  EXPECT_EQ(own.epoch, 0);
  SampleLedger alone(own, own.read, 12, 2, 1);
  EXPECT_THAT(alone.Shard(0, 0), ElementsAre(9, 11));
  EXPECT_EQ(alone.Shard(1, 0).size(), 10);
  alone.Note({ReadMark(1, 0)});
  EXPECT_EQ(own.epoch, 1);
  EXPECT_EQ(own.closed, 1);
  EXPECT_FALSE(own.read.contains(0));
}

TEST(LineSplitterTest, ThinsProgressBarsAndBoundsLines) {
  std::vector<std::string> lines;
  LineSplitter splitter([&](const std::string& line) { lines.push_back(line); });
  splitter.Feed("a\r\n\n\r1%\r2%\r3%\r100%\n", absl::UnixEpoch());
  const std::string full(LineSplitter::kMaxLineBytes, 'x');
  splitter.Feed(full + "y\xff", absl::UnixEpoch());
  splitter.Flush();
  EXPECT_THAT(lines, ElementsAre("a", "1%", "100%", full, "y?"));
}

}  // namespace
}  // namespace gg
