// SPDX-License-Identifier: Apache-2.0
//
// A chart as plain data. The browser draws it with web/page/chart.js, which defines the fields.
// A value that is not finite is unknown. Thread-safety: pure function.
#ifndef GOSSIPGRAD_GGCTL_REPORT_CHART_H_
#define GOSSIPGRAD_GGCTL_REPORT_CHART_H_

#include <string>
#include <vector>

namespace gg {

struct Chart {
  struct Line {
    std::vector<double> x = {}, y = {};
  };
  struct Series {
    std::string name;
    std::vector<double> y = {};
    std::vector<double> low = {}, high = {};  // a range around y
    std::vector<double> x = {};               // empty: the chart's
    std::vector<Line> faint = {};             // thin lines behind it
  };
  struct Mark {
    double x = 0;
    std::string label;
    bool warning = false;
  };

  std::string title;
  std::string unit = {};
  std::vector<Series> series = {};  // the position sets the colour, so keep it across charts
  std::vector<double> x = {};       // ascending
  std::string against = "epoch";    // or step, bytes; time or training, in seconds
  std::string kind = "lines";       // or bars, heat
  bool percent = false;             // 0.5 is written as 50%
  bool log = false;                 // the y axis is logarithmic
  bool zero = false;                // the y axis includes 0
  std::vector<Mark> marks = {};     // ascending
  std::vector<double> breaks = {};  // values of x that no line leads to
};

// Numbers keep seven significant digits; text loses control characters and invalid UTF-8.
std::string ChartToJson(const Chart& chart);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_REPORT_CHART_H_
