// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_files.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/spec/data_paths.h"
#include "core/spec/first_job.h"
#include "core/spec/keeping.h"
#include "core/spec/script_rules.h"
#include "core/status.h"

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

bool UrlAllowed(const std::string& url, const std::vector<std::string>& prefixes) {
  // A client or server would resolve dot segments and leave the prefix.
  const std::string path = absl::AsciiStrToLower(url.substr(0, url.find('?')));
  for (const char* escape : {"/..", "%2e", ".%2f", "\\", "%5c"}) {
    if (absl::StrContains(path, escape)) return false;
  }
  return std::any_of(prefixes.begin(), prefixes.end(), [&](const std::string& prefix) {
    return absl::StartsWith(url, absl::EndsWith(prefix, "/") ? prefix : prefix + "/");
  });
}

using NamedPaths = std::vector<std::pair<const char*, std::string>>;

// Every file or URL that the data fields can stand for.
absl::StatusOr<NamedPaths> DataPaths(const DataSpec& data) {
  NamedPaths paths;
  // A job file that is tried on random images keeps the path of its data, which is not read then.
  if (data.format == "synthetic") return paths;
  for (const auto& [field, pattern] :
       NamedPaths{{"spec.data.path", data.path}, {"spec.data.test_path", data.test_path}}) {
    GG_ASSIGN_OR_RETURN(std::vector<std::string> expanded, ExpandBraces(pattern));
    if (!IsUrl(pattern)) expanded.push_back(pattern);  // a directory may have braces in its name
    if (const auto table = ParseTablePath(pattern))
      expanded.insert(expanded.end(), {table->file, table->root});
    for (std::string& path : expanded) paths.emplace_back(field, std::move(path));
  }
  return paths;
}

}  // namespace

JobSpec InJobDirectory(JobSpec spec, const std::string& job_directories,
                       const std::string& job_id) {
  const bool is_uploaded = !spec.script.archive.empty();
  for (std::string* path :
       {&spec.model.output, &spec.checkpoint.folder, &spec.checkpoint.resume_from}) {
    if (!is_uploaded && IsWorkersOwnPath(*path) && !job_directories.empty())
      *path = (fs::path(job_directories) / job_id / *path).lexically_normal();
  }
  if (!is_uploaded && !(spec.workers.dedicated && spec.runs_script())) return spec;
  std::error_code ignored;
  const fs::path root = is_uploaded ? fs::path(job_directories) / FirstJobOf(spec, job_id)
                                    : fs::current_path(ignored);
  if (FillsOutputDirectory(spec))
    absl::StrAppend(&spec.model.output, "/", kWeightsInOutputDirectory);
  if (spec.script.directory.empty()) spec.script.directory.push_back('.');
  for (std::string* path : {&spec.script.directory, &spec.model.output, &spec.exchange.graph_file,
                            &spec.checkpoint.folder, &spec.checkpoint.resume_from}) {
    if (!path->empty()) *path = (root / *path).lexically_normal();
  }
  for (std::string* path : {&spec.model.output, &spec.checkpoint.folder}) {
    if (path->ends_with('/')) path->pop_back();
  }
  return spec;
}

std::string RunDirectory(const JobSpec& spec, const std::string& job_id) {
  return fs::path(spec.checkpoint.folder) / absl::StrCat(spec.name, "-", job_id);
}

std::string TrainingDirectory(const std::string& run, uint32_t training) {
  return training == 0 ? run : (fs::path(run) / absl::StrCat("training-", training + 1)).string();
}

absl::Status CheckJobFiles(const JobSpec& spec, const std::string& folder,
                           const std::vector<std::string>& url_prefixes,
                           const std::string& job_directories) {
  if (folder.empty() && url_prefixes.empty()) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(NamedPaths named, DataPaths(spec.data));
  for (const auto& [field, path] : named) {
    if (!IsUrl(path) || UrlAllowed(path, url_prefixes)) continue;
    return absl::PermissionDeniedError(
        absl::StrCat(field, ": jobs may not fetch ", DisplayPath(path),
                     " on this worker; allow its server with gg-worker --data-url PREFIX"));
  }
  if (folder.empty()) return absl::OkStatus();
  std::erase_if(named, [](const auto& path) { return IsUrl(path.second); });
  std::error_code error;
  const fs::path allowed = fs::canonical(folder, error);
  if (error) {
    return absl::PermissionDeniedError(absl::StrCat(
        "jobs may name files in ", folder, " only, which does not exist: ", error.message()));
  }
  named.insert(named.end(), {{"spec.model.file", spec.model.file},
                             {"spec.model.output", spec.model.output},
                             {"spec.exchange.graph_file", spec.exchange.graph_file},
                             {"spec.checkpoint.folder", spec.checkpoint.folder},
                             {"spec.checkpoint.resume_from", spec.checkpoint.resume_from}});
  for (const auto& [field, path] : named) {
    if (path.empty() || LiesIn(path, allowed)) continue;
    if (!job_directories.empty() && LiesIn(path, fs::weakly_canonical(job_directories, error)))
      continue;
    return absl::PermissionDeniedError(absl::StrCat(
        field, ": ", path,
        " is outside the directory that jobs may use on this worker (gg-worker --job-files ",
        folder, ")"));
  }
  return absl::OkStatus();
}

}  // namespace gg
