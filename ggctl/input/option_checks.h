// SPDX-License-Identifier: Apache-2.0
//
// Checks of options that several verbs have, for CLI::Option::check(). Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_INPUT_OPTION_CHECKS_H_
#define GOSSIPGRAD_GGCTL_INPUT_OPTION_CHECKS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace gg {

// "is empty", or "" for a good value. Of every option with the name of a file, a folder or a job: "" is what a shell makes of a
// variable that is not set, and would be taken for an option that was not given.
inline std::string RefuseEmpty(const std::string& value) {
  return value.empty() ? "is empty" : "";
}

// The same of what names a job or a worker, also as job/NAME.
inline std::string RefuseNoName(const std::string& given) {
  return RefuseEmpty(given.substr(given.find('/') + 1));
}

// The check of a whole number that has a least value and no greatest.
inline std::function<std::string(const std::string&)> AtLeast(int64_t least) {
  return [least](const std::string& value) {
    int64_t number = 0;
    if (absl::SimpleAtoi(value, &number) && number >= least) return std::string();
    return absl::StrCat("expected a whole number of ", least, " or more, got \"", value, "\"");
  };
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_INPUT_OPTION_CHECKS_H_
