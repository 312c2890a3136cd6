// SPDX-License-Identifier: Apache-2.0
//
// By what the members of a view know each other. For each pair of them the coordinator has a key, which follows from its secret, the
// job, the view and the two workers; each member is told its own keys, over its control stream, and nobody else's. Who opens
// a stream to a peer shows that it has the key of the two, in a token that says from whom to whom it is and whose certificate
// speaks. So no member can pose as another, and a token is of no use to anybody but its owner, nor in another job or view.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_SECURITY_VIEW_TOKEN_H_
#define GOSSIPGRAD_SECURITY_VIEW_TOKEN_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

inline constexpr size_t kPairKeyBytes = 16;

// What the member of `rank` is told: one key after the other, in the order of the members' ranks; its own place is there too.
std::string KeysOfMember(absl::string_view secret, absl::string_view job_id, uint64_t view,
                         absl::Span<const std::string> worker_ids, int rank);

// Who opens a stream to whom.
struct Greeting {
  std::string job_id;
  uint64_t view = 0;
  int from_rank = 0, to_rank = 0;
  std::string worker_id;  // of the speaker
  std::string identity;   // name in the certificate of the speaker
};

// `keys` are those of one of the two, and `peer` is the rank of the other one. Empty when there is no such key.
std::string MakeToken(absl::string_view keys, int peer, const Greeting& greeting);

// kPermissionDenied says who was refused, and nothing of the token.
absl::Status CheckToken(absl::string_view keys, const Greeting& greeting, absl::string_view token);
// That error.
absl::Status RefuseToken(const Greeting& greeting, absl::string_view token);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_VIEW_TOKEN_H_
