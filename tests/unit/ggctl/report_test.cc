// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <regex>
#include <string>
#include <vector>

#include "ggctl/report/axis.h"
#include "ggctl/report/charts.h"
#include "ggctl/report/heat_map.h"
#include "ggctl/report/page.h"
#include "tests/unit/ggctl/xml.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::DoubleEq;
using ::testing::DoubleNear;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

TEST(AxisTest, MarksStandAtRoundNumbers) {
  EXPECT_THAT(Axis::Fitting({0, 9.7}, Scale::kLinear).Marks(5), ElementsAre(0, 2, 4, 6, 8));
  EXPECT_THAT(Axis::Fitting({0.1, 2.3}, Scale::kLog).Marks(5),
              ElementsAre(DoubleEq(0.1), DoubleEq(0.2), DoubleEq(0.5), DoubleEq(1), DoubleEq(2)));
  EXPECT_THAT(
      Axis::Fitting({1e-6, 10}, Scale::kLog).Marks(5),
      ElementsAre(DoubleNear(1e-6, 1e-12), DoubleNear(1e-4, 1e-9), DoubleEq(0.01), DoubleEq(1)));
}

TEST(AxisTest, AnyValuesGiveAnAxis) {
  const double nan = std::numeric_limits<double>::quiet_NaN();
  for (const Scale scale : {Scale::kLinear, Scale::kLog}) {
    for (const std::vector<double>& values :
         std::vector<std::vector<double>>{{}, {nan}, {0}, {0, 0}, {5}, {-1, -1}, {1e-30, 1e30}}) {
      const Axis axis = Axis::Fitting(values, scale);
      const std::vector<double> marks = axis.Marks(5);
      EXPECT_THAT(marks, Not(SizeIs(0)));
      EXPECT_LT(marks.size(), 20u);
      for (const double value : values) {
        if (!axis.Holds(value)) continue;
        EXPECT_GE(axis.Place(value), 0);
        EXPECT_LE(axis.Place(value), 1);
      }
    }
  }
}

TEST(AxisTest, ANarrowLogarithmicAxisHasSeveralMarks) {
  for (const double middle : {0.7, 1.0, 2.3, 3.3, 41.0, 9e-5}) {
    for (const double ratio : {1.0, 1.01, 1.3, 1.6, 2.5, 6.0, 9.0}) {
      const Axis axis = Axis::Fitting({middle, middle * ratio}, Scale::kLog);
      const std::vector<double> marks = axis.Marks(5);
      EXPECT_GE(marks.size(), 3u) << middle << " x " << ratio;
      for (const double mark : marks) {
        EXPECT_GE(axis.Place(mark), -1e-9);
        EXPECT_LE(axis.Place(mark), 1 + 1e-9);
      }
    }
  }
}

std::string Words(double value) {
  return std::to_string(value);
}

TEST(ChartsTest, WhatCannotBeDrawnIsSaid) {
  LineChart chart;
  chart.title = "a & b";
  chart.x_text = chart.y_text = Words;
  chart.y_scale = Scale::kLog;
  chart.series = {
      {"there", {{1, 2}, {2, 1}}, {}}, {"zero", {{1, 0}, {2, 0}}, {}}, {"none", {}, {}}};
  const std::string svg = Draw(chart);
  EXPECT_EQ(XmlProblem(svg), "");
  EXPECT_THAT(svg, HasSubstr("No values to draw here: zero, none"));
  BarChart bars;
  bars.title = "bars";
  bars.text = Words;
  bars.bars = {{"known", 0.5, 0.1}, {"unknown", std::numeric_limits<double>::quiet_NaN(), 0}};
  EXPECT_EQ(XmlProblem(Draw(bars)), "");
  EXPECT_THAT(Draw(bars), HasSubstr("No values to draw here: unknown"));
}

TEST(ChartsTest, WithoutAnyValueThereAreNoAxes) {
  LineChart chart;
  chart.title = "loss";
  chart.x_text = chart.y_text = Words;
  chart.series = {{"a", {}, {}}, {"b", {}, {}}};
  EXPECT_EQ(XmlProblem(Draw(chart)), "");
  EXPECT_THAT(Draw(chart), HasSubstr("No values to draw here: a, b"));
  EXPECT_THAT(Draw(chart), Not(HasSubstr("<svg")));
  BarChart bars;
  bars.title = "bars";
  bars.text = Words;
  bars.bars = {{"a", std::numeric_limits<double>::quiet_NaN(), 0}};
  EXPECT_THAT(Draw(bars), HasSubstr("No values to draw here: a"));
  EXPECT_THAT(Draw(bars), Not(HasSubstr("<svg")));
}

