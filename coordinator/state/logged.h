// SPDX-License-Identifier: Apache-2.0
//
// The numbers that a script logs with job.log(). Any value may be negative or not finite.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LOGGED_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LOGGED_H_

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace gg {

using LoggedValues = std::map<std::string, double>;

inline constexpr size_t kMaxLoggedValues = 32;

// Keeps the first kMaxLoggedValues names, in their order, that have 1 to 63 characters of
// [A-Za-z0-9_./-]. The Python package refuses more or other names, so only a faulty worker sends them.
void AddLogged(absl::string_view name, double value, LoggedValues* numbers);

// For each name, the mean over those that have it.
LoggedValues MeanOfLogged(const std::vector<const LoggedValues*>& all);

// NaN if the script logs no `loss`.
double LoggedLoss(const LoggedValues& numbers);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LOGGED_H_
