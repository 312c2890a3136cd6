// SPDX-License-Identifier: Apache-2.0
#include "security/grpc/join.h"

#include <grpcpp/grpcpp.h>
#include <algorithm>
#include <filesystem>
#include <system_error>
#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/status.h"
#include "gossipgrad/v1/join_service.grpc.pb.h"
#include "platform/cache_folder.h"
#include "platform/file_lock.h"
#include "proto/version.h"
#include "security/authority.h"
#include "security/grpc/connection_trouble.h"
#include "security/grpc/tls.h"
#include "security/sha256.h"

namespace gg {
namespace {

absl::StatusOr<TlsIdentity> FetchCertificate(const JoinToken& token, const std::string& name,
                                             const std::string& scratch, absl::Duration timeout) {
  if (RealClock().Now() > token.identity.own.not_after) {
    return absl::PermissionDeniedError(absl::StrCat(
        "the join token expired at ",
        absl::FormatTime("%F %T UTC", token.identity.own.not_after, absl::UTCTimeZone()),
        ": `ggctl join-command --role ", Name(token.role), "` prints a new one"));
  }
  GG_RETURN_IF_ERROR(WriteTlsFiles(scratch, token.identity));
  const auto tls = Tls::Open(scratch, {Role::kJoin});
  std::error_code ignored;
  std::filesystem::remove_all(scratch, ignored);
  GG_RETURN_IF_ERROR(tls.status());

  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const auto stub = gossipgrad::v1::JoinService::NewStub(grpc::CreateCustomChannel(
      token.coordinator, (*tls)->ForClient(Role::kCoordinator, ""), arguments));
  gossipgrad::v1::JoinRequest request;
  request.set_name(name);
  gossipgrad::v1::JoinResponse response;
  grpc::ClientContext context;
  NameProtocol(context);
  context.set_deadline(absl::ToChronoTime(absl::Now() + timeout));
  const grpc::Status status = stub->Join(&context, request, &response);
  if (status.ok())
    return TlsIdentity{{}, response.certificate(), response.key(), token.identity.authority};

  const ConnectionTrouble trouble = TroubleWithCertificates(status.error_message());
  if (!trouble.advice.empty() && trouble.certain) {
    return absl::PermissionDeniedError(
        absl::StrCat("the server at ", token.coordinator,
                     " is not the coordinator that issued this join token"));
  }
  const auto code = static_cast<absl::StatusCode>(status.error_code());
  if (code != absl::StatusCode::kUnavailable && code != absl::StatusCode::kDeadlineExceeded &&
      code != absl::StatusCode::kResourceExhausted)
    return absl::Status(code, status.error_message());
  return absl::UnavailableError(absl::StrCat(
      "cannot reach the coordinator at ", token.coordinator, " (", status.error_message(),
      "); open that port, or give gg-coordinator its public address with --advertise-host"));
}

}  // namespace

absl::StatusOr<std::string> ClusterDirectory(const JoinToken& token) {
  std::string cluster =
      absl::StrCat(StateDirectory(), "/cluster-", Sha256Of(token.identity.authority).substr(0, 12));
  if (const absl::Status made = MakeCacheFolder(cluster); !made.ok()) {
    return absl::FailedPreconditionError(
        absl::StrCat(made.message(), "; set XDG_STATE_HOME to a directory for the certificate"));
  }
  return cluster;
}

bool HasJoinedAs(const JoinToken& token, const std::string& name) {
  const absl::StatusOr<std::string> cluster = ClusterDirectory(token);
  std::error_code none;
  return cluster.ok() &&
         std::filesystem::exists(absl::StrCat(*cluster, "/", JoinedName(token.role, name)), none);
}

absl::StatusOr<std::string> JoinCluster(const JoinToken& token, std::string name,
                                        absl::Duration timeout) {
  GG_ASSIGN_OR_RETURN(const std::string cluster, ClusterDirectory(token));
  name = JoinedName(token.role, std::move(name));
  const std::string directory = absl::StrCat(cluster, "/", name);
  name.erase(0, name.find('@') + 1);
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Take(directory, 2 * timeout));
  const auto lasts = [&](absl::Duration time) {
    return ReadTlsFiles(TlsFiles::In(directory), {token.role}, RealClock().Now() + time).ok();
  };
  if (lasts(kMaxJoinTokenLife)) return directory;
  const auto fetched = FetchCertificate(token, name, directory + ".token", timeout);
  if (!fetched.ok() && lasts(absl::ZeroDuration())) return directory;
  GG_RETURN_IF_ERROR(fetched.status());
  GG_RETURN_IF_ERROR(WriteTlsFiles(directory, *fetched));
  return directory;
}

}  // namespace gg
