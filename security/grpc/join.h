// SPDX-License-Identifier: Apache-2.0
//
// Trades a join token for a lasting certificate, which is kept in the user's state directory.
// Thread-safety: thread-safe, also between processes.
#ifndef GOSSIPGRAD_SECURITY_GRPC_JOIN_H_
#define GOSSIPGRAD_SECURITY_GRPC_JOIN_H_

#include <string>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "security/join_token.h"

namespace gg {

// Makes and returns the directory for what this user keeps of the token's cluster.
// kFailedPrecondition: it cannot be written.
absl::StatusOr<std::string> ClusterDirectory(const JoinToken& token);

// Returns whether JoinCluster has kept a certificate under that name.
bool HasJoinedAs(const JoinToken& token, const std::string& name);

// Returns a directory for --tls. A certificate of an earlier call is used again, so a machine can
// reboot after its token has expired. `name` says whose it is.
// kPermissionDenied: the token has expired, or is of another cluster. kUnavailable: the coordinator
// has not answered within `timeout`. Others: the directory cannot be written.
absl::StatusOr<std::string> JoinCluster(const JoinToken& token, std::string name,
                                        absl::Duration timeout);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_GRPC_JOIN_H_
