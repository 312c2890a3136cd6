// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "worker/script/process/output.h"
#include "worker/script/samples/sample_ledger.h"

namespace gg {
namespace {

using ::testing::ElementsAre;

TEST(SecretsOfWorkerTest, TakesCredentialsAndMarkedValuesButNoSettings) {
  const std::map<std::string, std::string> secrets = {{"HF_TOKEN", "made-up-value"},
                                                      {"wandb_api_key_2", "made-up-value\n"},
                                                      {"AWS_SECRET_ACCESS_KEY", "/madeUp/value"},
                                                      {"GOSSIPGRAD_MASK_0_PLAIN", "made-up-value"},
                                                      {"GOSSIPGRAD_MASK_PASSWORD", "short"}};
  std::map<std::string, std::string> environment = {
      {"TOKENIZERS_PARALLELISM", "false"},
      {"MAX_TOKENS", "100000000"},
      {"EOS_TOKEN", "<|endoftext|>"},
      {"METRIC_KEY", "eval_loss"},
      {"GOOGLE_APPLICATION_CREDENTIALS", "/etc/keys/a.json"},
      {"GOSSIPGRAD_MASK_0_STAGE", "test"},
      {"GOSSIPGRAD_MASK_0_USE_TOKEN", "True"},
      {"_", "gg-worker"}};
  environment.insert(secrets.begin(), secrets.end());
  EXPECT_EQ(SecretsOfWorker(environment), secrets);
}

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

TEST(SampleLedgerTest, InterleavesByShareAndFillsBatches) {
  Standing own;
  SampleLedger ledger(own, {}, 9, 2, 2, {64, 16});
  EXPECT_THAT(ledger.Shard(0, 0), ElementsAre(0, 1, 3, 4, 5, 6, 8, 0));
  EXPECT_THAT(ledger.Shard(0, 1), ElementsAre(2, 7));
  EXPECT_EQ(ledger.Distinct(0, 0), 7);
  EXPECT_EQ(ledger.Steps(0), 3);
}

TEST(SampleLedgerTest, EverySampleIsInOneShardWhateverTheShares) {
  for (const int samples : {1, 2, 141, 142, 1000}) {
    Standing own;
    SampleLedger ledger(own, {}, samples, 4, 4, {64, 1, 13, 64});
    std::vector<int> readers(static_cast<size_t>(samples));
    for (Rank rank = 0; rank < 4; ++rank) {
      const std::vector<SampleId> shard = ledger.Shard(0, rank);
      ASSERT_GE(shard.size(), 4);
      EXPECT_EQ(shard.size() % 4, 0);
      for (size_t i = 0; i < ledger.Distinct(0, rank); ++i) ++readers.at(shard.at(i));
    }
    EXPECT_THAT(readers, ::testing::Each(1)) << samples;
  }
}

TEST(SampleLedgerTest, MarksSayWhatUnequalSharesHaveRead) {
  Standing own;
  SampleLedger(own, {}, 15, 2, 2, {64, 16}).Note({ReadMark(0, 4), ReadMark(0, 1)});
  SampleLedger next(own, own.read, 15, 2, 2, {32, 64});
  EXPECT_THAT(next.Shard(0, 0), ElementsAre(11, 14));
  EXPECT_THAT(next.Shard(0, 1), ElementsAre(10, 12, 13, 10));
  next.Note({ReadMark(0, 1), ReadMark(0, 2)});
  SampleLedger last(own, own.read, 15, 2, 2, {32, 64});
  EXPECT_EQ(last.Steps(0), 0);
  EXPECT_TRUE(last.Shard(0, 0).empty());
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
