// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "worker/script/process/output.h"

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
