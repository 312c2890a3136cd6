// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/recipe.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/data/access.h"
#include "ggctl/data/recipe_parts.h"
#include "ggctl/data/survey_view.h"
#include "worker/data/formats/listing.h"

namespace gg {
namespace {

constexpr int64_t kUsualWorkers = 4;

JobSpec CautiousJob(const RecipeRequest& request) {
  JobSpec job;
  job.model.file = request.model_file;
  if (!request.zoo_model.empty()) job.model.name = request.zoo_model;
  job.optimizer.weight_decay = 0.0005;
  job.learning_rate.scaling = "linear";
  job.learning_rate.max_scaled = 0.02;
  job.learning_rate.warmup_epochs = 1;
  job.train.epochs = 10;  // at this cautious learning rate, five leave LeNet short of 90 %
  // Without --workers, any cluster can start the job.
  job.workers.min = request.workers.value_or(1);
  job.workers.max = request.workers.value_or(kUsualWorkers);
  return job;
}

// A job does not go by the names of columns, so it gets the choice that they have suggested.
void StateColumns(const OpenedData& data, JobSpec& job) {
  job.data.split_column = data.split_column;
  if (data.answer_columns.empty()) return;
  JobSpec stated = job;
  stated.data.task = data.task;
  stated.data.answer_columns = data.answer_columns;
  stated.data.ignored_columns = data.ignored_columns;
  if (const std::optional<TablePath> table = TableAt(job.data.path)) stated.data.path = table->file;
  // Several tables of images may have different headers. The job then checks that it has no choice.
  if (data.format == "image-folder") {
    const absl::StatusOr<OpenedData> again = OpenDataOfJob(stated);
    if (!again.ok() || again->fingerprint != data.fingerprint) return;
  }
  job = std::move(stated);
}

void ExplainData(const OpenedData& data, const DataSurvey& survey, DataRecipe& recipe) {
  // The data was opened without the recipe's transforms, which settle what is said about sizes.
  const bool transformed = recipe.job.data.transform != TransformSpec();
  for (const DataWarning& warning : SurveyWarnings(data, survey)) {
    if (!transformed || warning.field != "spec.data.transform")
      recipe.warnings.push_back(DataWarningLine(warning));
  }
  if (!survey.bad.empty()) {
    recipe.warnings.push_back(
        absl::StrCat("bad record ", ToString(survey.bad.front()),
                     "; fix or remove such files (`ggctl data inspect --all` finds them), or set "
                     "data.bad_records: skip"));
  }
  for (const std::string& table : data.tables) recipe.notes.push_back("Using " + table + ".");
  if (data.held_out) {
    recipe.notes.push_back(absl::StrCat("The data has no test split, so ", data.test->size(),
                                        " of ", data.train->size() + data.test->size(),
                                        " samples are held out (data.holdout)."));
  }
}

}  // namespace

void KeepTrainedColumns(JobSpec& job) {
  // As a submission, a restart does not wait long for the index of a large set.
  constexpr absl::Duration kOpenTimeout = absl::Seconds(10);
  if (job.runs_script() || job.data.format == "synthetic" || !job.data.answer_columns.empty() ||
      !AbsentDataPath(job.data).empty() ||
      !absl::IsInvalidArgument(OpenDataOfJob(job, kOpenTimeout).status())) {
    return;
  }
  const absl::StatusOr<OpenedData> data = OpenDataOfJob(job, kOpenTimeout, /*has_run=*/true);
  if (!data.ok()) return;
  job.data.task = data->task;
  StateColumns(*data, job);
}

absl::StatusOr<DataRecipe> ProposeRecipe(const RecipeRequest& request) {
  DataRecipe recipe;
  JobSpec& job = recipe.job = CautiousJob(request);
  if (request.data == "synthetic") {
    job.data.format = request.data;
    recipe.facts = {.input = {job.data.shape[0], job.data.shape[1], job.data.shape[2]},
                    .outputs = job.data.classes};
    return recipe;
  }
  job.data.format = "auto";
  job.data.path = AbsoluteDataPath(request.data);
  job.data.task = request.task;
  job.data.answer_columns = request.answer_columns;
  job.data.encoding = request.encoding;
  GG_ASSIGN_OR_RETURN(const OpenedData data, OpenDataWithoutJob(job.data, job.train.seed));
  GG_ASSIGN_OR_RETURN(const DataSurvey survey, PlanInputs(request, data, recipe));
  GG_RETURN_IF_ERROR(PlanLearning(request, data, survey, recipe));
  StateColumns(data, job);
  recipe.facts = {.input = survey.input, .outputs = data.train->classes};
  ExplainData(data, survey, recipe);
  return recipe;
}

}  // namespace gg
