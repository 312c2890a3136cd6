// SPDX-License-Identifier: Apache-2.0
// `ggctl model evaluate` and `ggctl model predict`. gg-worker computes (worker/inference/inference.h).
#include <CLI/CLI.hpp>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/status.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/commands/table_options.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/model_source.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/result_view.h"
#include "ggctl/self_test/part_process.h"
#include "platform/host.h"
#include "proto/json/assessment_json.h"
#include "proto/json/documents.h"

namespace gg {
namespace {

struct ModelRunOptions {
  ModelRequest request;
  std::string weights;
  std::string device = "auto";
  std::string bin_folder;
  std::string output;
  std::string data;
  std::string encoding;
  std::vector<std::string> inputs, answer_columns;
};

// Returns the path of an ONNX file: the model's own, or one in `folder` that has its weights.
absl::StatusOr<std::string> OnnxFileToRun(const ModelRunOptions& options,
                                          const std::string& folder) {
  if (IsOnnx(options.request.model) && options.weights.empty()) return options.request.model;
  GG_ASSIGN_OR_RETURN(const ModelSource source,
                      LoadModelWithWeights(options.request, options.weights));
  const std::string path = absl::StrCat(folder, "/model.onnx");
  GG_ASSIGN_OR_RETURN(const model::ModelFiles files,
                      model::FilesOf(source, path, /*is_bare=*/false));
  GG_RETURN_IF_ERROR(WriteModelFiles(files).status());
  return path;
}

// `request` has only its data. `show` gets the worker's result, and returns whether it could read it.
absl::Status RunModel(Session& session, const ModelRunOptions& options, nlohmann::json request,
                      const std::function<bool(std::istream&)>& show) {
  Signals signals;
  GG_ASSIGN_OR_RETURN(const std::string parent, TempFolder::Parent());
  GG_ASSIGN_OR_RETURN(const auto temporary, TempFolder::Make(parent));
  const std::string& folder = temporary->path();
  GG_ASSIGN_OR_RETURN(request["model"], OnnxFileToRun(options, folder));
  request["encoding"] = options.encoding;
  request["answer_columns"] = options.answer_columns;
  GG_RETURN_IF_ERROR(
      WriteOutFile(folder + "/request.json",
                   request.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)));
  const std::string programs = options.bin_folder.empty() ? ExecutableFolder() : options.bin_folder;
  const std::optional<PartOutput> output =
      RunPartProcess({programs + "/gg-worker", "--infer", folder, "--device", options.device}, {},
                     folder, absl::InfiniteDuration(), signals);
  if (!output.has_value()) return absl::CancelledError("interrupted");
  if (!output->document.is_object()) {
    return absl::InternalError(absl::StrCat(output->ending, ": ", output->logs.dump()));
  }
  if (output->exit_code != 0)
    return absl::InvalidArgumentError(output->document.value("error", ""));
  for (const auto& warning : output->document["warnings"]) session.Warn(warning.get<std::string>());
  std::ifstream result(folder + "/result", std::ios::binary);
  if (result && show(result)) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("cannot read the result of ", programs,
                                          "/gg-worker; check that it is of ggctl's version"));
}

ExitCode ExitAfterRun(Session& session, const absl::Status& status) {
  if (status.ok()) return ExitCode::kOk;
  if (absl::IsCancelled(status)) return ExitCode::kInterrupted;
  return session.Fail(absl::IsInternal(status) ? ExitCode::kGeneral : ExitCode::kUsage,
                      std::string(status.message()));
}

void ShowEvaluation(Session& session, const gossipgrad::v1::JobResult& result,
                    const std::string& output) {
  if (!IsDocument(output)) {
    for (const auto& [name, value] :
         TestRows(result, absl::StrCat(result.assessment().samples(), " samples"))) {
      session.PrintLine(absl::StrFormat("%-14s %s", name, value));
    }
    return;
  }
  const nlohmann::ordered_json all = ResultToJson(result);
  nlohmann::ordered_json json;
  for (const char* key : {"test_accuracy", "test_top5_accuracy", "test_loss", "class_names"}) {
    json[key] = all[key];
  }
  json.update(AssessmentToJson(result));
  json["warnings"] = all.value("warnings", nlohmann::ordered_json::array());
  WriteDocument(session, json, output);
}

void AddModelToRun(CLI::App& app, ModelRunOptions& options) {
  app.add_option("model", options.request.model,
                 "A job's output: FILE.onnx, or FILE.safetensors of a zoo model")
      ->required();
  app.add_option("--weights", options.weights,
                 "FILE.safetensors with a job's weights for FILE.onnx")
      ->check(RefuseEmpty);
  app.add_option("--device", options.device, "As for gg-worker")
      ->check(CLI::IsMember({"auto", "reference", "onednn", "cuda"}))
      ->capture_default_str();
  AddEncodingOption(app, &options.encoding);
  AddBinDirOption(app, &options.bin_folder);
}

}  // namespace

Action AddModelEvaluate(CLI::App& app) {
  auto options = std::make_shared<ModelRunOptions>();
  AddModelToRun(app, *options);
  app.add_option(
         "data", options->data,
         "Labelled data, as in data.path. Its test split counts, or all of it if it has none")
      ->required();
  AddAnswerOption(app, &options->answer_columns);
  AddOutput(app, &options->output, {kJsonForm, kYamlForm});
  return [options](Session& session) {
    const auto show = [&](std::istream& stored) {
      gossipgrad::v1::JobResult result;
      if (!result.ParseFromIstream(&stored)) return false;
      ShowEvaluation(session, result, options->output);
      return true;
    };
    return ExitAfterRun(session, RunModel(session, *options, {{"data", options->data}}, show));
  };
}

Action AddModelPredict(CLI::App& app) {
  auto options = std::make_shared<ModelRunOptions>();
  AddModelToRun(app, *options);
  app.add_option("inputs", options->inputs,
                 "Images or directories of them, a NumPy array, or a CSV file")
      ->required();
  return [options](Session& session) {
    const auto show = [&](std::istream& rows) {
      for (std::string row; std::getline(rows, row);) session.PrintLine(Printable(row));
      return !rows.bad();
    };
    return ExitAfterRun(session, RunModel(session, *options, {{"inputs", options->inputs}}, show));
  };
}

}  // namespace gg
