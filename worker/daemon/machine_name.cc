// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/machine_name.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/worker_id.h"
#include "platform/file.h"
#include "platform/host.h"
#include "security/grpc/join.h"

namespace gg {

absl::StatusOr<MachineName> ClaimMachineName(const JoinToken& token) {
  constexpr size_t kMaxHostBytes = 40;  // The certificate's name must have room for the rest.
  GG_ASSIGN_OR_RETURN(const std::string cluster, ClusterDirectory(token));
  const std::string file =
      absl::StrCat(cluster, "/name-of-", HostName());  // Hosts may share a home.
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Take(file, absl::Seconds(30)));
  std::string name = platform::ReadFile(file, 1024).value_or("");
  absl::StripAsciiWhitespace(&name);
  if (!CheckWorkerId(name).ok()) {
    name = absl::StrCat(HostName().substr(0, kMaxHostBytes), "-",
                        absl::Hex(static_cast<uint32_t>(UniqueBits()), absl::kZeroPad8));
    GG_RETURN_IF_ERROR(platform::WriteFile(file, name + "\n"));
  }
  // A certificate that has only the host's name stays in use.
  const std::string holder = HasJoinedAs(token, HostName()) ? HostName() : name;
  for (int number = 1;; ++number) {
    const std::string id = number == 1 ? name : absl::StrCat(name, "-", number);
    auto claim = FileLock::Take(absl::StrCat(cluster, "/id-", id), absl::ZeroDuration());
    if (claim.ok()) return MachineName{holder, id, *std::move(claim)};
    if (!absl::IsAborted(claim.status())) return claim.status();
  }
}

}  // namespace gg
