// SPDX-License-Identifier: Apache-2.0
//
// Withdraws certificates and join tokens. The next Tick removes the workers that hold one, and their
// jobs continue in views without them, so that their peers refuse them too.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REVOCATION_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REVOCATION_H_

#include <string>

#include "absl/status/statusor.h"
#include "coordinator/state/decide.h"

namespace gg {

// Returns the subject (core/revocation.h) that the request means. kNotFound: nobody has that name.
// kFailedPrecondition: the worker has no certificate, or shares it with other machines.
absl::StatusOr<std::string> SubjectOf(const ClusterState& state, const input::Revoke& in);

Decision Revoke(const ClusterState& state, const input::Revoke& in);

// Returns kPermissionDenied if the certificate of that name is revoked.
absl::Status CheckNotRevoked(const ClusterState& state, const std::string& name);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REVOCATION_H_
