// SPDX-License-Identifier: Apache-2.0
#include "ggctl/input/new_job.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/spec/data_paths.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "ggctl/checks/model_checks.h"
#include "ggctl/data/recipe.h"
#include "ggctl/input/model_facts.h"
#include "ggctl/input/model_source.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/jobfile/text.h"
#include "model/onnx/reader.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kSynthetic[] = "synthetic";
constexpr int64_t kMostNameLength = 63;  // of a DNS label

// `text` as a DNS label; "" if it has no letter or digit.
std::string AsJobName(const std::string& text) {
  std::string name;
  for (const char c : text) {
    const bool plain = absl::ascii_isalnum(static_cast<unsigned char>(c));
    if (plain) name += absl::ascii_tolower(static_cast<unsigned char>(c));
    if (!plain && !name.empty() && name.back() != '-') name += '-';
  }
  name.resize(std::min<size_t>(name.size(), kMostNameLength));
  while (!name.empty() && name.back() == '-') name.pop_back();
  return name;
}

// "Fashion MNIST" and "lenet" as a DNS label.
std::string NameFor(const JobSpec& spec) {
  const std::string path = DisplayPath(spec.data.path);  // without a URL's secrets
  const std::string data =
      spec.data.format == kSynthetic
          ? std::string(kSynthetic)
          : fs::path(path.substr(0, path.find('{')) + "/").parent_path().filename().string();
  const std::string model =
      spec.model.file.empty() ? spec.model.name : fs::path(spec.model.file).stem().string();
  return AsJobName(absl::StrCat(data, "-", model));
}

struct Line {
  const char* path;
  const char* comment;
  bool (*there)(const JobSpec&) = nullptr;  // null = always
  bool if_set = false;                      // only where it differs from the default
};
bool IsSynthetic(const JobSpec& spec) {
  return spec.data.format == kSynthetic;
}
bool IsNormalized(const JobSpec& spec) {
  return spec.data.mean != DataSpec().mean || spec.data.stddev != DataSpec().stddev;
}
Line TransformLine(const char* path, const char* comment) {
  return {.path = path, .comment = comment, .if_set = true};
}
const Line kLines[] = {
    {"spec.script.command", "no shell runs it; workers need --allow-scripts"},
    {"spec.script.directory", "the same on every worker"},
    {"spec.model.name", "a zoo model: `ggctl model list` shows them all",
     [](const JobSpec& s) { return s.model.file.empty(); }},
    {"spec.model.file", "an ONNX file, the same on every worker",
     [](const JobSpec& s) { return !s.model.file.empty(); }},
    {.path = "spec.model.loss", .comment = "the targets are floats", .if_set = true},
    {"spec.data.format", "others: `ggctl explain data.format`"},
    {"spec.data.path", "the same on every worker",
     [](const JobSpec& s) { return !IsSynthetic(s); }},
    {.path = "spec.data.encoding", .comment = "of the table's text", .if_set = true},
    {.path = "spec.data.answer_columns", .comment = "what the model predicts", .if_set = true},
    {.path = "spec.data.ignored_columns",
     .comment = "all other columns of numbers are inputs",
     .if_set = true},
    {.path = "spec.data.split_column", .comment = "it marks the test samples", .if_set = true},
    {.path = "spec.data.task", .comment = "what a sample's answer is", .if_set = true},
    {"spec.data.classes", "labels are 0 to classes - 1",
     [](const JobSpec& s) { return s.data.format == "idx" || IsSynthetic(s); }},
    {"spec.data.mean", "mean of the training inputs (pixels in 0..1) ...", IsNormalized},
    {"spec.data.stddev", "... and their standard deviation", IsNormalized},
    {.path = "spec.data.target_mean",
     .comment = "training sees standardised targets ...",
     .if_set = true},
    {.path = "spec.data.target_stddev",
     .comment = "... and the written model has the data's units",
     .if_set = true},
    {"spec.data.shape", "channels, height, width", IsSynthetic},
    {"spec.data.train_samples", "", IsSynthetic},
    TransformLine("spec.data.transform.preset",
                  "random crops; ImageNet's mean unless one is given"),
    TransformLine("spec.data.transform.grayscale", "one channel instead of three"),
    TransformLine("spec.data.transform.resize", "height, width"),
    TransformLine("spec.data.transform.random_resized_crop",
                  "training: the model's height and width"),
    TransformLine("spec.data.transform.crop_scale",
                  "milder than ImageNet's crops, for a short run"),
    TransformLine("spec.data.transform.center_crop", "testing: the same"),
    TransformLine("spec.data.transform.padding", "training: add a border ..."),
    TransformLine("spec.data.transform.random_crop", "... and crop at random"),
    {"spec.data.transform.flip", "horizontal helps, unless left and right matter",
     [](const JobSpec& s) { return s.data.transform.flip != TransformSpec().flip; }},
    {"spec.optimizer.name", "others: docs/engine.md"},
    {"spec.optimizer.momentum", "", [](const JobSpec& s) { return s.optimizer.name == "sgd"; }},
    {"spec.optimizer.weight_decay", ""},
    {.path = "spec.optimizer.rate_factors",
     .comment = "a new last layer must learn faster",
     .if_set = true},
    {"spec.learning_rate.base", "for one worker; tune this first"},
    {"spec.learning_rate.scaling", "times the number of workers ..."},
    {"spec.learning_rate.max_scaled", "... but never above this"},
    {"spec.learning_rate.warmup_epochs", "linear warm-up"},
    {"spec.learning_rate.policy", "then decays to 0 at the last step"},
    // Naming the algorithm would keep the tuner from choosing it.
    {"spec.exchange.schedule", "picks each step's partner: `ggctl schedule explain`"},
    {"spec.exchange.tune", "fits the exchange to slow links"},
    {"spec.train.epochs", "passes over the training set"},
    {"spec.train.batch_size", "per worker"},
    {"spec.train.seed", "the same seed gives the same run"},
    {"spec.workers.min", "the job waits for this many ..."},
    {"spec.workers.max", "... and takes up to this many, even while it runs"},
    {.path = "spec.workers.start_timeout_seconds",
     .comment = "the first start tunes kernels",
     .there = [](const JobSpec& s) { return !s.runs_script(); },
     .if_set = true},
};
constexpr int kCommentColumn = 36;

