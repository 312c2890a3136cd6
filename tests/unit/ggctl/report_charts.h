// SPDX-License-Identifier: Apache-2.0
//
// Takes a report apart; tests/page checks how browsers draw it. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_UNIT_GGCTL_REPORT_CHARTS_H_
#define GOSSIPGRAD_TESTS_UNIT_GGCTL_REPORT_CHARTS_H_

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_replace.h"

namespace gg {

// The data of each chart, by title.
inline nlohmann::json ChartsIn(const std::string& html) {
  const std::string opening = "data-chart=\"";
  nlohmann::json charts = nlohmann::json::object();
  for (size_t at = html.find(opening); at != std::string::npos; at = html.find(opening, at)) {
    at += opening.size();
    const nlohmann::json chart = nlohmann::json::parse(absl::StrReplaceAll(
        html.substr(at, html.find('"', at) - at),
        {{"&amp;", "&"}, {"&lt;", "<"}, {"&gt;", ">"}, {"&quot;", "\""}, {"&#39;", "'"}}));
    charts[chart.at("title").get<std::string>()] = chart;
  }
  return charts;
}

// Everything before the renderer, which is the last element.
inline std::string WithoutRenderer(const std::string& html) {
  return html.substr(0, html.rfind("<script nonce="));
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_GGCTL_REPORT_CHARTS_H_
