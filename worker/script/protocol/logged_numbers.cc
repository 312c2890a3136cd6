// SPDX-License-Identifier: Apache-2.0
#include "worker/script/protocol/logged_numbers.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace gg {

void LoggedNumbers::SetEpoch(uint64_t epoch) {
  constexpr uint64_t kEpochsKept = 64;
  epoch_ = epoch;
  sums_.erase(sums_.begin(), sums_.lower_bound(epoch - std::min(epoch, kEpochsKept)));
}

absl::Status LoggedNumbers::Add(const std::string& name, double value) {
  if (!newest_.contains(name)) {
    const auto allowed = [](char c) {
      return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains("_./-", c);
    };
    if (name.empty() || name.size() > kMaxNameBytes || !std::ranges::all_of(name, allowed)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the script logs \"", absl::CHexEscape(name.substr(0, 2 * kMaxNameBytes)),
          "\": a name has 1 to ", kMaxNameBytes, " letters, digits and characters of _./-"));
    }
    if (newest_.size() == kMaxNames) {
      return absl::InvalidArgumentError(absl::StrCat("the script logs more than ", kMaxNames,
                                                     " names, the last of them ", name,
                                                     ": log fewer"));
    }
  }
  newest_[name] = value;
  Sum& sum = sums_[epoch_][name];
  sum.total += value;
  ++sum.count;
  metrics_.Set(GaugeId::kScriptValue, value, name);
  return absl::OkStatus();
}

NamedNumbers LoggedNumbers::MeansOf(uint64_t epoch) const {
  NamedNumbers means;
  if (const auto found = sums_.find(epoch); found != sums_.end()) {
    for (const auto& [name, sum] : found->second) means[name] = sum.total / sum.count;
  }
  return means;
}

}  // namespace gg
