// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/averages.h"
#include "core/spec/data_rules.h"
#include "core/spec/exchange_rules.h"
#include "core/spec/model_rules.h"
#include "core/spec/optimizer_rules.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/spec/transform_rules.h"
#include "core/spec/validate.h"

namespace gg {
namespace {

// The largest number of samples that one worker owns; 0 when only the files can tell.
int64_t MostSamplesOfAWorker(const JobSpec& spec) {
  const DataSpec& data = spec.data;
  int64_t total = data.limit_train;
  if (data.format == "synthetic") {
    total = total > 0 ? std::min(total, data.train_samples) : data.train_samples;
  }
  if (total <= 0 || spec.workers.min <= 0) return 0;
  return total / spec.workers.min + (total % spec.workers.min != 0 ? 1 : 0);
}

// The most steps that the job can have; 0 when only the files can tell.
int64_t MostSteps(const JobSpec& spec) {
  const int64_t most = MostSamplesOfAWorker(spec), batch = spec.train.batch_size;
  const int64_t limit = spec.train.max_steps;
  if (most <= 0 || batch <= 0) return limit;
  const int64_t steps_per_epoch = most / batch + (most % batch != 0 ? 1 : 0);
  // Numbers of a job that has not been validated may be of any size.
  const double steps =
      static_cast<double>(spec.train.epochs) * static_cast<double>(steps_per_epoch);
  if (limit > 0 && static_cast<double>(limit) <= steps) return limit;
  return steps < 1e15 ? static_cast<int64_t>(steps) : 0;
}

// Fields that say how checkpoints are written, where none are.
void WarnOfCheckpoints(const JobSpec& spec, const FieldPaths& written,
                       std::vector<FieldError>& out) {
  if (!spec.checkpoint.folder.empty() || spec.script.ddp) return;
  for (const char* path :
       {"spec.checkpoint.every_epochs", "spec.checkpoint.every_steps", "spec.checkpoint.keep",
        "spec.checkpoint.restarts", "spec.checkpoint.replicas"}) {
    const Field& field = *FindField(path);
    if (GetField(field, spec) == DefaultValue(field) && !written.contains(path)) continue;
    out.push_back({path, "has no effect: without a directory no checkpoints are written",
                   "name one in spec.checkpoint.folder, or remove it"});
  }
}

}  // namespace

std::vector<FieldError> Warnings(const JobSpec& spec, const FieldPaths& written) {
  if (WantsScript(spec, written)) {
    std::vector<FieldError> out = ExchangeWarnings(spec, written);
    WarnOfCheckpoints(spec, written, out);
    return out;
  }
  std::vector<FieldError> out = DataWarnings(spec);
  for (FieldError& warning : TransformWarnings(spec, written)) out.push_back(std::move(warning));
  const int64_t most = MostSamplesOfAWorker(spec);
  if (most > 0 && spec.train.batch_size > most) {
    out.push_back({"spec.train.batch_size",
                   absl::StrCat("a batch of ", spec.train.batch_size, " is larger than the ", most,
                                most == 1 ? " sample" : " samples", " that a worker has"),
                   "use smaller batches, fewer workers or more samples"});
  }
  const double epochs = static_cast<double>(spec.train.epochs);
  if (epochs > 0 && spec.learning_rate.warmup_epochs >= epochs) {
    out.push_back({"spec.learning_rate.warmup_epochs",
                   absl::StrCat("the rate never reaches its full value: warm-up of ",
                                ValueToText(spec.learning_rate.warmup_epochs),
                                " epochs, training of ", spec.train.epochs),
                   ""});
  }
  if (spec.train.loss_scale > 0 && spec.train.precision != "fp16") {
    out.push_back({"spec.train.loss_scale",
                   absl::StrCat("is not used by precision ", spec.train.precision),
                   "remove it, or use precision fp16"});
  }
  if (spec.train.cuda_graphs && spec.workers.device != "cuda") {
    out.push_back({"spec.train.cuda_graphs",
                   absl::StrCat("is not used by device ", spec.workers.device),
                   "remove it, or use device cuda"});
  }
  WarnOfCheckpoints(spec, written, out);
  for (FieldError& warning : ModelWarnings(spec)) out.push_back(std::move(warning));
  for (FieldError& warning : ExchangeWarnings(spec, written)) out.push_back(std::move(warning));
  if (const int64_t steps = MostSteps(spec); steps > 0 && spec.workers.max > 1) {
    // Of the numbers that the job may start with, the one with the most steps and the shortest period.
    const int64_t workers = std::max<int64_t>(2, spec.workers.min);
    for (FieldError& warning : AveragesThatNeverCome(spec.exchange, workers, steps))
      out.push_back(std::move(warning));
  }
  for (FieldError& warning : OptimizerWarnings(spec)) out.push_back(std::move(warning));
  return out;
}

}  // namespace gg
