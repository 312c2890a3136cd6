// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/ggctl/data/sample_files.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class DataChecksTest : public ::testing::Test {
 protected:
  void SetUp() override {
    job_.data.format = "auto";
    job_.data.path = WritePets(folder_);
  }
  // "error: ..." and "warning: ...", a line each.
  std::string Said(DataCheck mode) {
    const DataFindings& found = checker_.Check(job_, mode);
    std::string text;
    for (const FieldError& error : found.errors) text += "error: " + ToString(error) + "\n";
    for (const FieldError& warning : found.warnings) text += "warning: " + ToString(warning) + "\n";
    return text;
  }

  TestFolder folder_;
  JobSpec job_;
  DataChecker checker_;
};

TEST_F(DataChecksTest, ValidDataGivesItsShapeAndClasses) {
  job_.data.transform.grayscale = true;
  EXPECT_THAT(Said(DataCheck::kValidate), IsEmpty());
  const auto facts = checker_.Check(job_, DataCheck::kValidate).facts;
  ASSERT_TRUE(facts.has_value());
  EXPECT_EQ(facts->input, (SampleShape{1, 16, 16}));
  EXPECT_EQ(facts->outputs, 2);
  EXPECT_TRUE(facts->binding);
  EXPECT_FALSE(checker_.Check(job_, DataCheck::kSubmit).facts->binding);
}

TEST_F(DataChecksTest, AbsentDataFailsOnlyARunOnThisMachine) {
  for (const char* name : {"none", "train-{0..3}.tar"}) {
    job_.data.path = folder_.In(name);
    EXPECT_THAT(Said(DataCheck::kRun), HasSubstr("error: spec.data.path: "));
    EXPECT_THAT(Said(DataCheck::kValidate),
                AllOf(HasSubstr("not checked"), Not(HasSubstr("error: "))));
    EXPECT_THAT(Said(DataCheck::kSubmit), IsEmpty());
  }
}

TEST_F(DataChecksTest, AUrlIsNotFetchedNorItsSecretShown) {
  job_.data.path = "http://127.0.0.1:0/train.tar?token=secret";
  EXPECT_THAT(Said(DataCheck::kValidate),
              AllOf(HasSubstr("is a URL; the data was not checked"), Not(HasSubstr("secret"))));
  EXPECT_THAT(Said(DataCheck::kSubmit), IsEmpty());
}

TEST_F(DataChecksTest, BadRecordsFollowThePolicy) {
  folder_.Write("pets/test/dog/bad.png", "no picture");
  folder_.Write("pets/test/dog/worse.png", "no picture");
  EXPECT_THAT(Said(DataCheck::kValidate),
              AllOf(HasSubstr("error: spec.data.path: bad record "), HasSubstr("bad.png: "),
                    HasSubstr("data.bad_records: skip")));
  const auto warns = AllOf(HasSubstr("bad.png: "), Not(HasSubstr("error: ")));
  EXPECT_THAT(Said(DataCheck::kSubmit), warns);
  job_.data.bad_records = "skip";
  EXPECT_THAT(Said(DataCheck::kValidate), warns);
  job_.data.max_bad_records = 1;
  EXPECT_THAT(Said(DataCheck::kValidate), HasSubstr("error: spec.data.max_bad_records: "));
}

TEST_F(DataChecksTest, ARunLeavesTheWarningsOfTheDataToItsWorkers) {
  job_.data.limit_train = 2;
  job_.data.subset = "first";
  EXPECT_THAT(Said(DataCheck::kValidate), HasSubstr("warning: spec.data.limit_train: "));
  EXPECT_THAT(Said(DataCheck::kRun), IsEmpty());
}

TEST_F(DataChecksTest, FieldsMustFitTheData) {
  job_.workers.max = 7;
  EXPECT_THAT(Said(DataCheck::kValidate), HasSubstr("got 6 for up to 7 workers"));
  job_.data.mean = {0.5, 0.5};
  EXPECT_THAT(Said(DataCheck::kValidate), AllOf(HasSubstr("error: "), HasSubstr("mean")));
  job_.data.format = "synthetic";
  EXPECT_THAT(Said(DataCheck::kSubmit), AllOf(HasSubstr("error: "), HasSubstr("mean")));
}

}  // namespace
}  // namespace gg
