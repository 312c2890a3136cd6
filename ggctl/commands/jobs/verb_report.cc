// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/shell_word.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/job_report.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr char kStandardOutput[] = "-";

struct ReportOptions {
  std::string job, out;
};

std::string OriginOf(const Session& session, const v1::Job& job, const v1::JobHistory& history) {
  return absl::StrCat("Made ",
                      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone()),
                      " by ggctl " GG_VERSION " with: ggctl report ", ShellWord(job.spec().name()),
                      " --server ", ShellWord(session.server), ". Job ", job.id(), ", ",
                      history.points_size(), " points of its history.");
}

ExitCode WriteReport(Session& session, const ReportOptions& options) {
  JobClient client = session.Client();
  const std::string name = BareName(options.job);
  const absl::StatusOr<v1::Job> job = client.Get(name);
  if (!job.ok()) return session.FailForJob(&client, name, job.status());
  const absl::StatusOr<v1::JobHistory> history = client.History(job->id());
  if (!history.ok()) return session.FailForJob(&client, name, history.status());
  const std::string html = ReportToHtml({*job, *history, OriginOf(session, *job, *history)});
  if (options.out == kStandardOutput) {
    *session.out << html << std::flush;
    return ExitCode::kOk;
  }
  // Whatever a coordinator calls its jobs, the file stays in this folder.
  const std::string out = options.out.empty()
                              ? absl::StrReplaceAll(job->spec().name(), {{"/", "_"}}) + ".html"
                              : options.out;
  const absl::Status written = WriteOutFile(out, html);
  if (!written.ok()) return session.Fail(written);
  session.PrintLine(absl::StrCat("Wrote ", out));
  return ExitCode::kOk;
}

}  // namespace

Action AddReport(CLI::App& app) {
  auto options = std::make_shared<ReportOptions>();
  AddJobOption(app, &options->job);
  app.add_option("-o,--out", options->out,
                 "HTML file to write, or - for standard output; default: JOB.html")
      ->check(RefuseEmpty);
  return [options](Session& session) { return WriteReport(session, *options); };
}

}  // namespace gg
