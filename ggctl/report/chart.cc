// SPDX-License-Identifier: Apache-2.0
#include "ggctl/report/chart.h"

#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "ggctl/jobfile/text.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

// All 17 digits would double the size of a report.
Json Rounded(double value) {
  const bool known =
      std::isfinite(value) && absl::SimpleAtod(absl::StrFormat("%.7g", value), &value);
  return known ? Json(value) : Json();
}

Json Numbers(const std::vector<double>& values) {
  Json list = Json::array();
  for (const double value : values) list.push_back(Rounded(value));
  return list;
}

}  // namespace

std::string ChartToJson(const Chart& chart) {
  Json json = {{"title", Printable(chart.title)},
               {"unit", Printable(chart.unit)},
               {"series", Json::array()},
               {"x", Numbers(chart.x)},
               {"against", chart.against},
               {"kind", chart.kind},
               {"percent", chart.percent},
               {"log", chart.log},
               {"zero", chart.zero}};
  for (const Chart::Series& series : chart.series) {
    Json& out = json["series"].emplace_back(Json{{"name", Printable(series.name)},
                                                 {"y", Numbers(series.y)},
                                                 {"low", Numbers(series.low)},
                                                 {"high", Numbers(series.high)}});
    if (!series.x.empty()) out["x"] = Numbers(series.x);
    for (const Chart::Line& line : series.faint)
      out["faint"].push_back({{"x", Numbers(line.x)}, {"y", Numbers(line.y)}});
  }
  for (const Chart::Mark& mark : chart.marks) {
    json["marks"].push_back(
        {{"x", Rounded(mark.x)}, {"label", Printable(mark.label)}, {"warning", mark.warning}});
  }
  if (!chart.breaks.empty()) json["breaks"] = Numbers(chart.breaks);
  return json.dump();
}

}  // namespace gg
