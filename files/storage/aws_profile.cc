// SPDX-License-Identifier: Apache-2.0
#include "files/storage/aws_profile.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg::s3 {
namespace {

using Sections = std::map<std::string, Fields>;

constexpr size_t kMaxProfileBytes = 1 << 20;

// Removes a comment, and the quotes and white space around the text.
std::string Bare(absl::string_view text) {
  for (const char* comment : {" #", " ;", "\t#", "\t;"}) text = text.substr(0, text.find(comment));
  text = absl::StripAsciiWhitespace(text);
  if (text.size() >= 2 && text.front() == text.back() && absl::StrContains("\"'", text.front()))
    text = text.substr(1, text.size() - 2);
  return std::string(text);
}

// The format nests settings by indentation, which general INI readers do not know.
absl::Status ParseSections(absl::string_view text, Sections& sections) {
  Fields* section = nullptr;
  std::string parent;
  size_t parent_indent = 0;
  int number = 0;
  const char line_end = absl::StrContains(text, '\n') ? '\n' : '\r';
  for (const absl::string_view raw :
       absl::StrSplit(absl::StripPrefix(text, "\xEF\xBB\xBF"), line_end)) {
    ++number;
    const std::string line = Bare(raw);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line.front() == '[' && line.back() == ']') {
      section =
          &sections[Bare(absl::StripPrefix(Bare(line.substr(1, line.size() - 2)), "profile "))];
      parent.clear();
      continue;
    }
    const size_t equals = line.find_first_of("=:");
    if (section == nullptr || equals == std::string::npos) {
      return absl::FailedPreconditionError(
          absl::StrCat("line ", number, " must be [PROFILE], or NAME = VALUE below one, in UTF-8"));
    }
    const std::string name = absl::AsciiStrToLower(Bare(line.substr(0, equals)));
    const std::string value = Bare(line.substr(equals + 1));
    const size_t indent = raw.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    (*section)[parent + name] = value;
    if (parent.empty() && value.empty()) {
      parent = name + ".";
      parent_indent = indent;
    }
  }
  return absl::OkStatus();
}

absl::Status ReadSections(const char* variable, const char* usual_path, Sections& sections) {
  const std::string named = Variable({variable});
  std::string path = named.empty() ? usual_path : named;
  if (path.starts_with("~/")) path.replace(0, 1, Variable({"HOME"}));
  const absl::StatusOr<std::string> text = platform::ReadFile(path, kMaxProfileBytes);
  if (text.ok()) return Annotate(ParseSections(*text, sections), path);
  // A service may not be allowed to look into its home directory.
  if (named.empty() || absl::IsNotFound(text.status())) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(variable, ": ", text.status().message()));
}

}  // namespace

std::string Variable(std::initializer_list<const char*> names) {
  for (const char* name : names) {
    std::string value = Bare(absl::NullSafeStringView(std::getenv(name)));
    if (!value.empty()) return value;
  }
  return "";
}

absl::StatusOr<Fields> ReadProfile() {
  Sections sections;
  GG_RETURN_IF_ERROR(ReadSections("AWS_CONFIG_FILE", "~/.aws/config", sections));
  GG_RETURN_IF_ERROR(ReadSections("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials", sections));
  const std::string name = Variable({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"});
  if (!name.empty() && name != "default" && !sections.contains(name))
    return absl::FailedPreconditionError("AWS_PROFILE: neither AWS file has the profile " + name);
  Fields profile = sections[name.empty() ? "default" : name];
  profile.merge(sections["services " + profile["services"]]);
  return profile;
}

}  // namespace gg::s3
