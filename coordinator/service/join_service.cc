// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/join_service.h"
#include <algorithm>
#include <future>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/members/revocation.h"
#include "core/clock.h"
#include "core/revocation.h"
#include "core/status.h"
#include "files/artifact.h"
#include "platform/file.h"
#include "security/authority.h"
#include "security/grpc/tls.h"
#include "security/join_token.h"

namespace gg {
namespace {

// In that of the CA. It has a file for each certificate that a token has fetched, which names the token.
constexpr char kJoinedDirectory[] = "/.joined/";

// `name` is a token's serial number, or a user or a worker that has joined with it.
absl::StatusOr<std::string> SubjectOfToken(const std::string& ca_directory,
                                           const std::string& name) {
  for (const std::string& joined : {name, JoinedName(Role::kWorker, name)}) {
    if (ca_directory.empty() || !IsPlainName(name)) break;
    auto subject = platform::ReadFile(absl::StrCat(ca_directory, kJoinedDirectory, joined), 1024);
    if (subject.ok() && subject->starts_with(kTokenSubject)) return subject;
  }
  if (!name.empty() && std::ranges::all_of(name, absl::ascii_isxdigit)) return kTokenSubject + name;
  return absl::NotFoundError(absl::StrCat("the token of ", name, " is not known: give its text"));
}

}  // namespace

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
    GG_RETURN_IF_ERROR(CheckCaller(*context));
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
    GG_RETURN_IF_ERROR(CheckCaller(*context));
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
    if (options_.loop->IsRevoked(issued.own.Subject())) return RevokedError(issued.own.Subject());
    // This lets an admin revoke a machine that has left without a job. A full disk must not keep one out.
    const std::string record = options_.ca_directory + kJoinedDirectory;
    if (platform::MakeFolder(record).ok())
      platform::WriteFile(record + issued.own.name, token.Subject()).IgnoreError();
    response->set_certificate(issued.certificate);
    response->set_key(issued.key);
    options_.log(false,
                 absl::StrCat("issued the certificate ", issued.own.name, " to ", context->peer()));
    return absl::OkStatus();
  }());
}

std::string JoinServiceImpl::IssuedTo(const std::string& name) const {
  if (options_.ca_directory.empty() || !IsPlainName(name)) return "";
  if (platform::FileBytes(absl::StrCat(options_.ca_directory, "/", name, "/tls.crt")).ok())
    return name;
  for (const std::string& joined : {name, JoinedName(Role::kWorker, name)}) {
    if (platform::FileBytes(absl::StrCat(options_.ca_directory, kJoinedDirectory, joined)).ok())
      return joined;
  }
  return "";
}

grpc::Status JoinServiceImpl::Revoke(grpc::ServerContext* context,
                                     const gossipgrad::v1::RevokeRequest* request,
                                     gossipgrad::v1::RevokeResponse* response) {
  if (const absl::Status caller = CheckCaller(*context); !caller.ok()) return ToGrpc(caller);
  using Answer = absl::StatusOr<gossipgrad::v1::RevokeResponse>;
  absl::StatusOr<std::string> subject = request->subject();
  if (absl::string_view name = request->subject(); absl::ConsumePrefix(&name, kTokenSubject))
    subject = SubjectOfToken(options_.ca_directory, std::string(name));
  if (!subject.ok()) return ToGrpc(subject.status());
  const input::Revoke in{*subject, request->undo(), CallerName(*context->auth_context()),
                         IssuedTo(request->subject())};
  if (in.caller.empty())
    return ToGrpc(
        absl::FailedPreconditionError("this cluster has no certificates: use `ggctl drain`"));
  std::packaged_task<Answer(const Decision&, const ClusterState&)> task(
      [in](const Decision& decision, const ClusterState& state) -> Answer {
        GG_RETURN_IF_ERROR(decision.status);
        gossipgrad::v1::RevokeResponse answer;
        if (!in.subject.empty())
          answer.set_subject(SubjectOf(state, in).value_or(kCertificateSubject + in.subject));
        answer.mutable_revoked()->Assign(state.revoked.begin(), state.revoked.end());
        return answer;
      });
  std::future<Answer> future = task.get_future();
  if (!options_.loop->Post(in, std::move(task)) ||
      future.wait_for(std::chrono::seconds(10)) != std::future_status::ready)
    return ToGrpc(absl::UnavailableError("the coordinator is not serving, or overloaded"));
  const Answer answer = future.get();
  if (answer.ok()) *response = *answer;
  return ToGrpc(answer.status());
}

}  // namespace gg