// "epochs: 5", with text in quotes where YAML wants them.
std::string LineFor(const Field& field, const FieldValue& value) {
  if (const auto* const map = std::get_if<std::map<std::string, double>>(&value)) {
    std::vector<std::string> entries;
    for (const auto& [key, number] : *map)
      entries.push_back(absl::StrCat("\"", key, "\": ", number));
    return absl::StrCat(field.leaf(), ": {", absl::StrJoin(entries, ", "), "}");
  }
  if (const auto* const words = std::get_if<std::vector<std::string>>(&value)) {
    const auto append = [](std::string* out, const std::string& word) {
      absl::StrAppend(out, absl::StripSuffix(JsonToYaml(EscapeVariables(word)), "\n"));
    };
    return absl::StrCat(field.leaf(), ": [", absl::StrJoin(*words, ", ", append), "]");
  }
  std::string text = JsonToYaml(WithEscapedVariables(ValueToJson(value)));
  text.pop_back();  // the end of the line
  const bool is_float = field.type == FieldType::kFloat || field.type == FieldType::kFloatOrList;
  return absl::StrCat(field.leaf(), ": ", is_float ? absl::StripSuffix(text, ".0") : text);
}

absl::StatusOr<NewJob> MakeScriptJob(const NewJobWish& wish) {
  if (!wish.model.empty() || !wish.data.empty()) {
    return absl::InvalidArgumentError(
        "a script has its own model and data: remove --model and --data, or the command");
  }
  NewJob job;
  JobSpec& spec = job.spec;
  spec.name = wish.name.empty() ? NameOfScript(wish.command) : wish.name;
  spec.script.command = wish.command;
  std::error_code ignored;
  spec.script.directory = fs::current_path(ignored).string();
  spec.workers.min = wish.workers.value_or(1);
  spec.workers.max = wish.workers.value_or(4);
  ApplyScriptDefaults(&spec);
  return job;
}

}  // namespace

