// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/logged.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"

namespace gg {

void AddLogged(absl::string_view name, double value, LoggedValues* numbers) {
  constexpr size_t kMaxNameLength = 63;
  const auto allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains("_./-", c);
  };
  if (name.empty() || name.size() > kMaxNameLength || !std::ranges::all_of(name, allowed)) return;
  (*numbers)[std::string(name)] = value;
  if (numbers->size() > kMaxLoggedValues) numbers->erase(std::prev(numbers->end()));
}

LoggedValues MeanOfLogged(const std::vector<const LoggedValues*>& all) {
  LoggedValues sums, counts, means;
  for (const LoggedValues* const numbers : all) {
    for (const auto& [name, value] : *numbers) {
      sums[name] += value;
      ++counts[name];
    }
  }
  for (const auto& [name, sum] : sums) AddLogged(name, sum / counts[name], &means);
  return means;
}

double LoggedLoss(const LoggedValues& numbers) {
  const auto loss = numbers.find("loss");
  return loss == numbers.end() ? std::numeric_limits<double>::quiet_NaN() : loss->second;
}

}  // namespace gg
