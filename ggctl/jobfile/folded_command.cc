// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/folded_command.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/spec/scalar_text.h"

namespace gg {
namespace {

bool IsKnownProgram(absl::string_view word) {
  constexpr absl::string_view kPrograms[] = {"sh",       "bash",  "python",     "python3",
                                             "torchrun", "ggrun", "accelerate", "deepspeed",
                                             "uv",       "make"};
  return std::ranges::count(kPrograms, word.substr(word.rfind('/') + 1)) > 0;
}

// Returns the word that a shell would run, or "" if the line has only flags and NAME=VALUE words.
absl::string_view ProgramOfLine(absl::string_view line) {
  for (const absl::string_view word : absl::StrSplit(line, ' ', absl::SkipEmpty())) {
    if (absl::StrContains("-&|", word[0])) break;
    if (!absl::StrContains(word, '=')) return word;
  }
  return "";
}

}  // namespace

std::optional<Problem> CheckFoldedCommand(const YamlNode& command) {
  const absl::string_view text = command.text;
  std::optional<Problem> problem;
  for (size_t i = 0; i < command.folds.size(); ++i) {
    const size_t begin = command.folds[i];
    const size_t end = i + 1 < command.folds.size() ? command.folds[i + 1] : text.size();
    const absl::string_view before = absl::StripAsciiWhitespace(text.substr(0, begin));
    if (before.empty() || absl::StrContains("&|;,\\", before.back())) continue;
    const absl::string_view line = absl::StripAsciiWhitespace(text.substr(begin, end - begin));
    const absl::string_view program = ProgramOfLine(line);
    if (program.empty()) continue;
    // After `uv run`, or inside the text of `sh -c`, a program may be meant as an argument.
    const bool is_error = IsKnownProgram(program) && !absl::EndsWith(before, " run") &&
                          !absl::StrContains(before, "sh -c ");
    problem.emplace();
    problem->severity = is_error ? Severity::kError : Severity::kWarning;
    problem->position = command.position;
    problem->message = absl::StrCat("YAML joins the line ", QuotedValue(line),
                                    " to the one before it, so it becomes arguments");
    problem->suggestion =
        "to run both, write [sh, -c, \"FIRST && SECOND\"]; for one command, begin each further "
        "line with a flag, or write a list";
    if (is_error) break;
  }
  return problem;
}

}  // namespace gg
