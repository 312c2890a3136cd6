// SPDX-License-Identifier: Apache-2.0
//
// Elements that all charts are made of. Lengths are in units of the drawing, which a browser scales.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_REPORT_SVG_H_
#define GOSSIPGRAD_GGCTL_REPORT_SVG_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "ggctl/report/axis.h"

namespace gg {

// A moment that is told apart in a chart: a line across it with a label above.
struct ChartMark {
  double x = 0;
  std::string label;
  bool warning = false;
};

// Those that have a place on `axis`.
std::vector<ChartMark> MarksWithin(std::vector<ChartMark> marks, const Axis& axis);

namespace svg {

std::string Number(double value);

// `more`: further attributes, with a space before them.
std::string Text(double x, double y, absl::string_view anchor, absl::string_view text,
                 absl::string_view more = "");
std::string Line(double x1, double y1, double x2, double y2, absl::string_view style);

// Cut in the middle to what fits beside a chart: both the beginning and the end of a name tell.
std::string Short(absl::string_view name);

// `marks` in the order of x, from `top` to `bottom`, labels above `top`. Those too close for labels of their own share one: "2-4".
std::string Marks(const std::vector<ChartMark>& marks, absl::FunctionRef<double(double)> place,
                  double top, double bottom);

// A sample of a line of that style, and its full name. For Figure.
std::string LegendEntry(absl::string_view name, absl::string_view style);

struct Size {
  double width = 0, height = 0;
};
// The drawing with its title, and below it what could not be drawn. Without a drawing only that is said: empty axes would look
// like a fault. `style`: classes of the figure. `legend`: entries, shown outside the drawing,
// where nobody takes them for data.
std::string Figure(absl::string_view title, Size size, const std::string& drawing,
                   const std::vector<std::string>& missing, absl::string_view style = "",
                   absl::string_view legend = "");

}  // namespace svg
}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_REPORT_SVG_H_
