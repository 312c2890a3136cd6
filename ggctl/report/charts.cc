// SPDX-License-Identifier: Apache-2.0
#include "ggctl/report/charts.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "ggctl/report/page.h"
#include "ggctl/report/svg.h"

namespace gg {
namespace {

// In units of the drawing, which a browser scales.
constexpr double kWidth = 600, kHeight = 340;
constexpr double kLeft = 62, kRight = 28, kTop = 10, kBottom = 46;
constexpr double kPlotWidth = kWidth - kLeft - kRight;
constexpr double kBarPitch = 26, kBarHeight = 16, kBarLeft = 190, kBarRight = 110;
constexpr double kMarkRoom = 12;  // for the labels of marks

std::string StyleOf(size_t series) {
  return absl::StrCat("c", series % kPageColors, " d", series / kPageColors % 4);
}

class Plot {
 public:
  explicit Plot(const LineChart& chart)
      : chart_(chart),
        top_(kTop + (chart.marks.empty() ? 0 : kMarkRoom)),
        plot_height_(kHeight - top_ - kBottom),
        x_(Axis::Fitting(Widths(), Scale::kLinear)),
        y_(Axis::Fitting(Heights(), chart.y_scale)) {}

  std::string Draw() {
    for (const Series& series : chart_.series) {
      if (Places(series.points).empty()) missing_.push_back(series.name);
    }
    if (missing_.size() == chart_.series.size()) {
      return svg::Figure(chart_.title, {kWidth, kHeight}, "", missing_);
    }
    Frame();
    for (size_t i = 0; i < chart_.series.size(); ++i) DrawBand(i);
    for (size_t i = 0; i < chart_.series.size(); ++i) DrawFaint(i);
    for (size_t i = 0; i < chart_.series.size(); ++i) DrawLine(i);
    return svg::Figure(chart_.title, {kWidth, kHeight}, out_, missing_, "", legend_);
  }

 private:
  std::vector<double> All(double Point::*coordinate) const {
    std::vector<double> values;
    const auto add = [&](const std::vector<Point>& points) {
      for (const Point& p : points) {
        if (std::isfinite(p.first) && std::isfinite(p.second)) values.push_back(p.*coordinate);
      }
    };
    for (const Series& series : chart_.series) {
      add(series.points);
      for (const auto& faint : series.faint) add(faint);
      for (const BandPoint& p : series.band) add({{p.x, p.low}, {p.x, p.high}});
    }
    return values;
  }

  std::vector<double> Widths() const {
    std::vector<double> values = All(&Point::first);
    values.insert(values.end(), chart_.x_holds.begin(), chart_.x_holds.end());
    return values;
  }

  std::vector<double> Heights() const {
    std::vector<double> values = All(&Point::second);
    if (chart_.from_zero && !values.empty()) values.push_back(0);
    return values;
  }

  double X(double value) const { return kLeft + x_.Place(value) * kPlotWidth; }
  double Y(double value) const { return top_ + (1 - y_.Place(value)) * plot_height_; }
  std::vector<Point> Places(const std::vector<Point>& points) const {
    std::vector<Point> places;
    for (const auto& [x, y] : points) {
      if (x_.Holds(x) && y_.Holds(y)) places.emplace_back(X(x), Y(y));
    }
    return places;
  }

  void Frame() {
    const double bottom = top_ + plot_height_, right = kLeft + kPlotWidth;
    for (const double mark : y_.Marks(5)) {
      absl::StrAppend(&out_, svg::Line(kLeft, Y(mark), right, Y(mark), "grid"),
                      svg::Text(kLeft - 6, Y(mark) + 4, "end", chart_.y_text(mark)));
    }
    for (const double mark : x_.Marks(5)) {
      absl::StrAppend(&out_, svg::Line(X(mark), bottom, X(mark), bottom + 4, "axis"),
                      svg::Text(X(mark), bottom + 17, "middle", chart_.x_text(mark)));
    }
    absl::StrAppend(
        &out_, svg::Line(kLeft, bottom, right, bottom, "axis"),
        svg::Text(kLeft + kPlotWidth / 2, kHeight - 8, "middle", chart_.x_name),
        svg::Text(-(top_ + plot_height_ / 2), 13, "middle",
                  absl::StrCat(chart_.y_name, chart_.y_scale == Scale::kLog ? " (log scale)" : ""),
                  " transform=\"rotate(-90)\""));
    absl::StrAppend(
        &out_, svg::Marks(
                   MarksWithin(chart_.marks, x_), [this](double x) { return X(x); }, top_, bottom));
  }

