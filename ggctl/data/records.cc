// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/records.h"

#include <numeric>

#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/rng.h"

namespace gg {

std::string ToString(const UnreadableRecord& record) {
  return LogLineOf(absl::StrCat(record.name, ": ", record.reason));
}

std::vector<SampleId> ShuffledRecords(const Dataset& data, uint64_t seed,
                                      absl::string_view stream) {
  std::vector<SampleId> ids(static_cast<size_t>(data.size()));
  std::iota(ids.begin(), ids.end(), SampleId{0});
  Rng(seed, stream).Shuffle(absl::MakeSpan(ids));
  return ids;
}

std::vector<std::string> ClassNamesOrNumbers(const Dataset& data) {
  if (data.targets > 0) return {};
  std::vector<std::string> names = data.class_names;
  while (std::ssize(names) < data.classes) names.push_back(absl::StrCat(names.size()));
  return names;
}

}  // namespace gg
