// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/revocation_file.h"

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "platform/file.h"

namespace gg {

absl::StatusOr<std::set<std::string>> ReadRevocations(const std::string& store_path) {
  if (store_path.empty()) return std::set<std::string>();
  const absl::StatusOr<std::string> text = platform::ReadFile(store_path + ".revoked", INT32_MAX);
  if (!text.ok() && !absl::IsNotFound(text.status())) return text.status();
  std::set<std::string> subjects =
      absl::StrSplit(text.value_or(""), absl::ByAnyChar("\r\n"), absl::SkipWhitespace());
  return subjects;
}

absl::Status WriteRevocations(const std::string& store_path,
                              const std::set<std::string>& subjects) {
  const absl::StatusOr<std::set<std::string>> stored = ReadRevocations(store_path);
  if (store_path.empty() || (stored.ok() && *stored == subjects)) return absl::OkStatus();
  return platform::WriteFile(store_path + ".revoked", absl::StrJoin(subjects, "\n") + "\n");
}

}  // namespace gg
