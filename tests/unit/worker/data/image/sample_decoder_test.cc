// SPDX-License-Identifier: Apache-2.0
// tests/data compares the transforms with torchvision's.
#include "worker/data/sample_decoder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <limits>

#include "core/status.h"
#include "tests/unit/worker/data/image/image_files.h"
#include "worker/data/image/resample.h"

namespace gg::image_files {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::FloatEq;
using ::testing::HasSubstr;

class SampleDecoderTest : public ::testing::Test {
 protected:
  // The input, then the targets.
  absl::StatusOr<std::vector<float>> Decode(const Bytes& record, SampleId id = 0,
                                            uint64_t epoch = 0) {
    GG_ASSIGN_OR_RETURN(const auto decoder, SampleDecoder::Make(spec_, data_, split_, seed_));
    if (!scratch_) scratch_ = decoder->MakeScratch();
    const size_t inputs = decoder->shape().bytes();
    std::vector<float> out(inputs + static_cast<size_t>(data_.targets));
    const auto all = absl::MakeSpan(out);
    GG_RETURN_IF_ERROR(
        decoder->Decode(record, id, epoch, *scratch_, all.first(inputs), all.subspan(inputs)));
    return out;
  }
  std::string Error(const Bytes& record = {}) { return Decode(record).status().ToString(); }
  static Bytes Floats(const std::vector<float>& values) {
    Bytes bytes(values.size() * sizeof(float));
    std::memcpy(bytes.data(), values.data(), bytes.size());
    return bytes;
  }

  DataSpec spec_;
  MemoryDataset data_;
  Split split_ = Split::kTrain;
  uint64_t seed_ = 1;
  std::unique_ptr<SampleDecoder::Scratch> scratch_;
};

TEST_F(SampleDecoderTest, PixelsAreNormalisedPerChannel) {
  data_.shape = {2, 9, 11};
  spec_.mean = {0.13, 0.5};
  spec_.stddev = {0.31};
  const Bytes record = Noise(11, 9, 2).pixels;
  std::vector<float> expected;
  for (size_t i = 0; i < record.size(); ++i) {
    expected.push_back(record[i] * static_cast<float>(1 / (255 * 0.31)) +
                       static_cast<float>(-spec_.mean[i / 99] / 0.31));
  }
  EXPECT_EQ(Decode(record).value(), expected);
  spec_.transform.center_crop = {9, 11};
  EXPECT_EQ(Decode(record).value(), expected);
  EXPECT_EQ(Error({1, 2}), "DATA_LOSS: record has 2 bytes instead of 198");
}

TEST_F(SampleDecoderTest, FloatsAndTargets) {
  data_.encoding = RecordEncoding::kFloats;
  data_.shape = {2, 1, 1};
  data_.targets = 1;
  EXPECT_THAT(Decode(Floats({16777215, -0.1f, 7})).value(), ElementsAre(16777215, -0.1f, 7));
  spec_.mean = {1, 2};
  spec_.stddev = {2, 4};
  EXPECT_THAT(Decode(Floats({5, 0, 7})).value(), ElementsAre(2, -0.5f, 7));
  EXPECT_EQ(Error(Floats({0, std::numeric_limits<float>::quiet_NaN(), 0})),
            "DATA_LOSS: value 1 is not finite");
  EXPECT_EQ(Error(Floats({0, 0, std::numeric_limits<float>::infinity()})),
            "DATA_LOSS: target 0 is not finite");
}

TEST_F(SampleDecoderTest, FieldsThatDoNotFitTheDataAreNamed) {
  data_.shape = {2, 8, 8};
  spec_.mean = {0, 0, 0};
  EXPECT_THAT(Error(), HasSubstr("INVALID_ARGUMENT: spec.data.mean"));
  spec_.transform.random_crop = {9};
  EXPECT_THAT(Error(), HasSubstr("transform.random_crop: 9 x 9 is larger"));
  spec_.transform.color_jitter = {0.1, 0.1, 0.1};
  EXPECT_THAT(Error(), HasSubstr("transform.color_jitter: needs 1 or 3 channels"));
  data_.shape.channels = 5;
  EXPECT_THAT(Error(), HasSubstr("at most 4 channels"));
  data_.encoding = RecordEncoding::kFloats;
  EXPECT_THAT(Error(), HasSubstr("float features"));
}

TEST_F(SampleDecoderTest, AugmentationDependsOnSeedEpochAndSampleAlone) {
  data_.encoding = RecordEncoding::kImage;
  data_.shape = {3, 8, 8};
  spec_.transform.random_resized_crop = {16};
  const Bytes file = Jpeg(Noise(90, 60));
  const std::vector<float> first = Decode(file, 5, 2).value();
  EXPECT_NE(Decode(file, 6, 2).value(), first);
  EXPECT_NE(Decode(file, 5, 3).value(), first);
  EXPECT_TRUE(absl::IsDataLoss(Decode({1, 2, 3}).status()));
  EXPECT_EQ(Decode(file, 5, 2).value(), first);
  seed_ = 2;
  EXPECT_NE(Decode(file, 5, 2).value(), first);
  split_ = Split::kTest;
  EXPECT_EQ(Decode(file, 1, 1).value(), Decode(file, 2, 2).value());
  EXPECT_EQ(Decode(file)->size(), first.size());
}

TEST_F(SampleDecoderTest, ExtremeProportions) {
  data_.encoding = RecordEncoding::kImage;
  data_.shape = {3, 8, 8};
  spec_.transform.resize = {256};
  spec_.transform.random_resized_crop = {24};
  for (const Split split : {Split::kTrain, Split::kTest}) {
    split_ = split;
    EXPECT_THAT(Decode(Png({1, 60000, 1, Bytes(60000, 255)})).value(), Each(FloatEq(1)));
    EXPECT_THAT(Decode(Png({60000, 1, 1, Bytes(60000, 255)})).value(), Each(FloatEq(1)));
  }
}

TEST(ResamplerTest, AsksOnlyForWhatTheWindowNeeds) {
  const ImageRegion region = Resampler().Prepare({{0, 100, 100, 10, 20}, {0, 1000, 500, 100, 50}});
  EXPECT_THAT((std::vector{region.left, region.width, region.top, region.height}),
              ElementsAre(10, 20, 199, 102));
}

}  // namespace
}  // namespace gg::image_files
