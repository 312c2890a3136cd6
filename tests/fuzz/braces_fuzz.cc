// SPDX-License-Identifier: Apache-2.0
//
// An input is a value of data.path.
#include <cstdlib>
#include <string>

#include "core/spec/data_paths.h"
#include "tests/fuzz/fuzz_target.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  const std::string pattern(data, data + size);
  const std::string shown = DisplayPath(pattern);
  if (IsUrl(pattern) && shown.find('?') != std::string::npos) std::abort();
  if (MaskUrlSecrets(pattern).size() > size) std::abort();
  const auto paths = ExpandBraces(pattern);
  if (!paths.ok()) {
    if (!absl::IsInvalidArgument(paths.status())) std::abort();
    return 0;
  }
  if (paths->empty() || paths->size() > kMaxExpandedPaths) std::abort();
  if (pattern.find('{') == std::string::npos && *paths != std::vector{pattern}) std::abort();
  return 0;
}

}  // namespace gg