std::string NameOfScript(const std::vector<std::string>& command) {
  std::string name = command.empty() ? "" : fs::path(command[0]).stem().string();
  for (size_t i = 0; i < command.size(); ++i) {
    const bool is_module = i > 0 && command[i - 1] == "-m";
    const fs::path word(command[i]);
    if (!is_module && word.extension() != ".py" && word.extension() != ".sh") continue;
    name = is_module ? command[i] : word.stem().string();
    break;
  }
  name = AsJobName(name);
  return name.empty() ? "script" : name;
}

absl::StatusOr<NewJob> MakeNewJob(const NewJobWish& wish, const std::string& usual_folder) {
  if (!wish.command.empty()) return MakeScriptJob(wish);
  RecipeRequest request = {.data = wish.data,
                           .workers = wish.workers,
                           .task = wish.task,
                           .answer_columns = wish.answer_columns,
                           .encoding = wish.encoding};
  if (IsOnnx(wish.model)) {
    request.model_file = fs::absolute(wish.model).lexically_normal().string();
    // Dimensions that the file leaves open get ImageNet's. Its problems are reported below.
    const auto read = model::ReadOnnxFile(request.model_file, {.sample = {3, 224, 224}});
    if (read.ok()) request.file = FactsOfModel(*read);
  } else {
    request.zoo_model = wish.model;
  }
  if (wish.data.empty()) request.data = usual_folder;
  absl::StatusOr<DataRecipe> recipe = ProposeRecipe(request);
  if (wish.data.empty() && absl::IsNotFound(recipe.status())) {
    request.data = kSynthetic;
    recipe = ProposeRecipe(request);
  }
  GG_RETURN_IF_ERROR(recipe.status());
  NewJob job = {std::move(recipe->job), std::move(recipe->warnings), std::move(recipe->notes),
                std::move(recipe->reasons)};
  job.spec.exchange.tune = "auto";
  job.spec.name = wish.name.empty() ? NameFor(job.spec) : wish.name;

  // Only warnings: the model file may be yet to be exported. The copy takes its checksum.
  JobSpec checked = job.spec;
  Findings found;
  if (checked.model.file.empty()) {
    CheckZooModel(checked, found, recipe->facts);
  } else {
    CheckModelFile(/*must_be_here=*/true, checked, found, recipe->facts);
  }
  for (const FieldError& error : found.errors) job.warnings.push_back(ToString(error));
  return job;
}

std::string NewJobFile(const JobSpec& spec, const RecipeReasons& reasons) {
  std::string out = absl::StrCat(
      "# Try it on this machine:  ggctl local run -f FILE\n"
      "# Submit it to a cluster:  ggctl submit -f FILE --watch\n"
      "# List every field:        ggctl explain\n"
      "apiVersion: ",
      kApiVersion, "\nkind: ", kJobKind, "\nmetadata:\n  ", JsonToYaml({{"name", spec.name}}),
      "spec:\n");
  absl::string_view section;
  for (const Line& line : kLines) {
    if (!JobHasField(spec, line.path)) continue;
    if (line.there != nullptr && !line.there(spec)) continue;
    const Field& field = *FindField(line.path);
    if (line.if_set && GetField(field, spec) == DefaultValue(field)) continue;
    const absl::string_view here = field.path.substr(0, field.path.rfind('.'));
    const auto depth = static_cast<size_t>(std::count(here.begin(), here.end(), '.'));
    const std::string indent(2 * depth, ' ');
    if (here != section) {
      absl::StrAppend(&out, section.empty() || depth > 1 ? "" : "\n", indent,
                      here.substr(here.rfind('.') + 1), ":\n");
      section = here;
    }
    const std::string text = absl::StrCat(indent, "  ", LineFor(field, GetField(field, spec)));
    const auto reason = reasons.find(line.path);
    const std::string comment = reason == reasons.end() ? line.comment : Printable(reason->second);
    absl::StrAppend(
        &out, comment.empty() ? text : absl::StrFormat("%-*s # %s", kCommentColumn, text, comment),
        "\n");
  }
  return out +
         "\n"
         "  # With checkpoints the job can resume after a failure (docs/checkpoints.md):\n"
         "  # checkpoint:\n"
         "  #   folder: checkpoints\n";
}

}  // namespace gg
