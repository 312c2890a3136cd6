// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/revocation.h"
#include "core/status.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"
#include "security/join_token.h"

namespace gg {
namespace {

struct RevokeOptions {
  std::string subject;
  bool undo = false;
  bool lists = false;
};

// Of a token, only the serial number is sent.
absl::StatusOr<std::string> SubjectToRevoke(std::string text) {
  if (text == "-") {
    text.assign(1 << 16, ' ');
    std::cin.read(text.data(), std::ssize(text));
  } else if (MaskJoinTokens(text) == text) {
    return BareName(text, "worker");
  }
  GG_ASSIGN_OR_RETURN(const JoinToken token, ParseJoinToken(text));
  return token.identity.own.Subject();
}

// The holder of a token chooses the certificate's name, and could join again under another.
absl::Status RevokeTokenOf(Session& session, absl::string_view certificate) {
  if (!absl::StrContains(certificate, '@')) return absl::OkStatus();  // as in JoinedName
  const auto answer =
      session.Client().Revoke(absl::StrCat(kTokenSubject, certificate), /*undo=*/false);
  if (absl::IsNotFound(answer.status())) {
    session.Hint("If it has joined with a token that is still valid: ggctl revoke TOKEN");
    return absl::OkStatus();
  }
  GG_RETURN_IF_ERROR(Annotate(answer.status(), "revoking its join token"));
  session.PrintLine(answer->subject() + " revoked");
  session.Hint(
      "That is its join token. Other members stay; for new ones, run `ggctl join-command`.");
  return absl::OkStatus();
}

absl::Status RevokeOrList(Session& session, const RevokeOptions& options) {
  GG_ASSIGN_OR_RETURN(const std::string subject, SubjectToRevoke(options.subject));
  if (subject.empty() && !options.lists)
    return absl::InvalidArgumentError("name a worker, a user or a join token, or use --list");
  GG_ASSIGN_OR_RETURN(const auto answer, session.Client().Revoke(subject, options.undo));
  if (options.lists) {
    for (const std::string& revoked : answer.revoked()) session.PrintLine(revoked);
    return absl::OkStatus();
  }
  session.PrintLine(answer.subject() + (options.undo ? " is valid again" : " revoked"));
  if (options.undo) return absl::OkStatus();
  if (absl::string_view name = answer.subject(); absl::ConsumePrefix(&name, kCertificateSubject))
    return RevokeTokenOf(session, name);
  session.Hint("Machines that have joined with it stay members.");
  return absl::OkStatus();
}

}  // namespace

Action AddRevoke(CLI::App& app) {
  auto options = std::make_shared<RevokeOptions>();
  auto* subject =
      app.add_option("subject", options->subject,
                     "A worker's name, a job's owner, certificate/NAME, token/HOLDER, or a join "
                     "token; - reads a token from standard input")
          ->check(RefuseNoName);
  app.add_flag("--undo", options->undo, "Make it valid again")->needs(subject);
  app.add_flag("--list", options->lists, "List what is revoked")->excludes(subject);
  return [options](Session& session) {
    const absl::Status status = RevokeOrList(session, *options);
    return status.ok() ? ExitCode::kOk : session.Fail(status);
  };
}

}  // namespace gg
