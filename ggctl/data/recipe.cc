// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/recipe.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/spec/model_needs.h"
#include "core/status.h"
#include "ggctl/data/access.h"
#include "ggctl/data/survey.h"
#include "ggctl/data/survey_view.h"

namespace gg {
namespace {

// On a few cores, tuning the kernels of a model for photographs takes minutes the first time.
constexpr double kLargeModelStartSeconds = 600;
constexpr int64_t kUsualWorkers = 4;
constexpr int64_t kMinSamplesPerWorker = 16;
// Larger images take a model that shrinks them first.
constexpr int64_t kSmallSide = 64;
constexpr int64_t kMinConvolvedSide = 8;
constexpr int64_t kImageNetCrop = 224;
// Enough to tell photographs, which are slow to decode, from small images.
constexpr int64_t kGlanceSamples = 64;
// A small set gets more epochs, so that it has this many steps.
constexpr int64_t kMinSteps = 300, kMinRegressionSteps = 600;
// Scales that differ by more slow training down.
constexpr double kMaxScaleRatio = 10;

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

void SuggestModel(const RecipeRequest& request, const char* name, JobSpec& job) {
  if (request.zoo_model.empty() && request.model_file.empty()) job.model.name = name;
}

// For samples that are used as they are stored.
const char* ModelForStoredShape(const SampleShape& shape) {
  const int64_t side = std::min(shape.height, shape.width);
  const auto fits = [&](const char* name) { return side >= NeedsOf(name).least_side; };
  if (shape.channels == 1 && fits("lenet") && side <= kSmallSide) return "lenet";
  if (shape.channels > 1 && side > kSmallSide) return "resnet18";
  return shape.channels > 1 && fits("cifarnet") ? "cifarnet" : "mlp";
}

bool HoldsPictures(const Dataset& data) {
  const SampleShape& shape = data.shape;
  return data.encoding == RecordEncoding::kImage ||
         (data.encoding == RecordEncoding::kPixels && shape.height > 1 && shape.width > 1 &&
          (shape.channels == 1 || shape.channels == 3));
}

// The recipe of examples/finetune-resnet18.yaml. AdamW's steps do not depend on the size of the
// gradients, which differs much between pretrained models.
// Returns whether the preset's normalisation applies, which pretrained weights expect.
bool PlanFineTuning(const RecipeRequest& request, const Dataset& data, JobSpec& job) {
  job.optimizer = {.name = "adamw", .weight_decay = 0.01};
  // No "*": the job names the tensors that the file cannot tell from buffers until the user settles them.
  for (const std::string& name : request.last_layer) job.optimizer.rate_factors[name] = 10;
  job.learning_rate.base = job.learning_rate.max_scaled = 0.001;
  job.train.batch_size = 32;
  const std::vector<int64_t>& input = request.file_input;
  if (input.size() != 3) return false;
  TransformSpec& transform = job.data.transform;
  const std::vector<int64_t> size = {input[1], input[2]};
  if (input[0] != 3 || data.shape.channels != 3) {
    transform.grayscale = input[0] == 1 && data.shape.channels == 3;
    transform.resize = size;
    return false;
  }
  transform.preset = "imagenet";
  job.workers.start_timeout_seconds = kLargeModelStartSeconds;
  transform.crop_scale = {0.5, 1};
  if (size != std::vector{kImageNetCrop, kImageNetCrop})
    transform.center_crop = transform.random_resized_crop = size;
  return true;
}

void PlanSmallImages(const RecipeRequest& request, const DataSurvey& seen, JobSpec& job) {
  const SampleShape& shape = seen.input;
  const int64_t side = std::min(shape.height, shape.width);
  if (seen.grey) {
    SuggestModel(request, side >= NeedsOf("lenet").least_side ? "lenet" : "mlp", job);
  } else {
    SuggestModel(request, side >= kMinConvolvedSide ? "resnet20" : "mlp", job);
  }
  const int64_t least = NeedsOf(job.model).least_side;
  const std::vector<int64_t> size = {std::max(shape.height, least), std::max(shape.width, least)};
  TransformSpec& transform = job.data.transform;
  transform.grayscale = seen.grey && shape.channels == 3;
  if (side < least || seen.image_size.smallest != seen.image_size.largest) transform.resize = size;
  if (seen.grey || side < kMinConvolvedSide) return;
  transform.padding = {std::min<int64_t>(4, side / 8)};
  transform.random_crop = size;
  transform.flip = "horizontal";
}

absl::Status PlanImages(const RecipeRequest& request, const OpenedData& data, JobSpec& job) {
  SurveyOptions options = {.seed = job.train.seed, .max_samples = kGlanceSamples};
  GG_ASSIGN_OR_RETURN(DataSurvey seen, SurveyData(job.data, data, options));
  if (seen.longest_side <= kSmallSide) {
    GG_ASSIGN_OR_RETURN(seen, SurveyData(job.data, data, {.seed = job.train.seed}));
  }
  if (seen.longest_side <= kSmallSide) {
    // Small images of many sizes have no usual one.
    if (std::max(seen.input.height, seen.input.width) > kSmallSide && seen.longest_side > 0) {
      seen.input.height = seen.image_size.median.height;
      seen.input.width = seen.image_size.median.width;
    }
    PlanSmallImages(request, seen, job);
  } else {
    SuggestModel(request, "resnet18", job);
    job.data.transform.preset = "imagenet";
    job.workers.start_timeout_seconds = kLargeModelStartSeconds;
    job.train.batch_size = 32;
  }
  return absl::OkStatus();
}

// Pixels get four decimals; features may be of any size and get six significant digits.
void SetNormalization(const Dataset& train, const DataSurvey& survey, bool by_channel,
                      DataSpec& data) {
  data.mean = by_channel ? survey.mean : std::vector{survey.overall_mean};
  data.stddev = by_channel ? survey.stddev : std::vector{survey.overall_stddev};
  const auto rounded = [&](double value) {
    if (train.encoding != RecordEncoding::kFloats) return std::round(value * 1e4) / 1e4;
    double parsed = 0;
    return absl::SimpleAtod(absl::StrFormat("%.6g", value), &parsed) ? parsed : value;
  };
  for (double& mean : data.mean) mean = rounded(mean);
  for (double& stddev : data.stddev) {
    stddev = rounded(stddev);
    if (stddev <= 0) stddev = 1;  // all values are the same
  }
}

// The root mean square of each target.
std::vector<double> TargetScales(const DataSurvey& survey) {
  std::vector<double> scales;
  for (size_t t = 0; t < survey.target_mean.size(); ++t)
    scales.push_back(std::hypot(survey.target_mean[t], survey.target_stddev[t]));
  return scales;
}

// Targets are not normalised. Adam's steps do not grow with their size, so it is slow to reach
// large ones; those of SGD do, and clipping keeps them from diverging.
void PlanRegression(const DataSurvey& survey, bool pictures, JobSpec& job) {
  job.model.loss = "mean-squared-error";
  if (pictures && !job.model.file.empty()) return;  // fine-tuning
  const double scale = std::ranges::max(TargetScales(survey));
  if (pictures || scale <= 3) {
    job.optimizer = {.name = "adam"};
    job.learning_rate.base = 0.001;
    job.learning_rate.max_scaled = 0.002;
  } else {
    job.optimizer = {.name = "sgd", .clip_value = std::min(std::ceil(scale / 10), 1e6)};
    job.learning_rate.base = job.learning_rate.max_scaled = 0.01;
  }
}

void EnsureSteps(int64_t samples, int64_t steps, JobSpec& job) {
  const int64_t per_epoch =
      StepsPerEpoch(samples, static_cast<int>(job.workers.max), job.train.batch_size);
  job.train.epochs = std::max(job.train.epochs, (steps + per_epoch - 1) / per_epoch);
}

void AdviseOnTargets(const DataSurvey& survey, DataRecipe& recipe) {
  const std::vector<double> scales = TargetScales(survey);
  for (size_t t = 0; t < scales.size(); ++t) {
    if (scales[t] == 0 || (scales[t] <= kMaxScaleRatio && scales[t] >= 1 / kMaxScaleRatio))
      continue;
    recipe.notes.push_back(absl::StrFormat(
        "Target %d has mean %.4g and deviation %.4g. Training works best if you standardise the "
        "targets: (y - y.mean(0)) / y.std(0).",
        t, survey.target_mean[t], survey.target_stddev[t]));
    return;
  }
}

// All features are divided by one deviation, which leaves the small ones without effect.
void AdviseOnFeatures(const DataSurvey& survey, DataRecipe& recipe) {
  for (size_t c = 0; c < survey.stddev.size(); ++c) {
    if (IsConstant(survey.mean[c], survey.stddev[c]) ||
        survey.stddev[c] * kMaxScaleRatio >= survey.overall_stddev) {
      continue;
    }
    recipe.notes.push_back(absl::StrFormat(
        "Feature %d has deviation %.4g, and all together have %.4g. Training works best if you "
        "standardise each feature: (x - x.mean(0)) / x.std(0).",
        c, survey.stddev[c], survey.overall_stddev));
    return;
  }
}

absl::Status FitToSamples(const RecipeRequest& request, int64_t samples, bool shrink_batch,
                          JobSpec& job) {
  if (!request.workers.has_value())
    job.workers.max = std::clamp<int64_t>(samples / kMinSamplesPerWorker, 1, kUsualWorkers);
  const int64_t shard = samples / job.workers.max;
  if (shard == 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--workers ", job.workers.max, ": each worker needs a sample, and there are ", samples));
  }
  int64_t& batch = job.train.batch_size;
  // A small set learns little in fewer than eight steps an epoch.
  while (shrink_batch && batch > 8 && batch * 8 > shard) batch /= 2;
  batch = std::max(std::min(batch, shard), NeedsOf(job.model).least_batch);
  return absl::OkStatus();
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
  GG_ASSIGN_OR_RETURN(const OpenedData data, OpenDataWithoutJob(job.data, job.train.seed));
  const Dataset& train = *data.train;

  // IDX and CIFAR are small enough to be measured whole, and their recipes have no transforms.
  const bool classic = data.format == "idx" || absl::StartsWith(data.format, "cifar");
  const bool pictures = !classic && HoldsPictures(train);
  bool normalize = true;
  if (classic) {
    SuggestModel(request, ModelForStoredShape(train.shape), job);
  } else if (!pictures) {
    SuggestModel(request, "mlp", job);
    normalize = !data.integer_features || request.model_file.empty();  // token ids stay as they are
  } else if (!request.model_file.empty()) {
    normalize = !PlanFineTuning(request, train, job);
  } else {
    GG_RETURN_IF_ERROR(PlanImages(request, data, job));
  }
  GG_RETURN_IF_ERROR(FitToSamples(request, train.size(), !classic, job));
  if (!classic) {
    EnsureSteps(train.size(), train.targets > 0 && !pictures ? kMinRegressionSteps : kMinSteps,
                job);
  }

  SurveyOptions options = {.seed = job.train.seed};
  if (classic) options.max_samples = SurveyOptions::kAll;
  // The preset's mean, which is about to be replaced, may not fit the channels.
  GG_ASSIGN_OR_RETURN(
      const DataSurvey survey,
      SurveyData(normalize ? WithoutNormalization(job.data) : job.data, data, options));
  if (survey.measured == 0) {
    return absl::DataLossError(absl::StrCat("found no valid training record; the first is ",
                                            ToString(survey.bad.front())));
  }
  if (normalize) SetNormalization(train, survey, pictures, job.data);
  if (train.targets > 0) {
    PlanRegression(survey, pictures, job);
    if (data.binary_targets) job.model.loss = "binary-cross-entropy";
    recipe.notes.push_back(absl::StrCat(
        data.binary_targets ? "A sample may have several labels" : "This is a regression",
        ", so model.loss is ", job.model.loss, " and there is no accuracy (", data.why_not_labels,
        ")."));
  }
  recipe.facts = {.input = survey.input, .outputs = train.classes};
  ExplainData(data, survey, recipe);
  AdviseOnTargets(survey, recipe);
  if (normalize && train.encoding == RecordEncoding::kFloats) AdviseOnFeatures(survey, recipe);
  return recipe;
}

}  // namespace gg
