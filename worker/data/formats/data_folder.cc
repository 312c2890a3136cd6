// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/data_folder.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// The path of `name`, plain or gzipped.
absl::StatusOr<std::string> FindDataFile(const std::string& folder, const std::string& name,
                                         absl::string_view remedy) {
  for (const char* ending : {"", ".gz"}) {
    const fs::path path = fs::path(folder) / (name + ending);
    std::error_code error;
    // A link that leads nowhere counts as there: opening it tells more than "not found" would.
    if (fs::symlink_status(path, error).type() > fs::file_type::not_found) return path.string();
  }
  return MissingDataFile(folder, name, remedy);
}

}  // namespace

std::string DescribeContent(const std::string& folder) {
  constexpr size_t kShown = 6;
  constexpr size_t kMaxListed = 10000;
  std::error_code error;
  std::vector<std::string> names;
  fs::directory_iterator entry(folder, error);
  for (; !error && entry != fs::directory_iterator() && names.size() < kMaxListed;
       entry.increment(error)) {
    names.push_back(entry->path().filename().string());
  }
  if (error) return absl::StrCat("cannot be listed (", error.message(), ")");
  if (names.empty()) return "is empty";
  std::sort(names.begin(), names.end());
  return absl::StrCat("holds ", FirstNames(names, kShown),
                      names.size() == kMaxListed ? " at least" : "");
}

absl::Status MissingDataFile(const std::string& folder, absl::string_view name,
                             absl::string_view remedy) {
  return absl::NotFoundError(absl::StrCat(folder, ": found none of ", name, ", ", name,
                                          ".gz; the directory ", DescribeContent(folder), "; ",
                                          remedy));
}

absl::StatusOr<std::vector<std::string>> FindDataFiles(const std::string& folder,
                                                       const DataFiles& files) {
  std::vector<std::string> paths;
  for (const std::string& name : files.names) {
    GG_ASSIGN_OR_RETURN(std::string path, FindDataFile(folder, name, files.remedy));
    paths.push_back(std::move(path));
  }
  return paths;
}

}  // namespace gg
