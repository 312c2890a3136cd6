// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/partner_text.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "web/partners.h"

namespace gg {

std::string PairsToText(const std::vector<std::pair<int, int>>& pairs,
                        const std::vector<std::string>& names, bool utf8) {
  std::map<int, int> next(pairs.begin(), pairs.end());
  std::set<int> receivers;
  for (const auto& [from, to] : pairs) receivers.insert(to);
  // Who only sends begins a line of its own; what is left then are circles.
  std::vector<int> begins;
  for (const auto& [from, to] : pairs) {
    if (!receivers.contains(from)) begins.push_back(from);
  }
  for (const auto& [from, to] : pairs) begins.push_back(from);
  const auto name = [&](int place) { return names[static_cast<size_t>(place)]; };
  std::vector<std::string> parts;
  for (const int begin : begins) {
    if (!next.contains(begin)) continue;
    const int second = next[begin];
    if (const auto back = next.find(second); back != next.end() && back->second == begin) {
      parts.push_back(absl::StrCat(name(begin), utf8 ? " \u21c4 " : " <> ", name(second)));
      next.erase(begin);
      next.erase(second);
      continue;
    }
    std::string part = name(begin);
    int at = begin;
    for (auto step = next.find(at); step != next.end(); step = next.find(at)) {
      at = step->second;
      next.erase(step);
      absl::StrAppend(&part, utf8 ? " \u2192 " : " > ", name(at));
    }
    parts.push_back(std::move(part));
  }
  return absl::StrJoin(parts, ", ");
}

std::string PartnersNow(const gossipgrad::v1::Job& job, bool utf8) {
  const auto partners = PartnersToJson(job, std::nullopt, 1);
  if (!partners.ok()) return std::string(partners.status().message());
  const auto names = (*partners)["workers"].get<std::vector<std::string>>();
  if (names.size() < 2) return "one worker has no partners";
  if ((*partners)["schedule"].is_null()) return "none: this method exchanges among all workers";
  if (!(*partners)["note"].is_null()) return (*partners)["note"].get<std::string>();
  std::vector<std::pair<int, int>> pairs;
  const auto& step = (*partners)["steps"][0];
  for (const auto& pair : step["pairs"]) pairs.emplace_back(pair[0].get<int>(), pair[1].get<int>());
  return absl::StrCat("step ", step["step"].get<uint64_t>(), ": ", PairsToText(pairs, names, utf8));
}

}  // namespace gg
