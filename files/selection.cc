// SPDX-License-Identifier: Apache-2.0
#include "files/selection.h"

#include <fnmatch.h>

#include <filesystem>
#include <optional>

#include <set>
#include <system_error>
#include <utility>
#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/types/span.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/cluster_secrets.h"
#include "files/git_files.h"
#include "platform/cache_folder.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
using PathParts = absl::Span<const std::string>;

struct IgnoreRule {
  size_t depth = 0;  // of the directory that the pattern counts from
  std::vector<std::string> pattern;
  bool negated = false, directories_only = false;
  bool overrides_git = false;
};

// What git has listed below one directory.
struct GitListing {
  std::string prefix;  // That directory's path in the selection.
  std::set<std::string> files;
  bool is_nested = false;  // It is no submodule, so the outer repository's rules hold too.

  bool Has(absl::string_view path) const {
    return files.contains(std::string(absl::StripSuffix(path.substr(prefix.size()), "/")));
  }
  bool HasAnyBelow(const std::string& directory) const {
    const std::string own = directory.substr(prefix.size());
    const auto next = files.lower_bound(own);
    return next != files.end() && next->starts_with(own);
  }
};

bool MatchesParts(PathParts pattern, PathParts path) {
  if (pattern.empty() || path.empty()) return pattern.empty() && path.empty();
  if (pattern.front() == "**") {
    return pattern.size() == 1 || MatchesParts(pattern.subspan(1), path) ||
           MatchesParts(pattern, path.subspan(1));
  }
  return fnmatch(pattern.front().c_str(), path.front().c_str(), 0) == 0 &&
         MatchesParts(pattern.subspan(1), path.subspan(1));
}

bool Exists(const fs::path& path) {
  std::error_code none;
  return fs::exists(path, none);
}

class FileSelector {
 public:
  absl::StatusOr<FileSelection> Run(const fs::path& directory) {
    GG_RETURN_IF_ERROR(ReadRules(fs::path(HomeDirectory()) / ".config/git/ignore"));
    fs::path above = directory;
    while (!Exists(above / ".git") && above.has_relative_path()) above = above.parent_path();
    if (!Exists(above / ".git")) above = directory;
    GG_RETURN_IF_ERROR(ReadRules(above / ".git/info/exclude"));
    for (const fs::path& name : directory.lexically_relative(above)) {
      if (name == ".") break;
      GG_RETURN_IF_ERROR(ReadRules(above / ".gitignore"));
      GG_RETURN_IF_ERROR(ReadRules(above / ".ggignore"));
      above /= name;
      place_.push_back(name);
    }
    GG_RETURN_IF_ERROR(VisitWithGit(directory, ""));
    return std::move(selection_);
  }

 private:
  void AddRules(absl::string_view text, bool overrides_git) {
    for (absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
      while (!absl::EndsWith(line, "\\ ") &&
             (absl::EndsWith(line, " ") || absl::EndsWith(line, "\t")))
        line.remove_suffix(1);
      if (line.empty() || line.front() == '#') continue;
      IgnoreRule& rule = rules_.emplace_back();
      rule.depth = place_.size();
      rule.overrides_git = overrides_git;
      rule.negated = absl::ConsumePrefix(&line, "!");
      rule.directories_only = absl::ConsumeSuffix(&line, "/");
      rule.pattern = absl::StrSplit(absl::StripPrefix(line, "./"), '/', absl::SkipEmpty());
      if (!line.empty() && !absl::StrContains(line, '/'))
        rule.pattern.insert(rule.pattern.begin(), "**");
    }
  }

  absl::Status ReadRules(const fs::path& file) {
    if (!Exists(file)) return absl::OkStatus();
    const absl::StatusOr<std::string> text = platform::ReadFile(file, 1 << 20);
    if (!text.ok()) return absl::InvalidArgumentError(text.status().message());
    if (absl::StrContains(*text, '\0'))
      return absl::InvalidArgumentError(file.string() + " is not UTF-8: save it as that");
    AddRules(absl::StripPrefix(*text, "\xEF\xBB\xBF"), file.filename() == ".ggignore");
    return absl::OkStatus();
  }

  // Returns whether the last rule that matches ignores the current path; nothing if none matches.
  std::optional<bool> RulesIgnore(bool is_directory, bool only_overrides) const {
    const auto last = std::find_if(rules_.rbegin(), rules_.rend(), [&](const IgnoreRule& rule) {
      return (is_directory || !rule.directories_only) && (rule.overrides_git || !only_overrides) &&
             MatchesParts(rule.pattern, PathParts(place_).subspan(rule.depth));
    });
    return last == rules_.rend() ? std::nullopt : std::optional(!last->negated);
  }

