// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "ggctl/client/contexts.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"

#include "platform/host.h"
#include "security/grpc/join.h"

namespace gg {
namespace {

struct JoinCommandOptions {
  std::string role = "worker", valid = "1h";
  bool token_only = false;
};

ExitCode PrintJoinCommand(Session& session, const JoinCommandOptions& options) {
  const absl::StatusOr<absl::Duration> valid = ParseTimeOption("--valid", options.valid, "24h");
  if (!valid.ok()) return session.Fail(valid.status());
  const absl::StatusOr<std::string> token = session.Client().CreateToken(options.role, *valid);
  if (!token.ok()) return session.Fail(token.status());
  const bool for_worker = options.role == "worker";
  if (options.token_only) {
    session.PrintLine(*token);
    return ExitCode::kOk;
  }
  session.Hint(absl::StrCat("Run this on ", for_worker ? "each worker's" : "the user's",
                            " machine within ", absl::FormatDuration(*valid),
                            ", and keep it secret:"));
  session.PrintLine(
      absl::StrCat(for_worker ? "gg-worker --allow-scripts --join " : "ggctl login ", *token));
  return ExitCode::kOk;
}

struct LoginOptions {
  std::string token, server, context;
};

// A certificate that has only the host's name stays in use.
std::string UserAtHost(const JoinToken& token) {
  const char* const user = std::getenv("USER");
  if (user == nullptr || *user == '\0' || HasJoinedAs(token, HostName())) return HostName();
  return absl::StrCat(user, "-", HostName());
}

absl::StatusOr<Role> LogIn(Session& session, LoginOptions options) {
  if (options.token == "-") {
    options.token.assign(1 << 16, ' ');
    std::cin.read(options.token.data(), std::ssize(options.token));
  }
  GG_ASSIGN_OR_RETURN(JoinToken token, ParseJoinToken(options.token));
  if (token.role == Role::kWorker) {
    return absl::InvalidArgumentError(
        "this token is for gg-worker --join; the one for logging in is in the file `login` of the "
        "coordinator's --state-dir");
  }
  if (!options.server.empty()) token.coordinator = options.server;
  GG_ASSIGN_OR_RETURN(const HostPort server, ParseHostPort(token.coordinator));
  GG_ASSIGN_OR_RETURN(session.tls, JoinCluster(token, UserAtHost(token), session.request_timeout));
  session.server = token.coordinator;
  session.connection = absl::OkStatus();
  GG_RETURN_IF_ERROR(session.Client().ServerInfo().status());
  const std::string name = options.context.empty() ? server.host : options.context;
  GG_RETURN_IF_ERROR(ChangeContexts(session.contexts_file, [&](Contexts* contexts) {
    Context& context = contexts->by_name[name];
    context.server = session.server;
    context.tls = session.tls;
    contexts->current = name;
    return absl::OkStatus();
  }));
  session.Hint(absl::StrCat("Logged in to ", session.server, " as ", Name(token.role), "; context/",
                            name, " in use"));
  return token.role;
}

}  // namespace

Action AddJoinCommand(CLI::App& app) {
  auto options = std::make_shared<JoinCommandOptions>();
  app.add_option("--role", options->role, "worker, or a user's role")
      ->check(CLI::IsMember({"worker", "observe", "submit", "admin"}))
      ->capture_default_str();
  app.add_option("--valid", options->valid, "How long machines can join with it; at most 720h")
      ->capture_default_str();
  app.add_flag("--token-only", options->token_only,
               "Print only the token, for GOSSIPGRAD_JOIN or --join-file");
  return [options](Session& session) { return PrintJoinCommand(session, *options); };
}

Action AddLogin(CLI::App& app) {
  auto options = std::make_shared<LoginOptions>();
  app.add_option(
         "token", options->token,
         "Token from the coordinator's login file or `ggctl join-command`; - reads standard input")
      ->required();
  app.add_option("--server", options->server,
                 "Coordinator address, host:port; default: the token's")
      ->check(RefuseEmpty);
  app.add_option("--name", options->context, "Name of the context; default: the coordinator's host")
      ->check(RefuseEmpty);
  return [options](Session& session) {
    const absl::StatusOr<Role> role = LogIn(session, *options);
    if (!role.ok()) return session.Fail(role.status());
    return *role == Role::kAdmin ? PrintJoinCommand(session, {}) : ExitCode::kOk;
  };
}

}  // namespace gg
