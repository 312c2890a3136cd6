// SPDX-License-Identifier: Apache-2.0
#include "worker/inference/inference.h"

#include <algorithm>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/baselines.h"
#include "core/first_names.h"
#include "core/status.h"
#include "core/utf8.h"
#include "proto/codec/assessment_codec.h"
#include "worker/data/formats/open_data.h"
#include "worker/data/formats/open_inputs.h"
#include "worker/engine/class_match.h"
#include "worker/engine/evaluate.h"
#include "worker/inference/loaded_model.h"
#include "worker/inference/predictions.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;
using Warnings = std::vector<std::string>;

constexpr size_t kMaxUnknownNamed = 6;

// An evaluation has no use for a class that the model was not trained on.
absl::StatusOr<OpenedData> WithClassesOf(const model::Interface& interface, OpenedData data) {
  const std::vector<std::string>& known = interface.class_names;
  std::vector<std::string> unknown = known.empty() ? known : data.test->class_names;
  std::erase_if(unknown, [&](const std::string& name) {
    return std::ranges::count(known, ValidUtf8(name)) > 0;
  });
  if (!unknown.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the model does not know ", FirstNames(unknown, kMaxUnknownNamed), "; it has ",
                     FirstNames(known, kMaxUnknownNamed)));
  }
  GG_ASSIGN_OR_RETURN(data, MatchClasses(std::move(data), known));
  const bool has_labels = data.test->targets == 0;
  if (has_labels ? data.test->classes > interface.outputs
                 : data.test->targets != interface.outputs) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the model has ", interface.outputs, " outputs, and the data has ", data.test->classes));
  }
  return data;
}

gossipgrad::v1::JobResult ResultOf(const Score& score, const model::Interface& interface) {
  const TestFigures figures = score.figures();
  gossipgrad::v1::JobResult result;
  result.set_regression(interface.task != "classes");
  result.set_test_accuracy(result.regression() ? -1 : score.accuracy());
  result.set_test_loss(figures.loss);
  if (!result.regression()) {
    result.set_test_top5_accuracy(static_cast<double>(score.top5) /
                                  static_cast<double>(score.samples));
  }
  result.set_classes(interface.outputs);
  result.mutable_class_names()->Add(interface.class_names.begin(), interface.class_names.end());
  *result.mutable_assessment() = AssessmentToProto(score.assessment);
  const Warnings warnings = BaselineWarnings(figures, score.assessment, interface.class_names);
  result.mutable_warnings()->Add(warnings.begin(), warnings.end());
  return result;
}

absl::Status WriteEvaluation(const LoadedModel& loaded, const Json& request, OpenOptions options,
                             std::ostream& out, Warnings& warnings) {
  const model::Interface& interface = loaded.interface;
  DataSpec spec;
  spec.format = "auto";
  spec.path = request["data"];
  spec.encoding = options.encoding;
  spec.answer_columns = request.value("answer_columns", spec.answer_columns);
  spec.task = interface.task;
  options.only_evaluates = true;
  if (interface.task != "classes") options.answer_names = interface.class_names;
  options.float_targets = interface.loss != ModelSpec().loss;
  options.squared_error = interface.loss == "mean-squared-error";
  GG_ASSIGN_OR_RETURN(OpenedData opened, OpenData(spec, options));
  GG_ASSIGN_OR_RETURN(const OpenedData data, WithClassesOf(interface, std::move(opened)));
  // The other warnings concern a job's fields, or its hold-out.
  for (const DataWarning& warning : data.warnings) {
    if (warning.field == "spec.data.path") warnings.push_back(warning.message);
  }
  // Data without a test split is evaluated whole.
  std::vector<std::shared_ptr<const Dataset>> parts = {data.test};
  if (data.held_out) parts.push_back(data.train);
  Score total;
  for (const std::shared_ptr<const Dataset>& part : parts) {
    GG_ASSIGN_OR_RETURN(const PreparedSamples samples, PrepareSamples(part, interface));
    GG_ASSIGN_OR_RETURN(const Score score,
                        Evaluate(*loaded.network, *samples.data, {0, part->size()}, samples.load,
                                 options.may_continue, interface.task == "labels"));
    total += score;
  }
  out << ResultOf(total, interface).SerializeAsString();
  return absl::OkStatus();
}

absl::Status Answer(const InferenceOptions& options, Warnings& warnings) {
  const Json request = Json::parse(std::ifstream(options.directory + "/request.json"), nullptr,
                                   /*allow_exceptions=*/false);
  if (!request.is_object()) return absl::InvalidArgumentError("--infer is only for ggctl");
  GG_ASSIGN_OR_RETURN(const auto device, MakeDevice(options.device, {.threads = options.threads}));
  GG_ASSIGN_OR_RETURN(const LoadedModel loaded,
                      LoadTrainedModel(request.value("model", ""), *device));
  const OpenOptions open = {.cache_dir = options.cache_dir,
                            .feature_names = loaded.interface.feature_names,
                            .encoding = request.value("encoding", "")};
  const std::string result_path = options.directory + "/result";
  std::ofstream result(result_path, std::ios::binary);
  if (request.contains("data")) {
    GG_RETURN_IF_ERROR(WriteEvaluation(loaded, request, open, result, warnings));
  } else {
    GG_ASSIGN_OR_RETURN(const auto inputs, OpenInputs(request.value("inputs", Warnings()), open));
    GG_ASSIGN_OR_RETURN(const PreparedSamples samples, PrepareSamples(inputs, loaded.interface));
    GG_RETURN_IF_ERROR(WritePredictions(loaded, samples, result));
  }
  if (result.flush()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("cannot write ", result_path, ": free some space, or set TMPDIR"));
}

}  // namespace

int RunInference(const InferenceOptions& options) {
  Warnings warnings;
  const absl::Status status = Answer(options, warnings);
  const Json document = {
      {"error", status.ok() ? Json(nullptr) : Json(std::string(status.message()))},
      {"warnings", warnings}};
  std::cout << document.dump(1, ' ', false, Json::error_handler_t::replace) << '\n';
  return status.ok() ? 0 : 1;
}

}  // namespace gg
