// SPDX-License-Identifier: Apache-2.0
#include "proto/json/speed_use_json.h"

#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/json/values.h"

namespace gg {

std::string HeldBackBy(const gossipgrad::v1::SpeedUse& use) {
  constexpr double kNotableLoss = 0.05;  // Equal machines lose less than this to noise.
  if (use.limits().empty() || !(use.limits(0).lost_ratio() >= kNotableLoss)) return "";
  return absl::StrCat(std::lround(100 * use.limits(0).lost_ratio()), "% is lost because ",
                      use.limits(0).message());
}

nlohmann::ordered_json SpeedUseToJson(const gossipgrad::v1::SpeedUse& use) {
  auto machines = nlohmann::ordered_json::array();
  for (const auto& machine : use.machines()) {
    machines.push_back({{"worker", machine.worker_id()},
                        {"seconds", NumberToJson(machine.seconds())},
                        {"samples", NumberToJson(machine.samples())},
                        {"samples_per_second", NumberToJson(machine.samples_per_second())},
                        {"relative_speed", NumberToJson(machine.relative_speed())},
                        {"used_ratio", NumberToJson(machine.used_ratio())}});
  }
  auto limits = nlohmann::ordered_json::array();
  for (const auto& limit : use.limits()) {
    limits.push_back({{"cause", limit.cause()},
                      {"worker", limit.worker_id()},
                      {"lost_ratio", NumberToJson(limit.lost_ratio())},
                      {"message", limit.message()}});
  }
  return {{"used_ratio", NumberToJson(use.used_ratio())},
          {"held_back", HeldBackBy(use)},
          {"seconds", NumberToJson(use.seconds())},
          {"samples_per_second", NumberToJson(use.samples_per_second())},
          {"machines", std::move(machines)},
          {"limits", std::move(limits)}};
}

}  // namespace gg
