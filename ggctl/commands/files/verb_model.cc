// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/model_source.h"
#include "ggctl/output/output.h"
#include "ggctl/output/pager.h"
#include "ggctl/output/views/model_view.h"
#include "ggctl/output/views/weights_view.h"
#include "model/safetensors/safetensors.h"
#include "model/zoo/zoo.h"

namespace gg {
namespace {

// Beyond, it is a mistake.
constexpr int64_t kMostBatch = int64_t{1} << 24;

struct ModelInspectOptions {
  ModelRequest request;
  int64_t batch = 1;
  std::string output;
};

absl::StatusOr<ModelView> InspectModel(const ModelRequest& request, int64_t batch) {
  GG_ASSIGN_OR_RETURN(ModelSource source, LoadModel(request));
  GG_ASSIGN_OR_RETURN(ModelView view, ViewModel(source.graph, batch));
  view.source = std::move(source.source);
  view.classes = source.classes;
  view.notes = std::move(source.notes);
  view.checksum = std::move(source.checksum);
  return view;
}

absl::StatusOr<std::vector<ModelView>> List() {
  std::vector<ModelView> views;
  for (const model::ZooEntry& entry : model::Zoo()) {
    GG_ASSIGN_OR_RETURN(ModelView view,
                        InspectModel({.model = absl::StrCat("zoo:", entry.name)}, 1));
    views.push_back(std::move(view));
  }
  return views;
}

// What is shown, as text and as a document.
struct Shown {
  std::string text;
  nlohmann::ordered_json document;
};

absl::StatusOr<Shown> InspectWeights(const std::string& path) {
  GG_ASSIGN_OR_RETURN(const auto header, model::ReadSafetensorsHeaderOf(path));
  return Shown{WeightsToText(path, header), WeightsToJson(path, header)};
}

absl::StatusOr<Shown> Inspect(const ModelInspectOptions& options) {
  const ModelRequest& request = options.request;
  if (IsSafetensors(request.model)) {
    if (!request.input.empty() || request.classes.has_value() || options.batch != 1) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--input, --batch and --classes apply to models: ", request.model, " holds weights"));
    }
    return InspectWeights(request.model);
  }
  GG_ASSIGN_OR_RETURN(const ModelView view, InspectModel(options.request, options.batch));
  return Shown{ModelToText(view), ModelToJson(view)};
}

void Show(Session& session, const Shown& shown, const std::string& output) {
  if (IsDocument(output)) {
    WriteDocument(session, shown.document, output);
  } else {
    PrintPaged(session, shown.text);
  }
}

}  // namespace

Action AddModelInspect(CLI::App& app) {
  auto options = std::make_shared<ModelInspectOptions>();
  AddModelRequest(app, &options->request,
                  "zoo:NAME (`ggctl model list` shows the names), FILE.onnx or FILE.safetensors");
  app.add_option("--batch", options->batch, "Batch size for the shapes shown")
      ->check(CLI::Range(int64_t{1}, kMostBatch))
      ->capture_default_str();
  AddOutput(app, &options->output, {{"table", "human-readable (default)"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    const auto shown = Inspect(*options);
    if (!shown.ok()) {
      return session.Fail(ExitCode::kUsage, std::string(shown.status().message()));
    }
    Show(session, *shown, options->output);
    return ExitCode::kOk;
  };
}

Action AddModelList(CLI::App& app) {
  auto output = std::make_shared<std::string>();
  AddOutput(app, output.get(), {{"table", "human-readable (default)"}, kJsonForm, kYamlForm});
  return [output](Session& session) {
    const auto views = List();
    if (!views.ok()) {
      return session.Fail(ExitCode::kGeneral, std::string(views.status().message()));
    }
    Show(session, {ModelsToText(*views), ModelsToJson(*views)}, *output);
    return ExitCode::kOk;
  };
}

}  // namespace gg
