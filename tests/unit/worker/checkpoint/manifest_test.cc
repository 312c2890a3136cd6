// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/manifest.h"

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_replace.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

// Every value is another one, so that none can take the place of another unnoticed.
CheckpointManifest Full() {
  CheckpointManifest m;
  m.job = "lenet";
  m.replica = 2;
  m.workers = 3;
  m.epochs = 4.0 / 3;
  m.data_fingerprint = 0xfedcba9876543210;
  m.samples = 77;
  m.files = {{"replica-0002.safetensors", 1234, 0x0123456789abcdef}};
  m.recipe = Recipe{.model = "mlp",
                    .graph = 0xf123456789abcdef,
                    .settings = {{"spec.optimizer.name", "adam"}},
                    .rate_factors = {{"fc1.bias", 0.1}, {"fc1.weight", 0}}};
  TrainingState& s = m.state;
  s.standing.epoch = 1;
  s.standing.updates = 101;
  s.standing.checkpoints = 7;
  s.standing.broken_off = true;
  s.standing.read.emplace(1, SampleSet(77)).first->second.Insert(76);
  s.standing.read.emplace(3, SampleSet(77)).first->second.Insert(5);
  s.step = 11;
  s.samples = 12;
  s.exchange = {.messages_sent = 13,
                .bytes_sent = 14,
                .exchanges_done = 15,
                .exchanges_skipped = 16,
                .waited = absl::Nanoseconds(17),
                .mixed = absl::Seconds(18),
                .partner_distance = 0.1};
  s.ring.trades_begun = 20;
  s.ring.trades_committed = 21;
  s.ring.trades_late = 22;
  s.ring.trades_skipped = 23;
  s.ring.samples_sent = 24;
  s.ring.samples_received = 25;
  s.ring.messages_sent = 26;
  s.ring.bytes_sent = 27;
  s.ring.messages_damaged = 28;
  s.ring.messages_repeated = 29;
  s.ring.samples_in_doubt = 30;
  s.ring.waited = absl::Nanoseconds(31);
  for (size_t i = 0; i < kPhaseCount; ++i) s.phases.spent[i] = absl::Nanoseconds(40 + i);
  s.phases.ring_wait = absl::Nanoseconds(50);
  s.phases.wall = absl::Hours(51);
  s.evaluation = absl::Nanoseconds(52);
  s.loss_scale = 65536;
  s.epoch = 1;
  s.epoch_loss = 1e-17 + 2.0 / 3;
  s.epoch_steps = 55;
  s.epochs = {{.epoch = 1,
               .train_loss = 0.3,
               .evaluated = true,
               .test_correct = 60,
               .test_samples = 61,
               .step = 62}};
  return m;
}

TEST(Manifest, IsReadAsItWasWritten) {
  const std::string text = WriteManifest(Full());
  const auto read = ReadManifest(text);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(WriteManifest(*read), text);
  const CheckpointManifest full = Full();
  EXPECT_EQ(read->job, full.job);
  EXPECT_EQ(read->data_fingerprint, full.data_fingerprint);
  EXPECT_EQ(read->files, full.files);
  EXPECT_EQ(read->recipe, full.recipe);
  EXPECT_EQ(read->epochs, full.epochs);
  EXPECT_EQ(read->state.standing, full.state.standing);
  EXPECT_EQ(read->state.epoch_loss, full.state.epoch_loss);
  EXPECT_EQ(read->state.loss_scale, full.state.loss_scale);
  EXPECT_EQ(read->state.exchange.waited, full.state.exchange.waited);
  EXPECT_EQ(read->state.ring.waited, full.state.ring.waited);
  EXPECT_EQ(read->state.phases.spent, full.state.phases.spent);
  ASSERT_EQ(read->state.epochs.size(), 1u);
  EXPECT_EQ(read->state.epochs[0].test_samples, 61u);
}

TEST(Manifest, NeedsNoRecipe) {
  CheckpointManifest released = Full();
  released.recipe.reset();
  EXPECT_EQ(ReadManifest(WriteManifest(released)).value().recipe, std::nullopt);
}

TEST(Manifest, NamesTheWritersOnlyWhereNotAllWrite) {
  CheckpointManifest manifest = Full();
  EXPECT_THAT(WriteManifest(manifest), ::testing::Not(HasSubstr("writers")));
  manifest.writers = 2;
  EXPECT_EQ(ReadManifest(WriteManifest(manifest)).value().writers, 2);
  manifest.writers = 4;
  EXPECT_THAT(ReadManifest(WriteManifest(manifest)).status().message(), HasSubstr("writers"));
  manifest.workers = 10000;
  EXPECT_EQ(ReadManifest(WriteManifest(manifest)).value().workers, 10000);
}

TEST(Manifest, DamageAnywhereIsFound) {
  const std::string text = WriteManifest(Full());
  for (size_t at = 0; at < text.size(); ++at) {
    std::string damaged = text;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    const auto read = ReadManifest(damaged);
    // White space between the parts of the text may be another.
    EXPECT_EQ(read.ok() ? WriteManifest(*read) : text, text) << "byte " << at;
    // Without its last end of line it is whole.
    EXPECT_EQ(ReadManifest(text.substr(0, at)).ok(), at + 1 == text.size()) << "cut off at " << at;
  }
}

TEST(Manifest, NamesWhatIsMissing) {
  const auto read = ReadManifest(SealManifest(R"({"version": 1, "job": "a"})"));
  EXPECT_EQ(read.status().code(), absl::StatusCode::kDataLoss);
  EXPECT_THAT(read.status().message(), HasSubstr("replica"));
}

TEST(Manifest, OfANewerVersionIsRefusedNotGuessed) {
  const auto read = ReadManifest(SealManifest(R"({"version": 2})"));
  EXPECT_EQ(read.status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST(Manifest, KeepsTheTestLossOfEpochsAndReadsCurvesWithoutIt) {
  CheckpointManifest manifest = Full();
  manifest.state.epochs[0].test_loss_sum = 7.5;
  manifest.state.epochs[0].regression = true;
  const std::string text = WriteManifest(manifest);
  const auto read = ReadManifest(text);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->state.epochs.at(0).test_loss_sum, 7.5);
  EXPECT_TRUE(read->state.epochs.at(0).regression) << "or it resumes with an accuracy of 0";
  nlohmann::json content = nlohmann::json::parse(text)["manifest"];
  for (const char* key : {"test_loss_sum", "regression"}) content["curve"][0].erase(key);
  const auto older = ReadManifest(SealManifest(content.dump()));
  ASSERT_TRUE(older.ok()) << older.status();
  EXPECT_EQ(older->state.epochs.at(0).test_loss_sum, -1);
}

}  // namespace
}  // namespace gg
