// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/data_paths.h"
#include "ggctl/commands/table_options.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/new_job.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/shell_word.h"

namespace gg {
namespace {

struct InitOptions {
  NewJobWish wish;
  std::string out = "job.yaml";
  bool force = false;
};

ExitCode Init(Session& session, const InitOptions& options) {
  const bool to_file = options.out != "-";
  std::error_code ignored;
  if (to_file && !options.force && std::filesystem::exists(options.out, ignored)) {
    return session.Fail(
        ExitCode::kConflict,
        absl::StrCat(
            options.out,
            " already exists; overwrite it with --force, or choose another name with --out"));
  }
  NewJobWish wish = options.wish;
  wish.command = session.command;
  const absl::StatusOr<NewJob> job = MakeNewJob(wish);
  if (!job.ok()) return session.Fail(ExitCode::kUsage, std::string(job.status().message()));
  for (const std::string& warning : job->warnings) session.Warn(warning);
  for (const std::string& note : job->notes) session.Hint(note);
  const JobSpec& spec = job->spec;
  const std::string text = NewJobFile(spec, job->reasons);
  // What was asked for may not go together: that is told as `validate` tells it.
  JobFileInput input;
  input.name = options.out;
  input.text = text;
  ExitCode code = ExitCode::kOk;
  if (!CheckJob(session, options.out, ParseJobFile(input), &code).has_value()) return code;
  if (!to_file) {
    *session.out << text << std::flush;
    return ExitCode::kOk;
  }
  if (const absl::Status written = WriteOutFile(options.out, text); !written.ok())
    return session.Fail(written);
  const std::string data = spec.data.path.empty() ? "synthetic data" : DisplayPath(spec.data.path);
  const std::string what =
      spec.runs_script()
          ? absl::StrJoin(spec.script.command, " ")
          : absl::StrCat(spec.model.file.empty() ? spec.model.name : spec.model.file, " on ", data);
  session.PrintLine(absl::StrCat("Wrote ", options.out, ": ", MaskUrlSecrets(what)));
  const std::string file = ShellWord(options.out);
  session.Hint(absl::StrCat("  train here:       ggctl local run -f ", file));
  session.Hint(absl::StrCat("  on a cluster:     ggctl submit -f ", file, " --watch"));
  return ExitCode::kOk;
}

}  // namespace

Action AddInit(CLI::App& app) {
  auto options = std::make_shared<InitOptions>();
  app.add_option(
         "--model", options->wish.model,
         "Model from the zoo (`ggctl model list`), or FILE.onnx; default: one that suits the data")
      ->check(RefuseEmpty);
  app.add_option("--data", options->wish.data,
                 "Data directory, file or URL, or synthetic; default: Fashion-MNIST if installed, "
                 "else synthetic")
      ->check(RefuseEmpty);
  app.add_option("--task", options->wish.task, "What a sample's answer is, as data.task")
      ->check(CLI::IsMember({"auto", "classes", "numbers", "labels"}))
      ->capture_default_str();
  AddAnswerOption(app, &options->wish.answer_columns);
  AddEncodingOption(app, &options->wish.encoding);
  app.add_option("--workers", options->wish.workers, "Exact number of workers; default: 1 to 4")
      ->check(AtLeast(1));
  app.add_option("--name", options->wish.name, "Job name")->check(RefuseEmpty);
  app.add_option("--out", options->out, "File to write; - is standard output")
      ->check(RefuseEmpty)
      ->capture_default_str();
  app.add_flag("--force", options->force, "Overwrite an existing file");
  return [options](Session& session) { return Init(session, *options); };
}

}  // namespace gg
