// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/access.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <vector>

#include "core/clock.h"
#include "core/spec/data_paths.h"
#include "platform/cache_folder.h"

namespace gg {
namespace {

OpenOptions WorkerOptions(uint64_t seed) {
  OpenOptions options;
  options.seed = seed;
  const char* const named = std::getenv("GOSSIPGRAD_CACHE_DIR");
  options.cache_dir = named != nullptr && *named != '\0' ? named : DefaultCacheFolder();
  return options;
}

bool PathExists(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

}  // namespace

std::string AbsoluteDataPath(const std::string& path) {
  if (HasScheme(path)) return path;
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  if (error) return path;
  // "{../a,b}" has no normal form.
  return (path.find('{') == std::string::npos ? absolute.lexically_normal() : absolute).string();
}

std::string AbsentDataPath(const DataSpec& data) {
  for (const std::string& path : {data.path, data.test_path}) {
    if (IsUrl(path)) return path;
    if (path.empty() || PathExists(path)) continue;
    if (const auto table = ParseTablePath(path); table && PathExists(table->file)) continue;
    // OpenData reports a bad pattern, and one that matches only in part.
    const absl::StatusOr<std::vector<std::string>> paths = ExpandBraces(path);
    if (paths.ok() && std::none_of(paths->begin(), paths->end(), PathExists)) return path;
  }
  return "";
}

absl::StatusOr<OpenedData> OpenDataOfJob(const JobSpec& job, absl::Duration timeout, bool has_run) {
  OpenOptions options = WorkerOptions(job.train.seed);
  options.float_targets = job.model.loss != "softmax-cross-entropy";
  options.squared_error = job.model.loss == "mean-squared-error";
  options.resumes =
      has_run || !job.checkpoint.resume_from.empty() || !job.checkpoint.resume_job.empty();
  options.may_continue = [deadline = RealClock().Now() + timeout] {
    return RealClock().Now() < deadline ? absl::OkStatus()
                                        : absl::DeadlineExceededError("opening took too long");
  };
  return OpenData(job.data, options);
}

absl::StatusOr<OpenedData> OpenDataWithoutJob(DataSpec& data, uint64_t seed) {
  if (HasScheme(data.path) && !IsUrl(data.path)) {
    return absl::InvalidArgumentError(DisplayPath(data.path) +
                                      ": only http:// and https:// URLs can be read; use the "
                                      "store's HTTPS address, or mount it and give the directory");
  }
  OpenOptions options = WorkerOptions(seed);
  options.guess_task = true;
  absl::StatusOr<OpenedData> opened = OpenData(data, options);
  if (!opened.ok()) return opened;
  data.format = opened->format;
  // Only format auto counts them.
  if (data.format == "idx") data.classes = std::max<int64_t>(2, opened->train->classes);
  return opened;
}

}  // namespace gg