  void Polyline(const std::vector<Point>& places, const std::string& style) {
    absl::StrAppend(&out_, "<polyline class=\"", style, "\" points=\"");
    for (const auto& [x, y] : places)
      absl::StrAppend(&out_, svg::Number(x), ",", svg::Number(y), " ");
    absl::StrAppend(&out_, "\"/>");
  }

  // Along its upper edge, and back along the lower one.
  void DrawBand(size_t i) {
    std::vector<Point> high, low;
    for (const BandPoint& p : chart_.series[i].band) {
      if (!x_.Holds(p.x) || !y_.Holds(p.low) || !y_.Holds(p.high)) continue;
      high.emplace_back(X(p.x), Y(p.high));
      low.emplace_back(X(p.x), Y(p.low));
    }
    high.insert(high.end(), low.rbegin(), low.rend());
    if (!high.empty()) Polyline(high, absl::StrCat("band ", StyleOf(i)));
  }

  void DrawFaint(size_t i) {
    for (const auto& points : chart_.series[i].faint)
      Polyline(Places(points), absl::StrCat("line faint ", StyleOf(i)));
  }

  void DrawLine(size_t i) {
    const std::vector<Point> places = Places(chart_.series[i].points);
    if (places.empty()) return;
    Polyline(places, absl::StrCat("line ", StyleOf(i)));
    const auto [x, y] = places.back();
    absl::StrAppend(&out_, "<circle class=\"end ", StyleOf(i), "\" cx=\"", svg::Number(x),
                    "\" cy=\"", svg::Number(y), "\" r=\"3\"/>");
    legend_ += svg::LegendEntry(chart_.series[i].name, StyleOf(i));
  }

  const LineChart& chart_;
  const double top_, plot_height_;
  const Axis x_, y_;
  std::string out_, legend_;
  std::vector<std::string> missing_;
};

}  // namespace

std::string Draw(const LineChart& chart) {
  return Plot(chart).Draw();
}

std::string Draw(const BarChart& chart) {
  double most = 0;
  for (const Bar& bar : chart.bars) {
    if (std::isfinite(bar.value)) most = std::max(most, bar.value + bar.spread);
  }
  const double width = kWidth - kBarLeft - kBarRight;
  const double height = kBarPitch * static_cast<double>(chart.bars.size()) + 6;
  std::string out;
  std::vector<std::string> missing;
  double top = 3;
  for (size_t i = 0; i < chart.bars.size(); ++i, top += kBarPitch) {
    const Bar& bar = chart.bars[i];
    const double middle = top + kBarHeight / 2;
    absl::StrAppend(&out, svg::Text(kBarLeft - 8, middle + 4, "end", svg::Short(bar.name)));
    if (!std::isfinite(bar.value)) {
      missing.push_back(bar.name);
      continue;
    }
    const double length = most > 0 ? bar.value / most * width : 0;
    const double spread = most > 0 ? bar.spread / most * width : 0;
    absl::StrAppend(&out, "<rect class=\"bar ", StyleOf(i), "\" x=\"", svg::Number(kBarLeft),
                    "\" y=\"", svg::Number(top), "\" width=\"", svg::Number(std::max(length, 1.0)),
                    "\" height=\"", svg::Number(kBarHeight), "\"/>");
    if (spread > 0) {
      absl::StrAppend(&out, svg::Line(kBarLeft + std::max(0.0, length - spread), middle,
                                      kBarLeft + length + spread, middle, "spread"));
    }
    absl::StrAppend(&out, svg::Text(kBarLeft + length + spread + 6, middle + 4, "start",
                                    chart.text(bar.value)));
  }
  if (missing.size() == chart.bars.size()) out.clear();
  return svg::Figure(chart.title, {kWidth, height}, out, missing);
}

}  // namespace gg
