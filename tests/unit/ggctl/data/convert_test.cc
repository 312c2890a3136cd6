// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/convert.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "ggctl/data/access.h"
#include "ggctl/data/output_directory.h"
#include "tests/unit/ggctl/data/sample_files.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Key;

// Colour images of 2 x 1, sorted by class. Sample i has the values i, 1, 2, 3, 4, 5.
struct FailingPixels final : Dataset {
  explicit FailingPixels(int64_t samples) : count(samples) {
    shape = {3, 1, 2};
    classes = 2;
  }
  int64_t size() const override { return count; }
  int32_t label(int64_t i) const override { return i < count / 2 ? 0 : 1; }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    ++reads;
    if (i == failing) return failure;
    record = {static_cast<uint8_t>(i), 1, 2, 3, 4, 5};
    return absl::OkStatus();
  }
  std::string Name(int64_t i) const override { return absl::StrCat("row ", i); }

  int64_t count, failing = -1;
  absl::Status failure = absl::DataLossError("is cut short");
  mutable std::atomic<int> reads = 0;
};

class ConvertTest : public ::testing::Test {
 protected:
  void SetUp() override {
    data_.train = train_;
    data_.test = test_;
  }
  absl::StatusOr<ConvertResult> Convert(const std::string& name) {
    return ConvertToShards(data_, folder_.In(name), options_);
  }
  std::map<std::string, std::string> Files(const std::string& name) const {
    std::map<std::string, std::string> files;
    for (const auto& entry : std::filesystem::directory_iterator(folder_.In(name)))
      files[entry.path().filename().string()] = ContentsOf(entry.path().string());
    return files;
  }
  OpenedData Open(const std::string& name) const {
    DataSpec spec;
    spec.format = "auto";
    spec.path = folder_.In(name);
    return OpenDataWithoutJob(spec, 1).value();
  }
  // Stops in the test split, with the training shards complete.
  void Interrupt(const std::string& name) {
    test_->failing = 0;
    test_->failure = absl::FailedPreconditionError("the server is gone");
    ASSERT_EQ(Convert(name).status(), test_->failure);
    test_->failing = -1;
  }

  TestFolder folder_;
  std::shared_ptr<FailingPixels> train_ = std::make_shared<FailingPixels>(20);
  std::shared_ptr<FailingPixels> test_ = std::make_shared<FailingPixels>(4);
  OpenedData data_;
  ConvertOptions options_ = {.samples_per_shard = 8};
};

TEST_F(ConvertTest, EverySampleIsReadBackOnceAndShuffled) {
  ASSERT_EQ(Convert("out").status(), absl::OkStatus());
  EXPECT_THAT(Files("out"),
              ElementsAre(Key("classes.txt"), Key("test-000000.tar"), Key("train-000000.tar"),
                          Key("train-000001.tar"), Key("train-000002.tar")));
  const OpenedData shards = Open("out");
  ASSERT_EQ(shards.train->size(), 20);
  std::vector<int> order;
  for (int64_t i = 0; i < 20; ++i) {
    std::vector<uint8_t> record;
    Image image;
    ASSERT_TRUE(shards.train->Read(i, record).ok());
    ASSERT_TRUE(DecodeImage(record, {.width = 2, .height = 1}, image).ok());
    order.push_back(image.pixels[0]);
    EXPECT_THAT(image.pixels, ElementsAre(order.back(), 2, 4, 1, 3, 5));
    EXPECT_EQ(shards.train->label(i), train_->label(order.back()));
  }
  EXPECT_FALSE(std::ranges::is_sorted(order));
  std::ranges::sort(order);
  EXPECT_EQ(std::ranges::adjacent_find(order), order.end());
}

TEST_F(ConvertTest, ImagesKeepTheirBytesAndGetTheirTrueExtension) {
  WritePets(folder_);
  const std::string png = PlainPng(5, 7, {1, 2, 3});
  folder_.Write("pets/test/cat/wrong.jpg", png);
  data_ = Open("pets");
  ASSERT_EQ(Convert("out").status(), absl::OkStatus());
  auto files = Files("out");
  EXPECT_EQ(files["classes.txt"], "cat\ndog\n");
  EXPECT_THAT(files["test-000000.tar"], HasSubstr(png));
  EXPECT_THAT(files["test-000000.tar"], ::testing::Not(HasSubstr(".jpg")));
}

