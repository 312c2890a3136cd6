// SPDX-License-Identifier: Apache-2.0
#include "worker/data/sample_loader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/rng.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Random 8 x 8 images whose label is their number.
class FlawedImages final : public Dataset {
 public:
  FlawedImages() {
    shape = {1, 8, 8};
    classes = size();
  }
  int64_t size() const override { return 10; }
  int32_t label(int64_t i) const override { return static_cast<int32_t>(i); }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    if (bad.count(i) > 0) return error;
    Rng rng(1, "test/image", static_cast<uint64_t>(i));
    record.resize(shape.bytes());
    for (uint8_t& pixel : record) pixel = static_cast<uint8_t>(rng.NextU32());
    return absl::OkStatus();
  }
  std::string Name(int64_t i) const override { return "a\nb" + std::to_string(i); }

  std::set<int64_t> bad;
  absl::Status error = absl::DataLossError("truncated");
};

class SampleLoaderTest : public ::testing::Test {
 protected:
  absl::Status Train(const std::vector<SampleId>& ids, uint64_t epoch = 0) {
    const auto loader = SampleLoader::Make(data_, Split::kTrain, options_).value();
    const auto read = [&](size_t row, std::vector<uint8_t>& record) {
      return data_.Read(ids[row], record);
    };
    return loader->LoadAll(ids, epoch, read, Rows(ids.size()));
  }
  SampleRows Rows(size_t count) {
    x_.assign(count * 64, 0);
    labels_.assign(count, -1);
    return {absl::MakeSpan(x_), absl::MakeSpan(labels_), {}};
  }
  void SkipUpTo(int64_t limit) {
    options_.spec.bad_records = "skip";
    options_.spec.max_bad_records = limit;
    options_.bad_records = std::make_shared<BadRecords>(options_.spec);
  }

  FlawedImages data_;
  SampleLoaderOptions options_;
  std::vector<float> x_;
  std::vector<int32_t> labels_;
};

TEST_F(SampleLoaderTest, AugmentationDependsOnSampleAndEpochButNotOnThreadsOrRows) {
  options_.spec.transform.padding = {2};
  options_.spec.transform.random_crop = {8};
  ASSERT_TRUE(Train({0, 1, 2, 3, 4, 5}).ok());
  const std::vector<float> first = x_;
  options_.threads = 4;
  ASSERT_TRUE(Train({0, 1, 2, 3, 4, 5}).ok());
  EXPECT_EQ(x_, first);
  ASSERT_TRUE(Train({5}).ok());
  EXPECT_TRUE(std::equal(x_.begin(), x_.end(), first.end() - 64));
  ASSERT_TRUE(Train({0, 1, 2, 3, 4, 5}, 1).ok());
  EXPECT_NE(x_, first);
}

TEST_F(SampleLoaderTest, ABadRecordFailsWithNameReasonAndRemedyOnOneLine) {
  data_.bad = {2};
  const absl::Status status = Train({1, 2, 3});
  EXPECT_TRUE(absl::IsDataLoss(status));
  EXPECT_THAT(std::string(status.message()), HasSubstr("a\\nb2: truncated; fix or remove it"));
}

TEST_F(SampleLoaderTest, ASkippedRecordIsReplacedByAGoodOneAndCountedOnce) {
  data_.bad = {2};
  SkipUpTo(1);
  ASSERT_TRUE(Train({1, 2, 2}).ok());
  ASSERT_NE(labels_[1], 2);
  const std::vector<float> replaced(x_.begin() + 64, x_.begin() + 128);
  ASSERT_TRUE(Train({static_cast<SampleId>(labels_[1])}).ok());
  EXPECT_EQ(x_, replaced);
  EXPECT_THAT(options_.bad_records->TakeNew(), ElementsAre("a\\nb2: truncated"));
  data_.bad = {2, 3};
  EXPECT_THAT(std::string(Train({3}).message()), HasSubstr("max_bad_records"));
}

TEST_F(SampleLoaderTest, ASetWithoutAGoodRecordFails) {
  for (int64_t i = 0; i < data_.size(); ++i) data_.bad.insert(i);
  SkipUpTo(100);
  EXPECT_TRUE(absl::IsDataLoss(Train({0})));
}

TEST_F(SampleLoaderTest, ASourceThatIsDownIsNotSkipped) {
  data_.bad = {2};
  data_.error = absl::FailedPreconditionError("no server");
  SkipUpTo(100);
  EXPECT_EQ(Train({1, 2, 3}), data_.error);
}

TEST_F(SampleLoaderTest, EvaluationLeavesSkippedRecordsOut) {
  ASSERT_TRUE(Train({3, 6}).ok());
  const std::vector<float> good = x_;
  data_.bad = {4, 5};
  SkipUpTo(2);
  const auto loader = SampleLoader::Make(data_, Split::kTest, options_).value();
  ASSERT_EQ(loader->LoadGood(3, Rows(4)).value(), 2u);
  EXPECT_EQ(labels_[1], 6);
  EXPECT_TRUE(std::equal(good.begin(), good.end(), x_.begin()));
}

}  // namespace
}  // namespace gg
