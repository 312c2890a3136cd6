// SPDX-License-Identifier: Apache-2.0
#include "ggctl/report/svg.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "ggctl/report/page.h"

namespace gg {

std::vector<ChartMark> MarksWithin(std::vector<ChartMark> marks, const Axis& axis) {
  std::erase_if(marks, [&](const ChartMark& mark) {
    return !axis.Holds(mark.x) || axis.Place(mark.x) < 0 || axis.Place(mark.x) > 1;
  });
  return marks;
}

namespace svg {
namespace {

constexpr size_t kLongestName = 24;  // characters
constexpr double kLabelRoom = 32;    // of a shared one

}  // namespace

std::string Number(double value) {
  return absl::StrFormat("%.1f", value);
}

std::string Text(double x, double y, absl::string_view anchor, absl::string_view text,
                 absl::string_view more) {
  return absl::StrCat("<text x=\"", Number(x), "\" y=\"", Number(y), "\" text-anchor=\"", anchor,
                      "\"", more, ">", Escaped(text), "</text>");
}

std::string Line(double x1, double y1, double x2, double y2, absl::string_view style) {
  return absl::StrCat("<line x1=\"", Number(x1), "\" y1=\"", Number(y1), "\" x2=\"", Number(x2),
                      "\" y2=\"", Number(y2), "\" class=\"", style, "\"/>");
}

std::string Short(absl::string_view name) {
  const std::string text = AsText(name);
  std::vector<size_t> starts;
  for (size_t i = 0; i < text.size(); ++i) {
    if ((static_cast<unsigned char>(text[i]) & 0xC0) != 0x80) starts.push_back(i);
  }
  if (starts.size() <= kLongestName) return text;
  const size_t half = kLongestName / 2;
  return absl::StrCat(text.substr(0, starts[half]), "\u2026",
                      text.substr(starts[starts.size() - half + 1]));
}

std::string Marks(const std::vector<ChartMark>& marks, absl::FunctionRef<double(double)> place,
                  double top, double bottom) {
  std::string out;
  for (size_t begin = 0; begin < marks.size();) {
    const double first = place(marks[begin].x);
    size_t end = begin;
    bool warning = false;
    for (; end < marks.size() && (end == begin || place(marks[end].x) < first + kLabelRoom);
         ++end) {
      const double x = place(marks[end].x);
      absl::StrAppend(&out, Line(x, top, x, bottom, marks[end].warning ? "mark bad" : "mark"));
      warning = warning || marks[end].warning;
    }
    const std::string& from = marks[begin].label;
    const std::string& to = marks[end - 1].label;
    absl::StrAppend(
        &out, Text(first, top - 4, "middle", from == to ? from : absl::StrCat(from, "\u2013", to),
                   warning ? " class=\"label bad\"" : " class=\"label\""));
    begin = end;
  }
  return out;
}

std::string LegendEntry(absl::string_view name, absl::string_view style) {
  return absl::StrCat(R"(<li><svg aria-hidden="true" viewBox="0 0 26 8">)",
                      Line(0, 4, 26, 4, absl::StrCat("line ", style)), "</svg>", Escaped(name),
                      "</li>");
}

std::string Figure(absl::string_view title, Size size, const std::string& drawing,
                   const std::vector<std::string>& missing, absl::string_view style,
                   absl::string_view legend) {
  std::string out =
      absl::StrCat("<figure", style.empty() ? "" : absl::StrCat(" class=\"", style, "\""),
                   "><figcaption>", Escaped(title), "</figcaption>");
  if (!drawing.empty()) {
    absl::StrAppend(&out, "<svg role=\"img\" aria-label=\"", Escaped(title), "\" viewBox=\"0 0 ",
                    size.width, " ", size.height, "\">", drawing, "</svg>");
  }
  if (!legend.empty()) absl::StrAppend(&out, "<ul class=\"legend\">", legend, "</ul>");
  if (!missing.empty()) {
    absl::StrAppend(&out, "<p class=\"missing\">No values to draw here: ",
                    Escaped(absl::StrJoin(missing, ", ")), "</p>");
  }
  return out + "</figure>\n";
}

}  // namespace svg
}  // namespace gg
