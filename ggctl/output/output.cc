// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/output.h"

#include <CLI/CLI.hpp>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "ggctl/jobfile/spec_writer.h"

namespace gg {
namespace {

void WriteIndented(Session& session, const nlohmann::ordered_json& document,
                   const std::string& output, int indent) {
  const std::string text = JsonToText(document, indent);
  // Through text, so that YAML holds no bytes either that JSON would not.
  *session.out << (output == "yaml" ? JsonToYaml(nlohmann::ordered_json::parse(text)) : text + "\n")
               << std::flush;
}

}  // namespace

void AddOutput(CLI::App& app, std::string* output, const std::vector<OutputForm>& forms) {
  std::vector<std::string> names;
  std::string help;
  for (const OutputForm& form : forms) {
    names.emplace_back(form.name);
    absl::StrAppend(&help, help.empty() ? "" : "; ", form.name, ": ", form.meaning);
  }
  const CLI::IsMember member(names);
  const auto check = [names, member](std::string& given) {
    for (const std::string& name : names) {
      if (name.back() == '=' && absl::StartsWith(given, name)) return std::string();
    }
    return member(given);
  };
  app.add_option("-o,--output", *output, help)
      ->check(CLI::Validator(check, member.get_description()));
}

bool IsDocument(const std::string& output) {
  return output == "json" || output == "yaml";
}

void WriteDocument(Session& session, const nlohmann::ordered_json& document,
                   const std::string& output) {
  WriteIndented(session, document, output, /*indent=*/2);
}

void WriteNextDocument(Session& session, const nlohmann::ordered_json& document,
                       const std::string& output) {
  if (output == "yaml") *session.out << "---\n";
  WriteIndented(session, document, output, /*indent=*/-1);
}

}  // namespace gg
