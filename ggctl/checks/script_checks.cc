// SPDX-License-Identifier: Apache-2.0
#include "ggctl/checks/script_checks.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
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

bool IsTorchLauncher(absl::string_view word) {
  const absl::string_view name = word.substr(word.rfind('/') + 1);
  return name == "torchrun" || name == "torch.distributed.run" ||
         name == "torch.distributed.launch";
}

// Returns the launcher's option that allows only one machine, or "". The words after the script's
// name are the script's own.
std::string SingleMachineOption(const std::vector<std::string>& command) {
  constexpr absl::string_view kWithoutValue[] = {"-m", "--module", "--no-python", "--run-path",
                                                 "--use-env"};
  auto word = std::ranges::find_if(command, [](const std::string& each) {
    return IsTorchLauncher(each) || each.ends_with(".py") || each.ends_with(".sh");
  });
  if (word == command.end() || !IsTorchLauncher(*word)) return "";
  while (++word != command.end() && word->starts_with('-')) {
    std::string option = absl::StrReplaceAll(*word, {{"_", "-"}});
    if (option == "--standalone") return option;
    if (std::ranges::count(kWithoutValue, option) > 0) continue;
    if (!absl::StrContains(option, '=') && word + 1 != command.end())
      absl::StrAppend(&option, "=", *++word);
    if (option == "--nnodes=1" || option == "--nnodes=1:1") return option;
  }
  return "";
}

}  // namespace

void CheckLauncher(const JobSpec& spec, Findings& found) {
  if (!spec.script.ddp || spec.workers.max < 2) return;
  const std::string option = SingleMachineOption(spec.script.command);
  if (option.empty()) return;
  found.errors.push_back(
      {"spec.script.command",
       absl::StrCat("with torchrun's ", option, ", each of the ", spec.workers.max,
                    " workers would train alone"),
       "remove that option, or the launcher: --ddp --processes N -- python train.py"});
}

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
