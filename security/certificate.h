// SPDX-License-Identifier: Apache-2.0
//
// Who somebody is, as a certificate says it: a name (its common name) and roles (its organisations, "gossipgrad:worker" and so
// on, as Kubernetes writes groups). Whether the certificate is genuine is not decided here.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_SECURITY_CERTIFICATE_H_
#define GOSSIPGRAD_SECURITY_CERTIFICATE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace gg {

// kJoin is that of a join token alone.
enum class Role { kCoordinator, kWorker, kObserve, kSubmit, kAdmin, kJoin };
inline constexpr Role kAllRoles[] = {Role::kCoordinator, Role::kWorker, Role::kObserve,
                                     Role::kSubmit, Role::kAdmin};
inline constexpr char kRolePrefix[] = "gossipgrad:";

absl::string_view Name(Role role);  // "worker"
// kInvalidArgument lists the roles.
absl::StatusOr<Role> ParseRole(absl::string_view text);

struct Certificate {
  std::string name;
  std::vector<Role> roles;
  absl::Time not_before, not_after;
  std::string serial = {};  // in hexadecimal digits

  bool Has(Role role) const;
  // Returns what a revocation names: the serial number of a join token, and otherwise the name.
  std::string Subject() const;
  std::string Describe() const;  // "ann (submit, observe)", for messages
};

// The first certificate of `pem`. kInvalidArgument: there is none, or it has no common name.
absl::StatusOr<Certificate> ParseCertificate(absl::string_view pem);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_CERTIFICATE_H_
