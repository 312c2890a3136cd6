// SPDX-License-Identifier: Apache-2.0
#include "core/spec/model_rules.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/spec/limits.h"
#include "core/spec/model_needs.h"
#include "core/spec/schema.h"

namespace gg {
namespace {

constexpr size_t kChecksumDigits = 16;

void CheckHidden(const JobSpec& spec, std::vector<FieldError>& errors) {
  if (spec.model.hidden.empty()) {
    errors.push_back(
        {"spec.model.hidden", "mlp needs at least one hidden layer", "for example [512]"});
    return;
  }
  const DataSpec& data = spec.data;
  double inputs = 1;  // of files that only the workers see
  if (data.format == "synthetic") {
    for (const int64_t side : data.shape) inputs *= static_cast<double>(std::max<int64_t>(side, 1));
  } else if (data.format == "cifar10" || data.format == "cifar100") {
    inputs = 3 * 32 * 32;
  }
  double weights = 0;
  for (const int64_t width : spec.model.hidden) {
    weights += inputs * static_cast<double>(width);
    inputs = static_cast<double>(width);
  }
  weights += inputs * static_cast<double>(std::max<int64_t>(data.classes, 1));
  if (const double bytes = weights * sizeof(float); bytes > limits::kMostWeightBytes) {
    errors.push_back(
        {"spec.model.hidden",
         absl::StrCat("these layers have weights of ", limits::GiB(bytes), ", at most ",
                      limits::GiB(limits::kMostWeightBytes), " are possible"),
         "use narrower layers or smaller images"});
  }
}

void CheckNamed(const JobSpec& spec, std::vector<FieldError>& errors) {
  if (spec.model.name == "mlp") CheckHidden(spec, errors);
  const ModelNeeds needs = NeedsOf(spec.model.name);
  // On the average a worker has so many samples, so that they can be shared out with no less for anyone.
  if (spec.train.batch_size < needs.least_batch) {
    errors.push_back({"spec.train.batch_size",
                      absl::StrCat(spec.model.name,
                                   " normalises over the batch, and one sample has no variance"),
                      absl::StrCat("use a batch of at least ", needs.least_batch)});
  }
  const std::vector<int64_t>& shape = spec.data.shape;
  if (spec.data.format != "synthetic" || shape.size() != 3) return;
  if (const int64_t least = needs.least_side; shape[1] < least || shape[2] < least) {
    errors.push_back({"spec.data.shape",
                      absl::StrCat(spec.model.name, " needs images of at least ", least, "x", least,
                                   ", got ", shape[1], "x", shape[2]),
                      "use larger images or another model"});
  }
}

bool IsChecksum(const std::string& text) {
  return text.size() == kChecksumDigits && std::all_of(text.begin(), text.end(), [](char c) {
           return absl::ascii_isdigit(static_cast<unsigned char>(c)) || (c >= 'a' && c <= 'f');
         });
}

void CheckPaths(const ModelSpec& model, std::vector<FieldError>& errors) {
  const std::pair<const char*, const std::string*> paths[] = {{"spec.model.file", &model.file},
                                                              {"spec.model.output", &model.output}};
  for (const auto& [field, path] : paths) {
    if (limits::IsPath(*path)) continue;
    errors.push_back(
        {field, absl::StrCat("must be a path of at most ", limits::kMostPathBytes, " bytes"), ""});
  }
  if (!model.output.empty() && !absl::EndsWithIgnoreCase(model.output, ".safetensors") &&
      !absl::EndsWithIgnoreCase(model.output, ".onnx")) {
    errors.push_back({"spec.model.output", "must end in .safetensors or .onnx",
                      "for example trained.safetensors"});
  }
}

void CheckLoss(const ModelSpec& model, std::vector<FieldError>& errors) {
  const std::string smoothed = ModelSpec().loss;
  const std::vector<absl::string_view>& known = FindField("spec.model.loss")->choices;
  if (model.label_smoothing == 0 || model.loss == smoothed ||
      std::find(known.begin(), known.end(), model.loss) == known.end()) {
    return;
  }
  errors.push_back({"spec.model.label_smoothing",
                    absl::StrCat("is for loss ", smoothed, ", got ",
                                 ValueToText(model.label_smoothing), " with ", model.loss),
                    absl::StrCat("remove it, or use loss ", smoothed)});
}

}  // namespace

std::vector<FieldError> ModelErrors(const JobSpec& spec) {
  std::vector<FieldError> errors;
  const ModelSpec& model = spec.model;
  if (model.file.empty()) CheckNamed(spec, errors);
  CheckPaths(model, errors);
  CheckLoss(model, errors);
  if (!model.checksum.empty() && !IsChecksum(model.checksum)) {
    errors.push_back({"spec.model.checksum",
                      absl::StrCat("must be ", kChecksumDigits, " digits of 0-9 and a-f"),
                      "remove it: ggctl fills it in"});
  }
  return errors;
}

std::vector<FieldError> ModelWarnings(const JobSpec& spec) {
  std::vector<FieldError> warnings;
  const ModelSpec& model = spec.model;
  if (!model.file.empty()) {
    if (model.name != ModelSpec().name) {
      warnings.push_back({"spec.model.name",
                          absl::StrCat("is not used: the model comes from ", model.file),
                          "remove one of the two"});
    }
    return warnings;
  }
  if (model.initial != ModelSpec().initial) {
    warnings.push_back(
        {"spec.model.initial",
         absl::StrCat("is not used: ", model.name, " always starts from random weights"),
         "remove it, or name a model file"});
  }
  if (!model.checksum.empty()) {
    warnings.push_back({"spec.model.checksum", "is not used: there is no spec.model.file",
                        "remove it, or name a model file"});
  }
  return warnings;
}

std::string ChecksumText(uint64_t checksum) {
  return absl::StrCat(absl::Hex(checksum, absl::kZeroPad16));
}

std::string ModelLabel(const ModelSpec& model) {
  return model.file.empty() ? model.name : model.file.substr(model.file.rfind('/') + 1);
}

}  // namespace gg
