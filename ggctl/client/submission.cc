// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/submission.h"

#include <CLI/CLI.hpp>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/first_names.h"
#include "core/status.h"
#include "ggctl/client/applied_job.h"
#include "ggctl/client/follow.h"
#include "ggctl/client/follow_logs.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"
#include "proto/json/spec/spec_json.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

std::string RefuseOtherThanTimeout(const std::string& text) {
  absl::Duration timeout;
  return ParseTimeout(text, &timeout)
             ? ""
             : absl::StrCat("expected seconds, or a time such as 90s, got \"", text, "\"");
}

}  // namespace

std::vector<Override> SubmissionOptions::Overrides() const {
  if (name.empty()) return {};
  return {{absl::StrCat("metadata.name=", name), absl::StrCat("--name ", name)}};
}

absl::StatusOr<std::optional<PackedDirectory>> SubmissionOptions::Pack(
    std::vector<Override>* overrides) const {
  if (upload.empty()) return std::nullopt;
  const std::string option = "--upload " + upload;
  absl::StatusOr<PackedDirectory> packed = PackDirectory(upload);
  if (!packed.ok()) return Annotate(packed.status(), option);
  overrides->push_back({"script.archive=" + packed->sha256, option});
  return *std::move(packed);
}

void AddSubmissionOptions(CLI::App& app, SubmissionOptions* options) {
  auto* watch = app.add_flag("--watch", options->watch, "Show progress until the job finishes");
  auto* wait =
      app.add_flag("--wait", options->wait, "Wait until the job finishes, without showing progress")
          ->excludes(watch);
  app.add_flag("--logs", options->logs, "Stream the workers' logs until the job finishes")
      ->excludes(watch)
      ->excludes(wait);
  app.add_option("--timeout", options->timeout,
                 "Timeout for --watch, --wait and --logs: seconds, or a duration such as 1h30m; 0 "
                 "= no limit")
      ->check(RefuseOtherThanTimeout)
      ->capture_default_str();
  app.add_option("--upload", options->upload,
                 "Directory to send to the workers, without what git or a .ggignore ignore. The "
                 "script runs in it, and `ggctl model pull` brings the model back")
      ->check(RefuseEmpty);
  app.add_option("--name", options->name, "Override the job's name")->check(RefuseEmpty);
  app.add_option("--dry-run", options->dry_run,
                 "client: validate the job locally; server: also validate it on the coordinator, "
                 "without storing it")
      ->check(CLI::IsMember({"client", "server"}));
  AddOutput(app, &options->output,
            {{"name", "job/NAME"},
             {"json", "the job as one JSON document; with --watch or --wait, as last seen"},
             kYamlForm});
}

Submission::Submission(Session& session, const SubmissionOptions& options)
    : session_(session),
      options_(options),
      signals_(stays() ? std::make_unique<Signals>() : nullptr),
      client_(session.Client()) {}

ExitCode Submission::DryRun(const JobSpec& spec) {
  if (IsDocument(options_.output)) {
    WriteDocument(session_, JobFileDocument(spec), options_.output);
  } else {
    *session_.out << "job/" << spec.name << (options_.output == "name" ? "" : " accepted (dry run)")
                  << std::endl;
  }
  return ExitCode::kOk;
}

ExitCode Submission::StayWith(v1::Job* job) {
  FollowOptions follow;
  follow.progress = options_.watch;
  absl::Duration timeout;
  if (ParseTimeout(options_.timeout, &timeout) && timeout > absl::ZeroDuration())
    follow.timeout = timeout;
  std::optional<LogsAside> logs;
  if (options_.logs) {
    logs.emplace(session_, *job);
    follow.beside = [&logs] { logs->Show(); };
  }
  const ExitCode code = FollowJob(session_, signals_.get(), &client_, job->id(), follow, job);
  if (logs.has_value() && IsFinal(job->state())) logs->ShowRest();
  TellFailure(session_, *job);
  return code;
}