TEST(ChartsTest, LinesAreNamedInALegendOutsideTheDrawing) {
  LineChart chart;
  chart.x_text = chart.y_text = Words;
  chart.series = {{"ends early", {{0, 1}, {1, 2}}},
                  {"no points", {}},
                  {"gossip-grad:schedule=<ring>:encoding=bf16", {{0, 1}, {9, 2}}}};
  const std::string html = Draw(chart);
  EXPECT_EQ(XmlProblem(html), "");
  const size_t legend = html.find("</svg><ul class=\"legend\">");
  ASSERT_NE(legend, std::string::npos);
  EXPECT_THAT(
      html.substr(legend),
      AllOf(HasSubstr("class=\"line c0 d0\"/></svg>ends early</li>"), Not(HasSubstr(" c1 ")),
            HasSubstr("class=\"line c2 d0\"/></svg>"
                      "gossip-grad:schedule=&lt;ring&gt;:encoding=bf16</li>")));
  // In the drawing, only the curve and its last point have the colour of a series.
  static const std::regex kColoured(R"re(<(\w+) [^>]*\bc0 )re");
  const std::string drawing = html.substr(0, legend);
  std::vector<std::string> coloured;
  for (std::sregex_iterator it(drawing.begin(), drawing.end(), kColoured), end; it != end; ++it)
    coloured.push_back((*it)[1].str());
  EXPECT_THAT(coloured, ElementsAre("polyline", "circle"));
}

TEST(ChartsTest, ALogarithmicScaleIsSaidAtItsAxis) {
  LineChart chart;
  chart.x_name = "epochs";
  chart.y_name = "loss";
  chart.x_text = chart.y_text = Words;
  chart.series = {{"a", {{1, 2}, {2, 1}}, {}}};
  EXPECT_THAT(Draw(chart), AllOf(HasSubstr(">loss<"), Not(HasSubstr("log scale"))));
  chart.y_scale = Scale::kLog;
  EXPECT_THAT(Draw(chart), AllOf(HasSubstr(">loss (log scale)<"), HasSubstr(">epochs<")));
}

TEST(ChartsTest, ARangeLiesAroundItsLineAndMarksStandWhereTheyBelong) {
  LineChart chart;
  chart.x_text = chart.y_text = Words;
  chart.series = {{"a", {{0, 1}, {10, 2}}, {}, {{0, 0, 2}, {10, 1, 4}}}};
  chart.marks = {{0, "1"}, {5, "2", true}, {5.1, "3"}, {11, "4"}};
  const std::string svg = Draw(chart);
  EXPECT_EQ(XmlProblem(svg), "");
  // Along the upper edge and back: from 2 to 4, which is the highest place, and from 1 to 0, the lowest.
  EXPECT_THAT(svg, HasSubstr("class=\"band c0 d0\" points=\"62.0,158.0 572.0,22.0 572.0,226.0 "
                             "62.0,294.0 \""));
  EXPECT_THAT(svg, AllOf(HasSubstr(">1</text>"), HasSubstr(">2\u20133</text>"),
                         HasSubstr("<line x1=\"317.0\" y1=\"22.0\" x2=\"317.0\" y2=\"294.0\" "
                                   "class=\"mark bad\"/>")));
  EXPECT_THAT(svg, Not(HasSubstr(">4</text>"))) << "beside the line";
}

HeatMap SmallMap() {
  HeatMap map;
  map.x_text = Words;
  map.ends = {1, 2, 3, 4};
  map.levels = {{0, "low"}, {10, "high"}};
  return map;
}

TEST(HeatMapTest, NeighboursOfOneColourAreOneRectangle) {
  static const std::regex kCell(
      R"re(class="heat h(\d)" x="([0-9.]+)" y="26.0" width="([0-9.]+)")re");
  const double nan = std::numeric_limits<double>::quiet_NaN();
  HeatMap map = SmallMap();
  map.rows = {{"<a>", {1, 9, nan, 10}}, {"b", {nan, nan, nan, nan}}};
  const std::string svg = Draw(map);
  EXPECT_EQ(XmlProblem(svg), "");
  std::vector<std::string> cells;
  for (std::sregex_iterator it(svg.begin(), svg.end(), kCell), end; it != end; ++it)
    cells.push_back((*it)[1].str() + " " + (*it)[2].str() + " " + (*it)[3].str());
  EXPECT_THAT(cells, ElementsAre("0 170.0 508.0", "1 932.0 254.0"));
  EXPECT_THAT(svg, AllOf(HasSubstr("No values to draw here: b"), HasSubstr(">high</text>")));
}

TEST(HeatMapTest, WithoutAnyValueThereIsNoMap) {
  HeatMap map = SmallMap();
  map.rows = {{"a", {}}};
  EXPECT_THAT(Draw(map), AllOf(HasSubstr("No values to draw here: a"), Not(HasSubstr("<svg"))));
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
  EXPECT_THAT(page.Html(), Not(HasSubstr("anywhere")));
}

TEST(XmlTest, TheCheckOfTheseTestsFindsMistakes) {
  EXPECT_EQ(XmlProblem("<!DOCTYPE html><a b=\"1\"><c/>x &amp; y</a>"), "");
  for (const char* bad : {"<a>", "<a></b>", "</a>", "<a b=1></a>", "<a>&</a>", "<a>&nbsp;</a>",
                          "<a/><b/>", "<a>1 < 2</a>"}) {
    EXPECT_NE(XmlProblem(bad), "") << bad;
  }
}

}  // namespace
}  // namespace gg
