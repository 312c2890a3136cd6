// SPDX-License-Identifier: Apache-2.0
#include "ggctl/new_job.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "core/spec/model_needs.h"
#include "core/spec/schema.h"
#include "core/status.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/model_source.h"
#include "worker/data/dataset.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kSynthetic[] = "synthetic";
constexpr int64_t kUsualWorkers = 4;
constexpr int64_t kMostLabels =
    256;  // of the formats that have labels of their own: each is a byte
constexpr int64_t kMostNameLength = 63;  // of a DNS label
// Larger images of more than one channel take a network that shrinks them first.
constexpr int64_t kSmallSide = 64;

// The format whose files lie in the folder. The error is that of the first one, which says what was looked for.
absl::StatusOr<std::string> FormatOf(const std::string& folder) {
  absl::Status first;
  for (const absl::string_view format : FindField("spec.data.format")->choices) {
    if (format == kSynthetic) continue;
    DataSpec data;
    data.format = std::string(format);
    data.path = folder;
    const absl::Status found = FindDataset(data);
    if (found.ok()) return data.format;
    if (first.ok()) first = found;
  }
  return first;
}

// Mean and deviation of the pixels in 0..1, to four digits.
void Describe(const Dataset& dataset, DataSpec* data) {
  std::array<int64_t, 256> counts = {};
  for (const uint8_t pixel : dataset.pixels) ++counts[pixel];
  const double all = static_cast<double>(dataset.pixels.size());
  double sum = 0, squares = 0;
  for (size_t value = 0; value < counts.size(); ++value) {
    const double x = static_cast<double>(value) / 255, n = static_cast<double>(counts[value]);
    sum += n * x;
    squares += n * x * x;
  }
  const auto rounded = [](double x) { return std::round(x * 1e4) / 1e4; };
  const double mean = sum / all;
  data->mean = rounded(mean);
  const double deviation = rounded(std::sqrt(std::max(0.0, squares / all - mean * mean)));
  data->stddev = deviation > 0 ? deviation : 1;  // all pixels are the same
  const int32_t last = *std::max_element(dataset.labels.begin(), dataset.labels.end());
  data->classes = std::max<int64_t>(2, last + 1);
}

// Fills in the data; returns the shape of a sample.
absl::StatusOr<SampleShape> TakeData(const std::string& folder, DataSpec* data) {
  if (folder == kSynthetic) {
    data->format = kSynthetic;
    return SampleShape{data->shape[0], data->shape[1], data->shape[2]};
  }
  data->path = fs::absolute(folder).lexically_normal().string();
  GG_ASSIGN_OR_RETURN(data->format, FormatOf(data->path));
  data->classes = kMostLabels;
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<const Dataset> train,
                      LoadDataset(*data, Split::kTrain, /*seed=*/0));
  Describe(*train, data);
  return train->shape;
}

std::string ModelFor(const SampleShape& shape) {
  const int64_t side = std::min(shape.height, shape.width);
  const auto fits = [&](const char* name) { return side >= NeedsOf(name).least_side; };
  if (shape.channels == 1 && fits("lenet") && side <= kSmallSide) return "lenet";
  if (shape.channels > 1 && side > kSmallSide) return "resnet18";
  return shape.channels > 1 && fits("cifarnet") ? "cifarnet" : "mlp";
}

// "Fashion MNIST" and "lenet" as a DNS label.
std::string NameFor(const JobSpec& spec) {
  const std::string data = spec.data.format == kSynthetic
                               ? std::string(kSynthetic)
                               : fs::path(spec.data.path + "/").parent_path().filename().string();
  const std::string model =
      spec.model.file.empty() ? spec.model.name : fs::path(spec.model.file).stem().string();
  std::string name;
  for (const char c : absl::StrCat(data, "-", model)) {
    const bool plain = absl::ascii_isalnum(static_cast<unsigned char>(c));
    if (plain) name += absl::ascii_tolower(static_cast<unsigned char>(c));
    if (!plain && !name.empty() && name.back() != '-') name += '-';
  }
  name.resize(std::min<size_t>(name.size(), kMostNameLength));
  while (!name.empty() && name.back() == '-') name.pop_back();
  return name;
}

