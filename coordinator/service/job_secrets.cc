// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/job_secrets.h"

#include <system_error>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "files/tree.h"
#include "platform/file.h"

namespace gg {

// A file has NAME=VALUE for each, with a NUL between two.
JobSecrets::JobSecrets(std::filesystem::path directory) : directory_(std::move(directory)) {
  for (const std::filesystem::path& file : ChildrenOf(directory_)) {
    SecretValues& values = by_job_[file.filename()];
    const std::string text = platform::ReadFile(file, 8 << 20).value_or("");
    for (const absl::string_view one : absl::StrSplit(text, '\0', absl::SkipEmpty())) {
      const std::pair<std::string, std::string> named =
          absl::StrSplit(one, absl::MaxSplits('=', 1));
      values.insert(named);
    }
  }
}

absl::Status JobSecrets::Put(const std::string& job_id, SecretValues values) {
  if (values.empty()) return absl::OkStatus();
  const std::string text = absl::StrJoin(values, std::string(1, '\0'), absl::PairFormatter("="));
  by_job_[job_id] = std::move(values);
  if (directory_.empty()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(platform::MakeFolder(directory_));
  return platform::FillFile(directory_ / job_id, 0600,
                            [&](platform::AppendToFile append) { return append(text); });
}

SecretValues JobSecrets::Of(const std::string& job_id) const {
  const auto found = by_job_.find(job_id);
  return found == by_job_.end() ? SecretValues() : found->second;
}

void JobSecrets::ForgetEnded(const ClusterState& state) {
  std::erase_if(by_job_, [&](const auto& entry) {
    const Job* const job = FindJobById(state, entry.first);
    if (job != nullptr && !IsFinal(job->state)) return false;
    std::error_code error;
    if (!directory_.empty()) std::filesystem::remove(directory_ / entry.first, error);
    return !error;
  });
}

}  // namespace gg
