// SPDX-License-Identifier: Apache-2.0
//
// How a revocation names its subject: by one of these prefixes, and a name or a serial number.
// Thread-safety: constants and a pure function.
#ifndef GOSSIPGRAD_CORE_REVOCATION_H_
#define GOSSIPGRAD_CORE_REVOCATION_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace gg {

inline constexpr char kCertificateSubject[] = "certificate/";
inline constexpr char kTokenSubject[] = "token/";

inline absl::Status RevokedError(absl::string_view subject) {
  return absl::PermissionDeniedError(absl::StrCat(
      subject, " was revoked; an admin can undo that with `ggctl revoke --undo ", subject, "`"));
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_REVOCATION_H_
