// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/join_service.h"

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "coordinator/service/wire.h"
#include "core/clock.h"
#include "core/status.h"
#include "security/authority.h"
#include "security/grpc/tls.h"
#include "security/join_token.h"

namespace gg {

absl::Status JoinServiceImpl::CheckAuthority() const {
  if (!options_.ca_directory.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this coordinator issues no certificates: start it with --state-dir, or use `ggctl certs "
      "issue`");
}

grpc::Status JoinServiceImpl::CreateToken(grpc::ServerContext* context,
                                          const gossipgrad::v1::CreateTokenRequest* request,
                                          gossipgrad::v1::CreateTokenResponse* response) {
  return ToGrpc([&]() -> absl::Status {
    GG_RETURN_IF_ERROR(CheckAuthority());
    GG_ASSIGN_OR_RETURN(const Role role, ParseRole(request->role()));
    const absl::Duration valid = absl::Seconds(request->valid_seconds());
    GG_ASSIGN_OR_RETURN(
        *response->mutable_token(),
        MakeJoinToken(options_.ca_directory,
                      request->address().empty() ? options_.address() : request->address(), role,
                      valid, RealClock().Now()));
    options_.log(false,
                 absl::StrCat(CallerName(*context->auth_context()), " got a join token for role ",
                              Name(role), ", valid for ", absl::FormatDuration(valid)));
    return absl::OkStatus();
  }());
}

grpc::Status JoinServiceImpl::Join(grpc::ServerContext* context,
                                   const gossipgrad::v1::JoinRequest* request,
                                   gossipgrad::v1::JoinResponse* response) {
  return ToGrpc([&]() -> absl::Status {
    GG_RETURN_IF_ERROR(CheckAuthority());
    GG_ASSIGN_OR_RETURN(const Certificate token, CallerOf(*context->auth_context()));
    const absl::Time now = RealClock().Now();
    // A connection outlives the certificate that it was made with.
    if (now > token.not_after) return absl::PermissionDeniedError("the join token has expired");
    GG_ASSIGN_OR_RETURN(const Role role, ParseRole(token.name));
    GG_ASSIGN_OR_RETURN(
        const TlsIdentity issued,
        SignCertificate(options_.ca_directory,
                        {.name = absl::StrCat(token.name, "@", request->name()), .role = role},
                        now));
    response->set_certificate(issued.certificate);
    response->set_key(issued.key);
    options_.log(false,
                 absl::StrCat("issued the certificate ", issued.own.name, " to ", context->peer()));
    return absl::OkStatus();
  }());
}

}  // namespace gg