absl::Status Submission::Upload(const JobSpec& spec, const PackedDirectory& packed) {
  GG_RETURN_IF_ERROR(CheckScriptIsPacked(spec.script, packed));
  const bool is_dry = !options_.dry_run.empty();
  if (!is_dry)
    GG_RETURN_IF_ERROR(client_.Submit(spec, request_id_, /*validate_only=*/true).status());
  const FileSelection& chosen = packed.selection;
  session_.Hint(absl::StrCat(
      is_dry ? "Would upload " : "Uploading ", chosen.files,
      chosen.files == 1 ? " file, " : " files, ", FormatBytes(static_cast<double>(chosen.bytes)),
      chosen.ignored.empty() ? "" : "; ignoring ", FirstNames(chosen.ignored, 6)));
  if (!chosen.secrets.empty()) {
    session_.Hint(absl::StrCat("  keys, join tokens and snapshots stay on this machine: ",
                               FirstNames(chosen.secrets, 6)));
  }
  if (spec.script.ddp && spec.model.output.empty()) {
    session_.Hint(
        "  its files stay on the workers; to fetch one, add --set model.output=FILE, or a "
        "directory");
  }
  if (is_dry) return absl::OkStatus();
  FileClientOptions transfer = TransferOptions(session_, client_);
  transfer.may_continue = [this] { return MayContinue(); };
  Artifact archive;
  archive.set_name(packed.sha256);
  return FileClient(transfer).Upload(archive, packed.archive);
}

absl::Status Submission::MayContinue() {
  const bool stops = signals_ != nullptr && Signals::IsStop(signals_->Wait(absl::ZeroDuration()));
  return stops ? absl::CancelledError("interrupted; nothing was submitted") : absl::OkStatus();
}

absl::Status Submission::CheckOutput() const {
  if (!options_.logs || !IsDocument(options_.output)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "--logs and -o ", options_.output,
      " both write to standard output: use --wait, and run `ggctl logs -f` separately"));
}

ExitCode Submission::Apply(const JobSpec& spec, const std::string& key,
                           const std::optional<PackedDirectory>& packed) {
  if (options_.dry_run == "client") return Submit(spec, "submitted", packed);
  if (const absl::Status valid = CheckOutput(); !valid.ok()) return session_.Fail(valid);
  bool has_waited = false;
  const auto plan = PlanApply(client_, spec, key, [&](const absl::Status& why) {
    if (!std::exchange(has_waited, true))
      session_.Hint(absl::StrCat("Trying again for ", absl::FormatDuration(client_.timeout()), ": ",
                                 why.message()));
    return MayContinue();
  });
  if (!plan.ok()) return session_.Fail(plan.status());
  if (!options_.dry_run.empty() && (plan->existing.has_value() || !plan->replaces.empty()))
    return DryRun(spec);
  if (plan->existing.has_value()) return Report(*plan->existing, "unchanged");
  if (!plan->replaces.empty()) {
    const auto cancelled = client_.Cancel(plan->replaces, "a new run has taken its name");
    if (!cancelled.ok()) return session_.Fail(cancelled.status());
  }
  request_id_ = plan->request_id;
  return Submit(plan->spec, "submitted", packed);
}

ExitCode Submission::Submit(const JobSpec& spec, const std::string& done,
                            const std::optional<PackedDirectory>& packed) {
  if (const absl::Status valid = CheckOutput(); !valid.ok()) return session_.Fail(valid);
  if (packed.has_value()) {
    if (const absl::Status sent = Upload(spec, *packed); !sent.ok()) return session_.Fail(sent);
  }
  if (options_.dry_run == "server") {
    const auto job = client_.Submit(spec, request_id_, /*validate_only=*/true);
    if (!job.ok()) return session_.Fail(job.status());
  }
  if (!options_.dry_run.empty()) return DryRun(spec);
  auto job = client_.Submit(spec, request_id_, /*validate_only=*/false);
  if (!job.ok()) {
    const ExitCode code = session_.Fail(job.status());
    if (absl::IsDeadlineExceeded(job.status()))
      session_.Hint("the job may still have been submitted; check `ggctl get jobs`");
    return code;
  }
  return Report(*std::move(job), done);
}

ExitCode Submission::Report(v1::Job job, const std::string& done) {
  const std::string& output = options_.output;
  const bool document = IsDocument(output);
  const std::string name = job.spec().name();
  if (!document) session_.PrintLine(absl::StrCat("job/", name, output == "name" ? "" : " " + done));
  ExitCode code = ExitCode::kOk;
  if (stays()) {
    code = StayWith(&job);
  } else if (output.empty() && IsFinal(job.state())) {
    session_.Hint(absl::StrCat("  it has ended: ", job.reason()));
    session_.Hint(absl::StrCat("  run it again: ggctl restart ", name));
  } else if (output.empty()) {
    session_.Hint(absl::StrCat("  follow it:  ggctl watch ", name));
    session_.Hint(absl::StrCat("  inspect it: ggctl describe job ", name));
  }
  if (document) WriteDocument(session_, JobToJson(job), output);
  if (stays() && output.empty() && IsFinal(job.state())) session_.Print(Summary(job));
  return code;
}

}  // namespace gg
