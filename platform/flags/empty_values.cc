// SPDX-License-Identifier: Apache-2.0
#include "platform/flags/empty_values.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

absl::Status Check(const CLI::Option& option) {
  const std::string name = option.get_name();
  const std::vector<std::string>& given = option.results();
  if (std::find(given.begin(), given.end(), "") != given.end()) {
    return absl::InvalidArgumentError(absl::StrCat(name, " is empty: give it a value, or omit it"));
  }
  const std::string variable = option.get_envname();
  if (!given.empty() || variable.empty()) return absl::OkStatus();
  const char* const value = std::getenv(variable.c_str());
  if (value == nullptr || *value != '\0') return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(variable, " is set, but empty: give it a value of ", name, ", or unset it"));
}

}  // namespace

absl::Status RefuseBareEquals(const std::vector<std::string>& arguments) {
  for (const std::string& argument : arguments) {
    if (!absl::StartsWith(argument, "--") || argument.find('=') + 1 != argument.size()) continue;
    return absl::InvalidArgumentError(absl::StrCat(argument, " has no value"));
  }
  return absl::OkStatus();
}

absl::Status RefuseEmptyValues(const CLI::App& app, absl::Span<const absl::string_view> except) {
  for (const CLI::Option* const option : app.get_options()) {
    if (std::find(except.begin(), except.end(), option->get_name()) != except.end()) continue;
    GG_RETURN_IF_ERROR(Check(*option));
  }
  return absl::OkStatus();
}

}  // namespace gg