struct Line {
  const char* path;
  const char* comment;
  bool (*there)(const JobSpec&) = nullptr;  // null = always
};
bool IsSynthetic(const JobSpec& spec) {
  return spec.data.format == kSynthetic;
}
const Line kLines[] = {
    {"spec.model.name", "a zoo model: `ggctl model list` shows them all",
     [](const JobSpec& s) { return s.model.file.empty(); }},
    {"spec.model.file", "an ONNX file, the same on every worker",
     [](const JobSpec& s) { return !s.model.file.empty(); }},
    {"spec.data.format", "idx (like MNIST), cifar10, cifar100, or synthetic (no files)"},
    {"spec.data.path", "a directory, the same on every worker",
     [](const JobSpec& s) { return !IsSynthetic(s); }},
    {"spec.data.classes", "labels are 0 to classes - 1",
     [](const JobSpec& s) { return !absl::StartsWith(s.data.format, "cifar"); }},
    {"spec.data.mean", "mean of the training pixels in 0..1 ...",
     [](const JobSpec& s) { return !IsSynthetic(s); }},
    {"spec.data.stddev", "... and their standard deviation",
     [](const JobSpec& s) { return !IsSynthetic(s); }},
    {"spec.data.shape", "channels, height, width", IsSynthetic},
    {"spec.data.train_samples", "", IsSynthetic},
    {"spec.optimizer.name", "others: docs/optimizers.md"},
    {"spec.optimizer.momentum", ""},
    {"spec.optimizer.weight_decay", ""},
    {"spec.learning_rate.base", "for one worker; tune this first"},
    {"spec.learning_rate.scaling", "times the number of workers ..."},
    {"spec.learning_rate.max_scaled", "... but never above this"},
    {"spec.learning_rate.warmup_epochs", "linear warm-up"},
    {"spec.learning_rate.policy", "then decays to 0 at the last step"},
    {"spec.exchange.algorithm", "each worker exchanges with one partner per step"},
    {"spec.exchange.schedule", "picks the partner: `ggctl schedule explain`"},
    {"spec.train.epochs", "passes over the training set"},
    {"spec.train.batch_size", "per worker"},
    {"spec.train.seed", "the same seed gives the same run"},
    {"spec.workers.min", "the job waits for this many ..."},
    {"spec.workers.max", "... and takes up to this many, even while it runs"},
};
constexpr int kCommentColumn = 36;

// "epochs: 5", with text in quotes where YAML wants them.
std::string LineFor(const Field& field, const FieldValue& value) {
  std::string text = JsonToYaml(ValueToJson(value));
  text.pop_back();  // the end of the line
  const bool is_float = field.type == FieldType::kFloat;
  return absl::StrCat(field.leaf(), ": ", is_float ? absl::StripSuffix(text, ".0") : text);
}

}  // namespace

absl::StatusOr<JobSpec> MakeNewJob(const NewJobWish& wish, const std::string& usual_folder) {
  JobSpec spec;
  const std::string usual = FormatOf(usual_folder).ok() ? usual_folder : kSynthetic;
  GG_ASSIGN_OR_RETURN(const SampleShape shape,
                      TakeData(wish.data.empty() ? usual : wish.data, &spec.data));
  if (IsOnnx(wish.model)) {
    spec.model.file = fs::absolute(wish.model).lexically_normal().string();
  } else {
    spec.model.name = wish.model.empty() ? ModelFor(shape) : wish.model;
  }
  spec.optimizer.weight_decay = 0.0005;
  spec.learning_rate.scaling = "linear";
  spec.learning_rate.max_scaled = 0.02;
  spec.learning_rate.warmup_epochs = 1;
  spec.train.epochs = 10;  // at this cautious learning rate, five leave LeNet short of 90 %
  // Who says nothing of workers gets a job that any cluster can begin.
  spec.workers.min = wish.workers.value_or(1);
  spec.workers.max = wish.workers.value_or(kUsualWorkers);
  spec.name = wish.name.empty() ? NameFor(spec) : wish.name;
  return spec;
}

std::string NewJobFile(const JobSpec& spec) {
  std::string out = absl::StrCat(
      "# Try it on this machine:  ggctl local run -f FILE\n"
      "# Submit it to a cluster:  ggctl submit -f FILE --watch\n"
      "# List every field:        ggctl explain\n"
      "apiVersion: ",
      kApiVersion, "\nkind: ", kJobKind, "\nmetadata:\n  ", JsonToYaml({{"name", spec.name}}),
      "spec:\n");
  absl::string_view section;
  for (const Line& line : kLines) {
    if (line.there != nullptr && !line.there(spec)) continue;
    const Field& field = *FindField(line.path);
    const absl::string_view here = field.path.substr(0, field.path.rfind('.'));
    if (here != section) {
      absl::StrAppend(&out, section.empty() ? "" : "\n", "  ", here.substr(here.find('.') + 1),
                      ":\n");
      section = here;
    }
    const std::string text = LineFor(field, GetField(field, spec));
    absl::StrAppend(&out, "    ",
                    *line.comment == '\0'
                        ? text
                        : absl::StrFormat("%-*s # %s", kCommentColumn - 4, text, line.comment),
                    "\n");
  }
  return out +
         "\n"
         "  # With checkpoints the job can resume after a failure (docs/checkpoints.md):\n"
         "  # checkpoint:\n"
         "  #   folder: checkpoints\n";
}

}  // namespace gg
