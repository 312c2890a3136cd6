// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/weights_view.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

struct Totals {
  int64_t elements = 0, bytes = 0;
};

Totals TotalsOf(const model::SafetensorsHeader& header) {
  Totals totals;
  for (const model::StoredTensor& tensor : header.tensors) {
    totals.elements = model::CappedSum(totals.elements, model::Elements(tensor.shape));
    totals.bytes += tensor.end - tensor.begin;
  }
  return totals;
}

}  // namespace

std::string WeightsToText(const std::string& path, const model::SafetensorsHeader& header) {
  std::vector<std::vector<std::string>> rows = {{"TENSOR", "TYPE", "SHAPE", "ELEMENTS"}};
  for (const model::StoredTensor& tensor : header.tensors) {
    rows.push_back({tensor.name, tensor.type, model::ToString(tensor.shape),
                    Thousands(static_cast<double>(model::Elements(tensor.shape)))});
  }
  const Totals totals = TotalsOf(header);
  std::string text = absl::StrCat("Weights:        ", Printable(path), "\n\n", Table(rows),
                                  "\nTensors:        ", header.tensors.size(), ", ",
                                  Thousands(static_cast<double>(totals.elements)), " elements, ",
                                  FormatBytes(static_cast<double>(totals.bytes)), "\n");
  for (const auto& [key, value] : header.metadata) {
    absl::StrAppend(&text, "Metadata:       ", Printable(key), " = ", Printable(value), "\n");
  }
  return text;
}

Json WeightsToJson(const std::string& path, const model::SafetensorsHeader& header) {
  Json tensors = Json::array(), metadata = Json::object();
  for (const model::StoredTensor& tensor : header.tensors) {
    tensors.push_back({{"name", tensor.name},
                       {"type", tensor.type},
                       {"shape", tensor.shape},
                       {"elements", model::Elements(tensor.shape)}});
  }
  for (const auto& [key, value] : header.metadata) metadata[key] = value;
  const Totals totals = TotalsOf(header);
  return {
      {"apiVersion", kApiVersion},    {"kind", "Weights"},     {"file", path},
      {"elements", totals.elements},  {"bytes", totals.bytes}, {"metadata", std::move(metadata)},
      {"tensors", std::move(tensors)}};
}

}  // namespace gg
