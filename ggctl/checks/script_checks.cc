// SPDX-License-Identifier: Apache-2.0
#include "ggctl/checks/script_checks.h"

#include <unistd.h>

#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "ggctl/jobfile/environment.h"

namespace gg {
namespace {

bool IsExecutableFile(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored) && access(path.c_str(), X_OK) == 0;
}

// As execvp searches, in the script's directory and environment.
bool ScriptFinds(const ScriptSpec& script, const std::string& program) {
  const std::filesystem::path directory(script.directory);
  if (absl::StrContains(program, '/')) return IsExecutableFile(directory / program);
  const auto own = script.env.find("PATH");
  std::string search = own != script.env.end() ? own->second : ProcessVariable("PATH");
  if (search.empty()) search = "/bin:/usr/bin";
  for (const absl::string_view entry : absl::StrSplit(search, ':')) {
    if (IsExecutableFile(directory / std::string(entry) / program)) return true;
  }
  return false;
}

}  // namespace

void CheckScriptHere(const ScriptSpec& script, Findings& found) {
  std::error_code ignored;
  if (!script.directory.empty() && !std::filesystem::is_directory(script.directory, ignored)) {
    found.errors.push_back(
        {"spec.script.directory", absl::StrCat(script.directory, " is not a directory"), ""});
    return;
  }
  const std::string& program = script.command.front();
  if (ScriptFinds(script, program)) return;
  std::string suggestion = "activate the environment that has it, or give its path";
  if (absl::EndsWith(program, ".py") && !absl::StrContains(program, ' ')) {
    suggestion = absl::StrCat("name the interpreter: python ", program);
  } else if (absl::StrContains(program, ' ')) {
    suggestion = "give the program and each argument as a word of its own";
  } else if (program == "python" && ScriptFinds(script, "python3")) {
    suggestion = "use python3, or activate your virtual environment";
  }
  found.errors.push_back({"spec.script.command",
                          absl::StrCat("cannot find an executable \"", program, "\"",
                                       absl::StrContains(program, '/') ? "" : " in PATH"),
                          std::move(suggestion)});
}

}  // namespace gg
