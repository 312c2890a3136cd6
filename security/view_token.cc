// SPDX-License-Identifier: Apache-2.0
#include "security/view_token.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "security/mac.h"

namespace gg {

std::string KeysOfMember(absl::string_view secret, absl::string_view job_id, uint64_t view,
                         absl::Span<const std::string> worker_ids, int rank) {
  const std::string number = absl::StrCat(view);
  const std::string& own = worker_ids[static_cast<size_t>(rank)];
  std::string keys;
  keys.reserve(worker_ids.size() * kPairKeyBytes);
  for (const std::string& peer : worker_ids) {
    keys.append(Mac(secret, {job_id, number, std::min(own, peer), std::max(own, peer)}), 0,
                kPairKeyBytes);
  }
  return keys;
}

std::string MakeToken(absl::string_view keys, int peer, const Greeting& greeting) {
  const size_t begin = static_cast<size_t>(std::max(peer, 0)) * kPairKeyBytes;
  if (peer < 0 || begin + kPairKeyBytes > keys.size()) return "";
  return Mac(keys.substr(begin, kPairKeyBytes),
             {greeting.job_id, absl::StrCat(greeting.view), absl::StrCat(greeting.from_rank),
              absl::StrCat(greeting.to_rank), greeting.worker_id, greeting.identity});
}

absl::Status CheckToken(absl::string_view keys, const Greeting& greeting, absl::string_view token) {
  const std::string due = MakeToken(keys, greeting.from_rank, greeting);
  if (!due.empty() && SameMac(due, token)) return absl::OkStatus();
  return RefuseToken(greeting, token);
}

absl::Status RefuseToken(const Greeting& greeting, absl::string_view token) {
  return absl::PermissionDeniedError(absl::StrCat(
      token.empty() ? "no token" : "another worker's token", " for rank ", greeting.from_rank, " (",
      greeting.worker_id, ") in view ", greeting.view, " of job ", greeting.job_id));
}

}  // namespace gg
