// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/shard_count.h"

#include <charconv>
#include <cstdint>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace gg {

absl::Status CheckShardCount(const std::vector<std::string>& shards, absl::string_view remedy) {
  constexpr absl::string_view kOf = "-of-";
  std::map<uint64_t, std::vector<absl::string_view>> by_total;
  for (const absl::string_view shard : shards) {
    const absl::string_view name = shard.substr(shard.rfind('/') + 1);
    const size_t of = name.rfind(kOf);
    if (of == name.npos || of == 0 ||
        !absl::ascii_isdigit(static_cast<unsigned char>(name[of - 1])))
      continue;  // best-of-2024.tar
    uint64_t total = 0;
    std::from_chars(name.data() + of + kOf.size(), name.data() + name.size(), total);
    by_total[total].push_back(shard);
  }
  for (const auto& [total, found] : by_total) {
    if (found.size() >= total) continue;
    return absl::InvalidArgumentError(absl::StrCat("found only ", found.size(), " of the ", total,
                                                   " shards such as ", found.front(),
                                                   "; fetch the others, or ", remedy));
  }
  return absl::OkStatus();
}

}  // namespace gg
