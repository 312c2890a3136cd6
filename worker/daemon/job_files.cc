// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/job_files.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

bool LiesIn(const std::string& path, const fs::path& folder) {
  std::error_code error;
  const fs::path real = fs::weakly_canonical(fs::absolute(path, error), error);
  if (error) return false;
  return std::mismatch(folder.begin(), folder.end(), real.begin(), real.end()).first ==
         folder.end();
}

}  // namespace

absl::Status CheckJobFiles(const JobSpec& spec, const std::string& folder) {
  if (folder.empty()) return absl::OkStatus();
  std::error_code error;
  const fs::path allowed = fs::canonical(folder, error);
  if (error) {
    return absl::PermissionDeniedError(absl::StrCat(
        "jobs may name files in ", folder, " only, which does not exist: ", error.message()));
  }
  // A job file that is tried on random images keeps the path of its data, which is not read then.
  const struct {
    const char* field;
    std::string path;
  } named[] = {{"spec.data.path", spec.data.format == "synthetic" ? "" : spec.data.path},
               {"spec.model.file", spec.model.file},
               {"spec.model.output", spec.model.output},
               {"spec.exchange.graph_file", spec.exchange.graph_file},
               {"spec.checkpoint.folder", spec.checkpoint.folder},
               {"spec.checkpoint.resume_from", spec.checkpoint.resume_from}};
  for (const auto& [field, path] : named) {
    if (path.empty() || LiesIn(path, allowed)) continue;
    return absl::PermissionDeniedError(absl::StrCat(
        field, ": ", path,
        " is outside the directory that jobs may use on this worker (gg-worker --job-files ",
        folder, ")"));
  }
  return absl::OkStatus();
}

}  // namespace gg
