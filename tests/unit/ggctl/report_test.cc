// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <string>

#include "ggctl/report/chart.h"
#include "ggctl/report/page.h"
#include "tests/unit/ggctl/report_charts.h"
#include "tests/unit/ggctl/xml.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(PageTest, AChartIsDataWithRoundedNumbersAndPlainText) {
  Page page("t");
  page.Charts({{.title = "</script>\"&",
                .unit = "\x1b\xff",
                .series = {{"<!--", {1.0 / 3, NAN, INFINITY, -1e-30}}},
                .marks = {{2, "]]>", true}}}});
  const std::string html = page.Html();
  EXPECT_EQ(XmlProblem(html), "");
  const nlohmann::json chart = ChartsIn(html).at("</script>\"&");
  EXPECT_EQ(chart.at("unit"), "??");
  EXPECT_EQ(chart.at("series").dump(),
            R"([{"high":[],"low":[],"name":"<!--","y":[0.3333333,null,null,-1e-30]}])");
  EXPECT_EQ(chart.at("marks").dump(), R"([{"label":"]]>","warning":true,"x":2.0}])");
  // Neither the data nor the renderer may end the script early.
  EXPECT_EQ(html.find("</script"), html.rfind("</script"));
  for (const char* text : {"<!--", "\nimport ", "\nexport "})
    EXPECT_THAT(html, Not(HasSubstr(text)));
  EXPECT_THAT(html, HasSubstr("default-src 'none'"));
}

TEST(PageTest, EveryTextIsEscaped) {
  Page page("<t>");
  page.Heading("a & b");
  page.Paragraph("\"quoted\" \x1b[31m \xff");
  page.Table({{"<h>"}, {"'cell'"}});
  page.Facts({{"<dt>", "a < b"}});
  page.FoldedTable("x & y", {{"<h>"}, {"1"}});
  page.Code("a: <b>\nc: d");
  EXPECT_EQ(XmlProblem(page.Html()), "");
  EXPECT_THAT(page.Html(), HasSubstr("a: &lt;b&gt;\nc: d"));
  EXPECT_THAT(page.Html(), Not(HasSubstr("\x1b")));
}

TEST(PageTest, NamesBreakAfterColonsOnly) {
  Page page("t");
  page.Table({{"Method: one", "x: y"}, {"gossip-grad:schedule=<ring>", "a:b"}});
  EXPECT_EQ(XmlProblem(page.Html()), "");
  EXPECT_THAT(page.Html(),
              HasSubstr("<td><span class=\"part\">gossip-grad:</span><wbr/><span class=\"part\">"
                        "schedule=&lt;ring&gt;</span></td><td>a:b</td>"));
}

TEST(XmlTest, TheCheckOfTheseTestsFindsMistakes) {
  EXPECT_EQ(XmlProblem("<!DOCTYPE html><a b=\"1\"><c/>x &amp; y</a>"), "");
  for (const char* bad : {"<a>", "<a></b>", "</a>", "<a b=1></a>", "<a>&</a>", "<a>&nbsp;</a>",
                          "<a/><b/>", "<a>1 < 2</a>", "<a><![CDATA[</a>", "<a>]]></a>"}) {
    EXPECT_NE(XmlProblem(bad), "") << bad;
  }
}

}  // namespace
}  // namespace gg
