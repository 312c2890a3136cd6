// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/commands/table_options.h"
#include "ggctl/commands/verb.h"
#include "ggctl/data/access.h"
#include "ggctl/data/preview.h"
#include "ggctl/data/progress_line.h"
#include "ggctl/data/survey.h"
#include "ggctl/data/survey_view.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/output.h"

namespace gg {
namespace {

struct DataInspectOptions {
  std::string path, output, preview, encoding;
  std::vector<std::string> answer_columns;
  JobInput job;
  bool all = false;
};

// Stands for the job file, so that --set works without one.
JobFileInput BareDataJob(const std::vector<std::string>& sets) {
  JobFileInput input;
  input.name = "data inspect";
  input.text = absl::StrCat("apiVersion: ", kApiVersion, "\nkind: ", kJobKind,
                            "\nmetadata: {name: inspect}\nspec: {data: {format: auto}}\n");
  std::error_code ignored;
  input.folder = input.current_folder = std::filesystem::current_path(ignored).string();
  for (const std::string& set : sets) input.overrides.push_back({set, absl::StrCat("--set ", set)});
  return input;
}

std::optional<JobSpec> JobToInspect(Session& session, const DataInspectOptions& options,
                                    ExitCode* code) {
  std::optional<JobFileInput> input = options.job.file.empty()
                                          ? BareDataJob(options.job.sets)
                                          : ReadJob(session, options.job, JobPlace(), code);
  if (!input.has_value()) return std::nullopt;
  input->more_checks = nullptr;  // the model file may be yet to be exported
  // The shell has expanded it already.
  const std::string path = options.path.empty() ? "" : AbsoluteDataPath(options.path);
  if (!path.empty())
    input->overrides.push_back({absl::StrCat("data.path=", EscapeVariables(path)), "DIR"});
  JobFile file = ParseJobFile(*input);
  file.warnings.clear();  // they are for `validate`
  std::optional<JobSpec> job = CheckJob(session, input->name, std::move(file), code);
  if (job.has_value() && job->runs_script()) {
    *code = session.Fail(
        ExitCode::kUsage,
        absl::StrCat(input->name,
                     " runs a script, which loads its own data; name a data directory instead"));
    return std::nullopt;
  }
  if (job.has_value() && !options.path.empty()) {
    job->data.path = path;
    if (job->data.format == "synthetic") job->data.format = "auto";
  }
  if (job.has_value() && !options.encoding.empty()) job->data.encoding = options.encoding;
  if (job.has_value() && !options.answer_columns.empty())
    job->data.answer_columns = options.answer_columns;
  return job;
}

absl::Status WritePreview(const JobSpec& job, const OpenedData& data, const std::string& path) {
  GG_ASSIGN_OR_RETURN(const Image grid, DrawPreview(job.data, *data.train, job.train.seed));
  GG_ASSIGN_OR_RETURN(const std::string png, EncodePng(grid));
  return WriteOutFile(path, png);
}

absl::StatusOr<DataSurvey> SurveyWithProgress(Session& session, const JobSpec& job,
                                              const OpenedData& data, bool all) {
  RecordProgressLine line(*session.err, session.err_terminal.is_terminal, "Decoded");
  SurveyOptions options = {.seed = job.train.seed};
  if (all) options.max_samples = SurveyOptions::kAll;
  options.progress = [&](int64_t done, int64_t total) { line.Update(done, total); };
  return SurveyData(job.data, data, options);
}

absl::Status InspectData(Session& session, const DataInspectOptions& options, JobSpec job) {
  GG_ASSIGN_OR_RETURN(const OpenedData data, options.job.file.empty()
                                                 ? OpenDataWithoutJob(job.data, job.train.seed)
                                                 : OpenDataOfJob(job));
  if (!options.preview.empty()) {
    GG_RETURN_IF_ERROR(Annotate(WritePreview(job, data, options.preview), "--preview"));
    session.Hint(absl::StrCat("Wrote ", options.preview));
  }
  GG_ASSIGN_OR_RETURN(const DataSurvey survey, SurveyWithProgress(session, job, data, options.all));
  if (IsDocument(options.output)) {
    WriteDocument(session, SurveyToJson(data, survey), options.output);
  } else {
    session.Print(SurveyToText(data, survey));
    for (const DataWarning& warning : data.warnings) session.Warn(DataWarningLine(warning));
  }
  return absl::OkStatus();
}

}  // namespace

Action AddDataInspect(CLI::App& app) {
  auto options = std::make_shared<DataInspectOptions>();
  app.add_option("dir", options->path,
                 "Data directory, file or URL, with brace ranges; default: the job's data.path")
      ->check(RefuseEmpty);
  app.add_option("-f,--filename", options->job.file,
                 "Job file whose data settings and transforms apply; - reads standard input")
      ->check(RefuseEmpty);
  app.add_option("--set", options->job.sets,
                 "Set a field: data.transform.preset=imagenet (repeatable)")
      ->allow_extra_args(false);
  AddAnswerOption(app, &options->answer_columns);
  AddEncodingOption(app, &options->encoding);
  app.add_option("--preview", options->preview,
                 "FILE.png: draw a training batch after the transforms")
      ->check([](const std::string& name) {
        return absl::EndsWithIgnoreCase(name, ".png") ? "" : "expected a name that ends in .png";
      });
  app.add_flag("--all", options->all, "Decode every record; default: up to 2,000 of each split");
  AddOutput(app, &options->output, {{"table", "human-readable (default)"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    if (options->path.empty() && options->job.file.empty())
      return session.Fail(ExitCode::kUsage, "name a data directory, or a job file with -f");
    ExitCode code = ExitCode::kOk;
    const std::optional<JobSpec> job = JobToInspect(session, *options, &code);
    if (!job.has_value()) return code;
    const absl::Status status = InspectData(session, *options, *job);
    if (status.ok()) return ExitCode::kOk;
    return session.Fail(absl::IsPermissionDenied(status) ? ExitCode::kDenied : ExitCode::kUsage,
                        std::string(status.message()));
  };
}

}  // namespace gg
