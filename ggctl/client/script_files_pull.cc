// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/script_files_pull.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "files/download.h"
#include "ggctl/output/format.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

bool IsTakenPath(const fs::path& path) {
  std::error_code none;
  return fs::exists(fs::symlink_status(path, none));
}

// Any other link could lead to a file of this machine.
bool LeadsOnlyDown(const fs::path& target) {
  return target.is_relative() && std::ranges::count(target, "..") == 0;
}

fs::path NewDirectoryIn(const fs::path& parent, const std::string& name) {
  fs::path path = parent / name;
  for (int number = 2; IsTakenPath(path); ++number) path = parent / absl::StrCat(name, "-", number);
  return path;
}

}  // namespace

absl::Status PullScriptFiles(Session& session, FileClient& client, const JobSpec& spec,
                             const std::vector<Artifact>& stored, const fs::path& parent,
                             bool has_output) {
  const auto artifact = std::ranges::find(stored, kFilesArtifact, &Artifact::name);
  if (artifact == stored.end()) return absl::OkStatus();
  const fs::path directory = NewDirectoryIn(parent, spec.name + "-files");
  // Without an upload, only the files of the output directory travel.
  const std::string output =
      spec.script.archive.empty() ? "" : (fs::path(spec.model.output) / "").lexically_normal();
  std::vector<std::string> others;
  const auto place = [&](const fs::path& built, const FileList& list) -> absl::Status {
    for (const FileList::Entry& entry : list.entries()) {
      const std::string& path = entry.path();
      const bool is_output = has_output && path.starts_with(output);
      const fs::path file = is_output ? parent / path.substr(output.size()) : directory / path;
      if (path.ends_with('/') || IsTakenPath(file) || !LeadsOnlyDown(entry.link())) continue;
      GG_RETURN_IF_ERROR(platform::MakeFolder(file.parent_path()));
      if (std::rename((built / path).c_str(), file.c_str()) != 0) return FileError("write", file);
      if (!is_output) others.push_back(path);
    }
    return absl::OkStatus();
  };
  DownloadPlan plan = {.staging = fs::path(".") / parent / (".pull-files-" + artifact->job_id())};
  if (has_output) plan.similar = {parent};
  GG_RETURN_IF_ERROR(DownloadTree(client, {*artifact}, plan, place).status());
  if (!others.empty()) {
    session.PrintLine(absl::StrCat("Wrote ", directory.string(), ": what the script saved, ",
                                   Printable(FirstNames(others, 4))));
  }
  return absl::OkStatus();
}

}  // namespace gg
