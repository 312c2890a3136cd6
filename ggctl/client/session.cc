// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/session.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/data_paths.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/advice.h"
#include "security/join_token.h"

namespace gg {

JobClient Session::Client() const {
  if (!connection.ok()) return JobClient(server, request_timeout, connection);
  if (tls.empty()) return JobClient(server, request_timeout);
  auto opened = Tls::Open(tls, {Role::kObserve, Role::kSubmit, Role::kAdmin});
  if (!opened.ok()) {
    // It takes another certificate, or another --tls: exit codes tell the two apart.
    const bool is_refused =
        absl::IsPermissionDenied(opened.status()) || absl::IsFailedPrecondition(opened.status());
    return JobClient(server, request_timeout,
                     absl::Status(is_refused ? absl::StatusCode::kPermissionDenied
                                             : absl::StatusCode::kInvalidArgument,
                                  absl::StrCat("--tls: ", opened.status().message())));
  }
  return JobClient(server, request_timeout, *std::move(opened));
}

ExitCode Session::Fail(ExitCode code, const std::string& message) {
  *err << (err_terminal.color ? "\x1b[1;31merror:\x1b[0m " : "error: ")
       << Printable(MaskJoinTokens(MaskUrlSecrets(message))) << std::endl;
  return code;
}

ExitCode Session::Fail(const absl::Status& status) {
  const std::vector<FieldError> violations = ViolationsOf(status);
  if (violations.empty()) return Fail(ExitCodeOf(status), std::string(status.message()));
  Fail(ExitCode::kUsage, "the coordinator refused the job:");
  for (size_t i = 0; i < std::min(violations.size(), kMostProblemsShown); ++i)
    *err << "  " << Printable(ToString(violations[i])) << "\n";
  HintMore(violations.size());
  return ExitCodeOf(status);
}

ExitCode Session::FailForJob(JobClient* client, const std::string& name,
                             const absl::Status& status) {
  return Fail(AboutJob(client, name, status));
}

void Session::Warn(const std::string& message) {
  *err << (err_terminal.color ? "\x1b[1;33mwarning:\x1b[0m " : "warning: ")
       << Printable(MaskUrlSecrets(message)) << std::endl;
}

void Session::Hint(const std::string& message) {
  *err << Printable(message) << std::endl;
}

void Session::HintMore(size_t count) {
  if (count > kMostProblemsShown)
    Hint(absl::StrCat("... and ", count - kMostProblemsShown, " more"));
}

void Session::Print(const std::string& text) {
  *out << PrintableLines(text) << std::flush;
}

void Session::PrintLine(const std::string& line) {
  *out << Printable(line) << std::endl;
}

absl::Status AboutJob(JobClient* client, const std::string& name, const absl::Status& status) {
  if (!absl::IsNotFound(status)) return status;
  std::vector<std::string> names;
  if (const auto jobs = client->List(); jobs.ok()) {
    for (const auto& job : *jobs) names.push_back(job.spec().name());
  }
  return absl::NotFoundError(absl::StrCat("job \"", name, "\" not found; ",
                                          AdviceFor(name, names, "`ggctl get jobs` lists them")));
}

}  // namespace gg
