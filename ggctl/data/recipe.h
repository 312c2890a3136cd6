// SPDX-License-Identifier: Apache-2.0
//
// The model, transforms and recipe that `ggctl init` proposes for a data set.
// Thread-safety: a function of its arguments and the data.
#ifndef GOSSIPGRAD_GGCTL_DATA_RECIPE_H_
#define GOSSIPGRAD_GGCTL_DATA_RECIPE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "ggctl/data/checks.h"

namespace gg {

// Of an ONNX file. Empty members are unknown.
struct ModelFacts {
  enum class Range : uint8_t {
    kAny,       // A layer with weights gives the output.
    kPositive,  // A ReLU or an exponential does.
    kOwn,       // Other operations do, which may bound or scale it.
  };

  std::vector<int64_t> input = {};  // of one sample, with an image's channels first
  int64_t outputs = 0;
  std::vector<std::string> last_layer = {};  // patterns of its parameters, if it may be new
  Range output_range = Range::kAny;
  bool is_pretrained = false;
  bool has_trained_head = false;  // so its outputs have the units in which it was trained
  bool is_small = false;          // too small to have been pretrained on ImageNet
  bool is_transformer = false;
  bool reads_tokens = false;
  // Of a file that a job has written: how that job prepared its samples.
  std::optional<DataSpec> own_data = std::nullopt;
};

struct RecipeRequest {
  std::string data;             // a path, a URL, or "synthetic"
  std::string zoo_model = "";   // "" = one that suits the data, unless there is a file
  std::string model_file = "";  // ONNX
  ModelFacts file = {};
  std::optional<int64_t> workers = std::nullopt;
  std::string task = "auto";                     // as data.task
  std::vector<std::string> answer_columns = {};  // as data.answer_columns
  std::string encoding = {};                     // as data.encoding
};

// Why fields have their values, by path. Each is a few words for a comment.
using RecipeReasons = std::map<std::string, std::string>;

struct DataRecipe {
  JobSpec job;  // without a name
  DataFacts facts;
  std::vector<std::string> warnings, notes;  // one line each
  RecipeReasons reasons;
};

// Errors: those of OpenData and SurveyData. kDataLoss: no training record is valid.
// kInvalidArgument: more workers than samples.
absl::StatusOr<DataRecipe> ProposeRecipe(const RecipeRequest& request);

// For a stored job that starts from scratch. If it would be refused because only the names of its
// columns have chosen them, it gets the fields that state that choice. The data must be on this
// machine; otherwise the job stays as it is.
void KeepTrainedColumns(JobSpec& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_RECIPE_H_
