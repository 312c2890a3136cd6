// SPDX-License-Identifier: Apache-2.0
//
// The model, transforms and recipe that `ggctl init` proposes for a data set.
// Thread-safety: a function of its arguments and the data.
#ifndef GOSSIPGRAD_GGCTL_DATA_RECIPE_H_
#define GOSSIPGRAD_GGCTL_DATA_RECIPE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "ggctl/data/checks.h"

namespace gg {

struct RecipeRequest {
  std::string data;                      // a path, a URL, or "synthetic"
  std::string zoo_model = "";            // "" = one that suits the data, unless there is a file
  std::string model_file = "";           // ONNX
  std::vector<int64_t> file_input = {};  // of one sample of `model_file`; empty = unknown
  std::vector<std::string> last_layer =
      {};  // its parameters there; empty = unknown, or the only layer
  std::optional<int64_t> workers = std::nullopt;
};

struct DataRecipe {
  JobSpec job;  // without a name
  DataFacts facts;
  std::vector<std::string> warnings, notes;  // one line each
};

// Errors: those of OpenData and SurveyData. kDataLoss: no training record is valid.
// kInvalidArgument: more workers than samples.
absl::StatusOr<DataRecipe> ProposeRecipe(const RecipeRequest& request);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_RECIPE_H_
