// SPDX-License-Identifier: Apache-2.0
//
// The forms that spec.data.path and spec.data.test_path can take.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_DATA_PATHS_H_
#define GOSSIPGRAD_CORE_SPEC_DATA_PATHS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

inline constexpr size_t kMaxExpandedPaths = 100000;

// The environment variables with the bearer token for URLs, and with the path of a file that has it.
inline constexpr char kDataTokenVariable[] = "GOSSIPGRAD_DATA_TOKEN";
inline constexpr char kDataTokenFileVariable[] = "GOSSIPGRAD_DATA_TOKEN_FILE";

// Whether it begins with http:// or https://, in any letter case.
bool IsUrl(absl::string_view path);

// Whether it begins with any scheme, also one that cannot be read, such as s3://.
bool HasScheme(absl::string_view path);

// For messages: a URL without its user, password and query, which may hold a secret; else the path.
std::string DisplayPath(absl::string_view path);

// For text that may quote URLs: a * replaces each character of their users, passwords and queries.
std::string MaskUrlSecrets(absl::string_view text);

// As a shell expands "train-{000..015}.tar" and "{a,b}.tar", nested too. Other braces are text.
// Ranges are of numbers from 0. kInvalidArgument: more than kMaxExpandedPaths, or too long a pattern.
absl::StatusOr<std::vector<std::string>> ExpandBraces(absl::string_view pattern);

// The status of ExpandBraces, without the memory for the paths.
absl::Status CheckBraces(absl::string_view pattern);

// A table of labels: "/data/labels.csv", or "/data/labels.csv#breed" with their column.
struct TablePath {
  std::string file, column;
  // Its images lie below this: its directory, or the one above a directory of annotations.
  std::string root;
};

// Nothing for a URL, or for a path that does not end as a table does.
std::optional<TablePath> ParseTablePath(absl::string_view path);

bool IsTableName(absl::string_view name);

// "meta", "annotations", "splits" and the like.
bool IsAnnotationDirectory(absl::string_view name);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_DATA_PATHS_H_
