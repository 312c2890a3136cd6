// SPDX-License-Identifier: Apache-2.0
// Where the result of a comparison goes.
#include "ggctl/compare/compare_output.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>

#include "core/fail_points.h"
#include "tests/support/ggctl_result.h"
#include "tests/unit/ggctl/golden.h"
#include "tests/unit/ggctl/two_methods.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// Standard output, standard error and the code of a result that is written.
Result Written(const Comparison& comparison, const char* form, const std::string& file = "") {
  std::ostringstream out, err;
  Session session;
  session.out = &out;
  session.err = &err;
  CompareOutput output(form, file);
  EXPECT_EQ(output.Probe(session), ExitCode::kOk);
  const ExitCode code = output.Write(session, comparison, ExitCode::kInterrupted);
  return {static_cast<int>(code), out.str(), err.str()};
}

Comparison Interrupted() {
  Comparison comparison = TwoMethods();
  comparison.interrupted = true;
  comparison.runs.back().outcome.state = "Cancelled";
  comparison.runs.back().outcome.exit_code = static_cast<int>(ExitCode::kInterrupted);
  return comparison;
}

TEST(CompareOutputTest, OfAnInterruptedComparisonOnlyADocumentGoesToStandardOutput) {
  for (const char* form : {"", "table", "html"}) {
    const Result result = Written(Interrupted(), form);
    EXPECT_EQ(result.code, 130) << form;
    EXPECT_EQ(result.out, "") << form;
    EXPECT_THAT(result.err, HasSubstr("interrupted after 3 of 4 runs: partial results")) << form;
    EXPECT_THAT(result.err, HasSubstr("91.00+-1.41%")) << form;
  }
  const Result json = Written(Interrupted(), "json");
  EXPECT_EQ(nlohmann::json::parse(json.out)["interrupted"], true);
  EXPECT_EQ(nlohmann::json::parse(json.out)["results"].size(), 4u);
  EXPECT_THAT(json.err, HasSubstr("interrupted after 3 of 4 runs"));
  EXPECT_EQ(nlohmann::json::parse(Written(TwoMethods(), "json").out)["interrupted"], false);
  EXPECT_EQ(Written(TwoMethods(), "json").err, "");
}

TEST(CompareOutputTest, TheTableSaysWhatIsNotTheSame) {
  Comparison comparison = TwoMethods();
  comparison.specs[0].optimizer.momentum = 0;
  EXPECT_THAT(Written(comparison, "table").out, HasSubstr("spec.optimizer.momentum"));
}

TEST(CompareOutputTest, AFileWithAPartSaysThatItIsOne) {
  const std::string file = ::testing::TempDir() + "/ggctl-compare-part";
  for (const char* form : {"table", "html", "json"}) {
    std::remove(file.c_str());
    EXPECT_EQ(Written(Interrupted(), form, file).out, "");
    EXPECT_THAT(Slurp(file),
                HasSubstr(form == std::string("json") ? "\"interrupted\": true"
                                                      : "nterrupted after 3 of 4 runs"))
        << form;
    EXPECT_EQ(Written(TwoMethods(), form, file).out, "");
    EXPECT_THAT(Slurp(file), Not(HasSubstr("nterrupted after"))) << form;
  }
  std::remove(file.c_str());
}

TEST(CompareOutputTest, AnInterruptedComparisonWithoutResultsReplacesNoFile) {
  Comparison nothing = Interrupted();
  for (ComparedRun& run : nothing.runs) run.outcome.exit_code = 130;
  const std::string file = ::testing::TempDir() + "/ggctl-compare-old";
  std::ofstream(file) << "of yesterday";
  const Result result = Written(nothing, "html", file);
  EXPECT_EQ(result.out, "");
  EXPECT_THAT(result.err, HasSubstr(file + " is left as it was\n"));
  EXPECT_EQ(Slurp(file), "of yesterday");
  std::remove(file.c_str());
}

// A disk that became full meanwhile took the result and the one of before.
TEST(CompareOutputTest, AResultThatCannotBeWrittenInTheEndIsNotLost) {
  const std::string file = ::testing::TempDir() + "/ggctl-compare-full";
  std::ofstream(file) << "of yesterday";
  ASSERT_TRUE(ArmFailPoints("file.write=return(resource_exhausted)").ok());
  const Result result = Written(TwoMethods(), "json", file);
  ASSERT_TRUE(ArmFailPoints("").ok());
  EXPECT_EQ(result.code, 1);
  EXPECT_THAT(result.err, HasSubstr("the result goes to standard output"));
  EXPECT_EQ(nlohmann::json::parse(result.out)["results"].size(), 4u);
  EXPECT_EQ(Slurp(file), "of yesterday");
  std::remove(file.c_str());
}

}  // namespace
}  // namespace gg
