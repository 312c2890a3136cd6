// SPDX-License-Identifier: Apache-2.0
//
// A job file to begin with: what to train on this machine's data, and the file with a word on each field.
// Thread-safety: pure functions, but for reading the data.
#ifndef GOSSIPGRAD_GGCTL_INPUT_NEW_JOB_H_
#define GOSSIPGRAD_GGCTL_INPUT_NEW_JOB_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "ggctl/data/recipe.h"

namespace gg {

// Where Debian's package dataset-fashion-mnist puts its files.
inline constexpr char kFashionMnist[] = "/usr/share/datasets/fashion-mnist";

// "" = chosen.
struct NewJobWish {
  std::string name;
  std::string model;  // of the zoo, or FILE.onnx
  std::string data;   // a path, a URL, or "synthetic"
  std::optional<int64_t> workers;
  std::vector<std::string> command = {};         // of a script, instead of `model` and `data`
  std::string task = "auto";                     // as data.task
  std::vector<std::string> answer_columns = {};  // as data.answer_columns
  std::string encoding = {};                     // as data.encoding
};

struct NewJob {
  JobSpec spec;
  std::vector<std::string> warnings, notes;  // about the data and the model file, one line each
  RecipeReasons reasons = {};
};

// Without `data` that of `usual_folder` where it is there, else synthetic data. Errors: those of ProposeRecipe (ggctl/data/recipe.h).
absl::StatusOr<NewJob> MakeNewJob(const NewJobWish& wish,
                                  const std::string& usual_folder = kFashionMnist);

// A job name for a command: "train-gpt" for `python -u src/train_gpt.py --fast`.
std::string NameOfScript(const std::vector<std::string>& command);

// The job file, with comments; reads back as `spec` where that has defaults in all fields that MakeNewJob leaves alone.
std::string NewJobFile(const JobSpec& spec, const RecipeReasons& reasons = {});

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_INPUT_NEW_JOB_H_
