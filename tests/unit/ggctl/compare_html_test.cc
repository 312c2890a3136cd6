// SPDX-License-Identifier: Apache-2.0
// A comparison as a page.
#include "ggctl/compare/compare_html.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/ggctl/report_charts.h"
#include "tests/unit/ggctl/two_methods.h"
#include "tests/unit/ggctl/xml.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(CompareHtmlTest, IsOneWellFormedFileThatNeedsNothingElse) {
  const std::string html = ComparisonToHtml(TwoMethods());
  EXPECT_EQ(XmlProblem(html), "");
  for (const char* outside : {"http:", "https:", "src=", "href=", "url(", "@import", "<script"})
    EXPECT_THAT(WithoutRenderer(html), Not(HasSubstr(outside)));
  EXPECT_THAT(html, HasSubstr("&lt;script&gt;alert(1)"));
  EXPECT_THAT(html, HasSubstr("small &lt;job&gt; &amp; &quot;more&quot;"));
  EXPECT_THAT(html, HasSubstr("worker-1 &lt;b&gt;died&lt;/b&gt;"));
  EXPECT_THAT(html, HasSubstr("color-scheme: light dark"));
  EXPECT_THAT(html, HasSubstr("@media print"));
}

TEST(CompareHtmlTest, LossAndDistanceHaveLogarithmicScales) {
  const nlohmann::json charts = ChartsIn(ComparisonToHtml(TwoMethods()));
  EXPECT_EQ(charts.at("Training loss against bytes").at("log"), true);
  EXPECT_EQ(charts.at("Consensus distance against epochs").at("log"), true);
  EXPECT_EQ(charts.at("Test accuracy against epochs").at("log"), false);
}

TEST(CompareHtmlTest, RoundsAreNotCalledEpochs) {
  Comparison comparison = TwoMethods();
  for (ComparedRun& run : comparison.runs)
    run.outcome.job.add_conditions()->set_type("CountsRounds");
  const nlohmann::json charts = ChartsIn(ComparisonToHtml(comparison));
  EXPECT_EQ(charts.at("Consensus distance against rounds").at("against"), "round");
}

TEST(CompareHtmlTest, ThousandsStandApart) {
  Comparison comparison = TwoMethods();
  for (ComparedRun& run : comparison.runs) {
    if (!run.succeeded()) continue;
    run.outcome.job.mutable_result()->set_samples_per_second(1234567.8);
    run.outcome.job.mutable_result()->set_messages_per_step(1234.5678);
  }
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_THAT(html, HasSubstr("1\u202f234\u202f568"));
  EXPECT_THAT(html, HasSubstr("1234.57"));
  EXPECT_THAT(html, Not(HasSubstr("e+0")));
}

TEST(CompareHtmlTest, NothingSucceededIsAPageToo) {
  Comparison comparison = TwoMethods();
  for (ComparedRun& run : comparison.runs) run.outcome.exit_code = 8;
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_EQ(XmlProblem(html), "");
  EXPECT_THAT(html, HasSubstr("No run succeeded, so there are no curves to draw."));
  EXPECT_THAT(html, Not(HasSubstr("data-chart=")));
  EXPECT_THAT(html, Not(HasSubstr("nan")));
}

TEST(CompareHtmlTest, ARegressionIsComparedByItsTestLoss) {
  Comparison comparison = TwoMethods();
  EXPECT_THAT(ComparisonToHtml(comparison), HasSubstr(">Test loss against epochs:"));
  for (ComparedRun& run : comparison.runs) run.outcome.job.mutable_progress()->set_regression(true);
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_THAT(html, HasSubstr(">Test loss against wall time:"));
  EXPECT_THAT(html, Not(HasSubstr("Test accuracy")));
}

}  // namespace
}  // namespace gg