TEST_F(ConvertTest, ShardsStayWithinTheirSize) {
  options_ = {.shard_bytes = 16384};
  const auto result = Convert("out");
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(result->train.shards, 3);
  for (const auto& [name, content] : Files("out")) EXPECT_LE(content.size(), 16384u) << name;
}

TEST_F(ConvertTest, ResumesToTheSameBytes) {
  ASSERT_TRUE(Convert("whole").ok());
  Interrupt("resumed");
  folder_.Write(absl::StrCat("resumed/", ConvertDirectory::kTemporaryName), "left by a kill");
  train_->reads = 0;
  EXPECT_EQ(Convert("resumed").value().resumed_shards, 3);
  EXPECT_EQ(train_->reads, 0);
  EXPECT_EQ(Files("resumed"), Files("whole"));

  Interrupt("lost");
  std::filesystem::remove(folder_.In("lost/train-000001.tar"));
  EXPECT_EQ(Convert("lost").value().resumed_shards, 0);
  EXPECT_EQ(Files("lost"), Files("whole"));
}

TEST_F(ConvertTest, ABadRecordStopsItWhereverItLiesUntilItIsSkipped) {
  for (train_->failing = 0; train_->failing < 20; ++train_->failing) {
    std::filesystem::remove_all(folder_.In("resumed"));
    std::filesystem::remove_all(folder_.In("whole"));
    const std::string bad = absl::StrCat("row ", train_->failing, ": is cut short");
    options_.skip_bad = false;
    EXPECT_THAT(Convert("resumed").status().message(), HasSubstr(bad + "; add --skip-bad"));
    options_.skip_bad = true;
    const ConvertResult result = Convert("resumed").value();
    EXPECT_EQ(result.train.samples, 19);
    ASSERT_EQ(result.bad.size(), 1u);
    EXPECT_EQ(ToString(result.bad[0]), bad);
    ASSERT_TRUE(Convert("whole").ok());
    EXPECT_EQ(Files("resumed"), Files("whole"));
  }
}

TEST_F(ConvertTest, RemembersSkippedRecordsAcrossRuns) {
  options_.skip_bad = true;
  train_->failing = 3;
  Interrupt("out");
  options_.skip_bad = false;
  EXPECT_TRUE(absl::IsAlreadyExists(Convert("out").status()));
  options_.skip_bad = true;
  EXPECT_EQ(ToString(Convert("out").value().bad.at(0)), "row 3: is cut short");
}

TEST_F(ConvertTest, RefusesADirectoryThatIsNotItsOwn) {
  Interrupt("out");
  const auto before = Files("out");
  ++options_.seed;
  EXPECT_THAT(Convert("out").status().message(), HasSubstr("other data or with other options"));
  --options_.seed;
  ++data_.fingerprint;
  EXPECT_TRUE(absl::IsAlreadyExists(Convert("out").status()));
  EXPECT_EQ(Files("out"), before);

  folder_.Write("full/train-000000.tar", "somebody's");
  EXPECT_THAT(Convert("full").status().message(), HasSubstr("holds train-000000.tar"));
  const auto held = ConvertDirectory::Open(folder_.In("busy"));
  EXPECT_TRUE(absl::IsAborted(Convert("busy").status()));
}

TEST_F(ConvertTest, RefusesFeaturesAndADirectoryInsideTheSource) {
  const std::string table = WriteRegressionTable(folder_);
  std::filesystem::create_directory_symlink(table, folder_.In("link"));
  EXPECT_FALSE(CheckOutsideSource(table, table).ok());
  EXPECT_FALSE(CheckOutsideSource(table, folder_.In("link/new/shards")).ok());
  EXPECT_TRUE(CheckOutsideSource(table, table + "-shards").ok());
  data_ = Open("table");
  EXPECT_TRUE(absl::IsInvalidArgument(Convert("out").status()));
  EXPECT_FALSE(std::filesystem::exists(folder_.In("out")));
}

}  // namespace
}  // namespace gg
