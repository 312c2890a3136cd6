// SPDX-License-Identifier: Apache-2.0
#include "ggctl/commands/man_page.h"

#include <CLI/CLI.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "ggctl/commands/own_options.h"
#include "ggctl/exit_code.h"

namespace gg {
namespace {

struct CodeMeaning {
  ExitCode code;
  const char* meaning;
};
constexpr CodeMeaning kCodes[] = {
    {ExitCode::kOk, "done"},
    {ExitCode::kGeneral, "any other error"},
    {ExitCode::kUsage,
     "invalid command line, job file or local data files: do not retry unchanged"},
    {ExitCode::kUnchanged, "nothing to do, with --error-unchanged"},
    {ExitCode::kNotFound, "not found"},
    {ExitCode::kConflict, "already exists, or not possible in this state"},
    {ExitCode::kDenied, "not permitted, or the certificate has expired"},
    {ExitCode::kUnavailable, "the coordinator cannot be reached, or died"},
    {ExitCode::kJobFailed, "the job failed"},
    {ExitCode::kJobCancelled, "the job was cancelled"},
    {ExitCode::kNoDevice, "this machine has no such device"},
    {ExitCode::kTimedOut, "--timeout expired; the job is unaffected"},
    {ExitCode::kInterrupted, "interrupted"},
};

// Text as it is: no escapes, no commands at the beginning of a line.
std::string Roff(absl::string_view text) {
  std::string out = absl::StrReplaceAll(text, {{"\\", "\\e"}, {"-", "\\-"}, {"\n", " "}});
  if (!out.empty() && (out[0] == '.' || out[0] == '\'')) out.insert(0, "\\&");
  return out;
}

void AppendItem(absl::string_view term, absl::string_view text, std::string* out) {
  absl::StrAppend(out, ".TP\n.B ", Roff(term), "\n", Roff(text), "\n");
}

// "--sort-by TEXT", "-o,--output {a,b}", "--watch".
std::string TermOf(const CLI::Option& option) {
  const std::string name = option.get_name(/*positional=*/false, /*all_options=*/true);
  if (option.get_items_expected_max() == 0) return name;
  const std::string type = option.get_type_name();
  const size_t choices = type.find('{');
  return absl::StrCat(name, " ", choices == std::string::npos ? "VALUE" : type.substr(choices));
}

void AppendOptions(const CLI::App& app, std::string* out) {
  for (const CLI::Option* option : OwnOptions(app)) {
    if (option->check_lname("help")) continue;  // every verb has it
    std::string text = option->get_description();
    if (!option->get_default_str().empty())
      absl::StrAppend(&text, " (default: ", option->get_default_str(), ")");
    if (!option->get_envname().empty()) absl::StrAppend(&text, " [$", option->get_envname(), "]");
    AppendItem(option->nonpositional() ? TermOf(*option) : option->get_name(), text, out);
  }
}

std::vector<const CLI::App*> Below(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

void AppendVerbs(const CLI::App& app, const std::string& name, std::string* out) {
  for (const CLI::App* verb : Below(app)) {
    const std::string full = absl::StrCat(name, " ", verb->get_name());
    // A group that does nothing by itself has its verbs alone.
    if (Below(*verb).empty() || OwnOptions(*verb).size() > 1) {
      absl::StrAppend(out, ".SS ", Roff(full), "\n", Roff(verb->get_description()), ".\n");
      AppendOptions(*verb, out);
    }
    AppendVerbs(*verb, full, out);
  }
}

}  // namespace

std::string ManPage(const CLI::App& ggctl, absl::string_view version) {
  std::string out =
      absl::StrCat(".TH GGCTL 1 \"\" \"GossipGraD ", version, "\" \"User Commands\"\n",
                   ".SH NAME\n"
                   "ggctl \\- train neural networks on clusters by gossip\n"
                   ".SH SYNOPSIS\n"
                   ".B ggctl\n"
                   "[\\fIoptions\\fR] \\fIcommand\\fR [\\fIarguments\\fR]\n"
                   ".SH DESCRIPTION\n"
                   "Writes and validates job files, trains on this machine, and submits and "
                   "monitors jobs on a cluster.\n"
                   "Data goes to standard output, everything else to standard error.\n"
                   ".SH OPTIONS\n"
                   "These apply to every command and may come before or after it.\n");
  AppendOptions(ggctl, &out);
  absl::StrAppend(&out, ".SH COMMANDS\n");
  AppendVerbs(ggctl, ggctl.get_name(), &out);
  absl::StrAppend(&out, ".SH EXIT STATUS\n");
  for (const CodeMeaning& one : kCodes)
    AppendItem(absl::StrCat(static_cast<int>(one.code)), one.meaning, &out);
  absl::StrAppend(&out, ".SH ENVIRONMENT\n");
  AppendItem("PAGER", "Pager for descriptions and explanations that are longer than the terminal.",
             &out);
  absl::StrAppend(&out, ".SH FILES\n");
  AppendItem("~/.config/gossipgrad/ggctl.yaml", "The contexts managed by `ggctl config`.", &out);
  absl::StrAppend(&out, ".SH EXAMPLES\n.nf\n");
  for (const char* line :
       {"ggctl init --out job.yaml", "ggctl local run -f job.yaml",
        "ggctl config set-context lab --server 10.0.0.1:7070", "ggctl submit -f job.yaml --watch"})
    absl::StrAppend(&out, Roff(line), "\n");
  return out + ".fi\n";
}

}  // namespace gg