  // Git lists no directories, so the rules decide about one in which it has no file.
  bool IsIgnored(const std::string& path, const GitListing* git) const {
    const bool is_directory = path.ends_with('/');
    if (git != nullptr) {
      if (const auto overridden = RulesIgnore(is_directory, /*only_overrides=*/true))
        return *overridden;
      if (git->is_nested && RulesIgnore(is_directory, /*only_overrides=*/false).value_or(false))
        return true;
      if (!is_directory) return !git->Has(path);
      if (git->Has(path) || git->HasAnyBelow(path)) return false;
    }
    return RulesIgnore(is_directory, /*only_overrides=*/false).value_or(false);
  }

  absl::Status VisitWithGit(const fs::path& directory, const std::string& prefix) {
    std::optional<std::set<std::string>> files = FilesOfGit(directory);
    if (!files.has_value()) return Visit(directory, prefix, nullptr);
    const GitListing git{prefix, *std::move(files),
                         !prefix.empty() && Exists(directory / ".git/HEAD")};
    return Visit(directory, prefix, &git);
  }

  // Without `git`, the rules alone decide.
  absl::Status Visit(const fs::path& directory, const std::string& prefix, const GitListing* git) {
    const size_t outer_rules = rules_.size();
    GG_RETURN_IF_ERROR(ReadRules(directory / ".gitignore"));
    GG_RETURN_IF_ERROR(ReadRules(directory / ".ggignore"));
    std::error_code error;
    std::set<std::string> names;
    for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
      names.insert(at->path().filename());
    if (error)
      return absl::InvalidArgumentError(absl::StrCat(directory.string(), ": ", error.message()));
    open_.insert(directory);
    for (const std::string& name : names) {
      if (name == ".git" || name == "__pycache__" || name == ".gossipgrad") continue;
      place_.push_back(name);
      GG_RETURN_IF_ERROR(Take(fs::canonical(directory / name, error), prefix + name, git));
      place_.pop_back();
    }
    open_.erase(directory);
    rules_.resize(outer_rules);
    return absl::OkStatus();
  }

  // `real` is empty for a dangling link.
  absl::Status Take(const fs::path& real, std::string path, const GitListing* git) {
    std::error_code error;
    const bool is_directory = fs::is_directory(real, error);
    if (is_directory) path += '/';
    // A Python environment works only where it was made.
    const bool travels = is_directory ? !open_.contains(real) && !Exists(real / "pyvenv.cfg") &&
                                            !Exists(real / "conda-meta")
                                      : fs::is_regular_file(real, error);
    if (!travels || IsIgnored(path, git)) {
      selection_.ignored.push_back(path);
      return absl::OkStatus();
    }
    const uint64_t bytes = is_directory ? 0 : fs::file_size(real, error);
    // A file above the limit is refused below, without being read.
    if (bytes <= kMaxArchiveBytes && HoldsClusterSecret(real)) {
      selection_.secrets.push_back(path);
      return absl::OkStatus();
    }
    selection_.paths.push_back(path);
    if (!is_directory) {
      ++selection_.files;
      selection_.bytes += bytes;
    }
    if (selection_.bytes > kMaxArchiveBytes || selection_.paths.size() > kMaxArchiveEntries) {
      return absl::InvalidArgumentError(absl::StrCat(
          "with ", path, " it exceeds the limit of ", kMaxArchiveBytes >> 20, " MiB or ",
          kMaxArchiveEntries,
          " files: list data and outputs in a .ggignore, and let the script download its data"));
    }
    if (!is_directory) return absl::OkStatus();
    if (Exists(real / ".git") || (git != nullptr && git->Has(path)))
      return VisitWithGit(real, path);
    const bool is_brought_back = RulesIgnore(is_directory, /*only_overrides=*/true).has_value();
    return Visit(real, path, is_brought_back ? nullptr : git);
  }

  std::vector<IgnoreRule> rules_;   // the last that matches decides
  std::vector<std::string> place_;  // the current path, from the root of its repository
  std::set<fs::path> open_;         // directories above it, which a link must not lead back to
  FileSelection selection_;
};

}  // namespace

absl::StatusOr<FileSelection> SelectFiles(const std::string& directory) {
  std::error_code error;
  const fs::path real = fs::canonical(directory, error);
  if (!fs::is_directory(real, error))
    return absl::InvalidArgumentError("is not a directory: name the one that holds the script");
  return FileSelector().Run(real);
}

}  // namespace gg
