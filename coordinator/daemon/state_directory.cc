// SPDX-License-Identifier: Apache-2.0
#include "coordinator/daemon/state_directory.h"

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "platform/file.h"
#include "security/authority.h"
#include "security/join_token.h"

namespace gg {

absl::StatusOr<std::string> PrepareStateDirectory(const std::string& directory) {
  const absl::Time now = RealClock().Now();
  const std::string ca = directory + "/certs";
  GG_RETURN_IF_ERROR(platform::MakeFolder(directory));
  if (absl::Status made = MakeAuthority(ca, now); !made.ok() && !absl::IsAlreadyExists(made))
    return made;
  if (ReadTlsFiles(TlsFiles::In(ca + "/coordinator"), {Role::kCoordinator}, now).ok()) return ca;
  // A shorter life would protect nothing beside the CA's key, and the keys of views derive from it.
  const CertificateWish own = {
      .name = "coordinator", .role = Role::kCoordinator, .valid = absl::Hours(24 * 3650)};
  GG_RETURN_IF_ERROR(IssueCertificate(ca, own, now).status());
  return ca;
}

absl::Status WriteLoginCommand(const std::string& directory, const std::string& address) {
  GG_ASSIGN_OR_RETURN(const std::string token,
                      MakeJoinToken(directory + "/certs", address, Role::kAdmin, kLoginTokenLife,
                                    RealClock().Now()));
  const std::string command = absl::StrCat("ggctl login ", token, "\n");
  return platform::FillFile(directory + "/login", 0600,
                            [&](platform::AppendToFile append) { return append(command); });
}

}  // namespace gg
