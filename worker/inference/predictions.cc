// SPDX-License-Identifier: Apache-2.0
#include "worker/inference/predictions.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/csv_cell.h"
#include "core/spec/target_scaling.h"
#include "core/status.h"
#include "model/package/job_interface.h"

namespace gg {
namespace {

std::string NameOfOutput(const model::Interface& interface, size_t output) {
  const std::vector<std::string>& names = interface.class_names;
  return output < names.size() ? CsvCell(names[output]) : absl::StrCat(output);
}

std::string HeaderOf(const model::Interface& interface) {
  if (interface.task == "classes") return "sample,class,probability";
  std::string header = "sample";
  for (int64_t output = 0; output < interface.outputs; ++output) {
    absl::StrAppend(&header, ",", NameOfOutput(interface, output));
  }
  return header;
}

double SigmoidOf(double logit) {
  return 1 / (1 + std::exp(-logit));
}

// The probability is that which the model's loss gives to the largest output.
std::string ClassAnswer(const LoadedModel& loaded, absl::Span<const float> outputs) {
  const auto* const best = std::ranges::max_element(outputs);
  double probability = *best;
  if (loaded.loss == model::Loss::kBinaryCrossEntropy) {
    probability = SigmoidOf(*best);
  } else if (loaded.loss == model::Loss::kSoftmaxCrossEntropy) {
    double sum = 0;
    for (const float output : outputs) sum += std::exp(double{output} - *best);
    probability = 1 / sum;
  }
  return absl::StrFormat(",%s,%.6g", NameOfOutput(loaded.interface, best - outputs.begin()),
                         probability);
}

std::string TargetAnswer(bool has_labels, const DataSpec& scaling,
                         absl::Span<const float> outputs) {
  std::string cells;
  for (size_t t = 0; t < outputs.size(); ++t) {
    const double value = has_labels ? SigmoidOf(outputs[t])
                                    : outputs[t] * OfTarget(scaling.target_stddev, t) +
                                          OfTarget(scaling.target_mean, t);
    absl::StrAppendFormat(&cells, ",%.8g", value);
  }
  return cells;
}

}  // namespace

absl::Status WritePredictions(const LoadedModel& loaded, const PreparedSamples& samples,
                              std::ostream& out) {
  const model::Interface& interface = loaded.interface;
  const DataSpec scaling = model::DataSpecOf(interface);
  const Dataset& data = *samples.data;
  GG_ASSIGN_OR_RETURN(const auto loader, SampleLoader::Make(data, Split::kTest, samples.load));
  const auto width = static_cast<size_t>(interface.outputs);
  out << HeaderOf(interface) << '\n';
  for (int64_t first = 0; first < data.size(); first += loaded.network->batch_size()) {
    const int64_t count = std::min(loaded.network->batch_size(), data.size() - first);
    std::vector<float> x(count * loader->shape().bytes());
    std::vector<int32_t> labels(count);
    std::vector<float> outputs;
    GG_RETURN_IF_ERROR(
        loader->LoadGood(first, {absl::MakeSpan(x), absl::MakeSpan(labels), {}}).status());
    GG_RETURN_IF_ERROR(loaded.network->Predict(x, Targets(labels, {}), outputs).status());
    for (int64_t row = 0; row < count; ++row) {
      const auto of_row = absl::MakeConstSpan(outputs).subspan(row * width, width);
      out << CsvCell(data.Name(first + row))
          << (interface.task == "classes"
                  ? ClassAnswer(loaded, of_row)
                  : TargetAnswer(interface.task == "labels", scaling, of_row))
          << '\n';
    }
  }
  return absl::OkStatus();
}

}  // namespace gg
