// SPDX-License-Identifier: Apache-2.0
//
// One word that lets a machine join a cluster: the coordinator's address, its CA, and a short-lived
// certificate that is good for nothing but fetching a lasting one (docs/security.md#join-tokens).
// Thread-safety: pure functions but for the CA's files. No error quotes a token.
#ifndef GOSSIPGRAD_SECURITY_JOIN_TOKEN_H_
#define GOSSIPGRAD_SECURITY_JOIN_TOKEN_H_

#include <string>
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "security/tls_files.h"

namespace gg {

inline constexpr absl::Duration kMaxJoinTokenLife = absl::Hours(24 * 30);

struct JoinToken {
  std::string coordinator;    // HOST:PORT
  Role role = Role::kWorker;  // that its holder gets
  TlsIdentity identity;       // has role join, and `role` as its name
};

// kInvalidArgument: the role, the address or the lifetime. Otherwise as SignCertificate.
absl::StatusOr<std::string> MakeJoinToken(const std::string& ca_directory,
                                          const std::string& coordinator, Role role,
                                          absl::Duration valid, absl::Time now);

// The first token in `text`, which may be a whole command with wrapped lines. It may have expired.
// kInvalidArgument: there is none, or it is incomplete.
absl::StatusOr<JoinToken> ParseJoinToken(absl::string_view text);

// Returns the name of the certificate that `holder` fetches with a token: "worker@box1".
std::string JoinedName(Role role, std::string holder);

// For messages that repeat what the user typed.
std::string MaskJoinTokens(std::string text);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_JOIN_TOKEN_H_
