// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/status.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/shell_word.h"
#include "security/authority.h"

namespace gg {
namespace {

struct IssueOptions {
  std::string folder, role;
  CertificateWish wish;
  std::string valid = "8760h";
};

// Who uses the certificate, and how.
std::string UseOf(Role role, const std::string& folder) {
  if (role == Role::kCoordinator) return absl::StrCat("gg-coordinator --tls ", folder);
  if (role == Role::kWorker) return absl::StrCat("gg-worker --tls ", folder);
  return absl::StrCat("ggctl --tls ", folder, ", or GGCTL_TLS=", folder);
}

ExitCode Issue(Session& session, IssueOptions options) {
  const absl::StatusOr<Role> role = ParseRole(options.role);
  if (!role.ok()) return session.Fail(Annotate(role.status(), "--role"));
  options.wish.role = *role;
  const absl::StatusOr<absl::Duration> valid = ParseTimeOption("--valid", options.valid, "720h");
  if (!valid.ok()) return session.Fail(valid.status());
  options.wish.valid = *valid;
  const absl::StatusOr<std::string> made =
      IssueCertificate(options.folder, options.wish, RealClock().Now());
  if (!made.ok()) return session.Fail(OfThisMachine(made.status()));
  session.PrintLine(*made);
  session.Hint(absl::StrCat("for ", UseOf(*role, ShellWord(*made))));
  return ExitCode::kOk;
}

}  // namespace

Action AddCertsInit(CLI::App& app) {
  auto folder = std::make_shared<std::string>();
  app.add_option("folder", *folder, "Directory for the CA's key and certificate")
      ->required()
      ->check(RefuseEmpty);
  return [folder](Session& session) {
    if (const absl::Status made = MakeAuthority(*folder, RealClock().Now()); !made.ok()) {
      return session.Fail(OfThisMachine(made));
    }
    session.Hint(absl::StrCat("anyone who can read ", *folder,
                              "/ca.key can grant access to the cluster; `ggctl certs issue ",
                              ShellWord(*folder), " --role ... --name ...` issues certificates"));
    return ExitCode::kOk;
  };
}

Action AddCertsIssue(CLI::App& app) {
  auto options = std::make_shared<IssueOptions>();
  app.add_option("folder", options->folder, "CA directory created by `ggctl certs init`")
      ->required()
      ->check(RefuseEmpty);
  app.add_option("--role", options->role, "coordinator, worker, observe, submit or admin")
      ->required();
  app.add_option("--name", options->wish.name,
                 "Name of the certificate's holder; also names the output directory")
      ->required();
  app.add_option("--host", options->wish.hosts,
                 "Host name or address, for clients that verify it (repeatable)")
      ->allow_extra_args(false);
  app.add_option("--valid", options->valid, "Validity period")->capture_default_str();
  return [options](Session& session) { return Issue(session, *options); };
}

}  // namespace gg
