// SPDX-License-Identifier: Apache-2.0
#include "core/spec/keeping.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/spec/choices.h"
#include "core/spec/exchange/algorithms.h"

namespace gg {
namespace {

constexpr double kDefaultTimeShare = 0.02;

// Otherwise the members must meet for a checkpoint, which only a schedule can arrange.
bool HasWholeReplicas(const ExchangeSpec& exchange) {
  const Algorithm& algorithm = AlgorithmOf(exchange.algorithm);
  return !algorithm.splits_layers && !algorithm.shards_optimizer;
}

// Elsewhere than in an uploaded directory, its files could not be told from those of others.
void KeepProgramsFiles(JobSpec* spec) {
  if (spec->script.archive.empty()) return;
  if (spec->model.output.empty() && !IsChosen(*spec, "spec.model.output"))
    spec->model.output = kWrittenFilesOutput;
  if (spec->checkpoint.folder.empty() && !IsChosen(*spec, "spec.checkpoint.folder") &&
      !IsChosen(*spec, "spec.checkpoint.upload"))
    spec->checkpoint.upload = true;
}

}  // namespace

bool IsWorkersOwnPath(absl::string_view path) {
  if (absl::ConsumePrefix(&path, "../")) path.remove_prefix(path.find('/') + 1);
  return absl::StartsWith(path, absl::StrCat(kWorkersOwnDirectory, "/"));
}

void ApplyKeepingDefaults(const std::string& directory, JobSpec* spec) {
  if (spec->script.ddp) return KeepProgramsFiles(spec);
  ModelSpec& model = spec->model;
  if (model.output.empty() && !IsChosen(*spec, "spec.model.output")) {
    // Only ONNX can hold every model that has come as ONNX.
    const bool is_onnx = absl::EndsWithIgnoreCase(model.file, ".onnx");
    model.output = absl::StrCat(directory, is_onnx ? "/model.onnx" : "/model.safetensors");
  }
  CheckpointSpec& checkpoint = spec->checkpoint;
  const bool goes_by_clock = !IsChosen(*spec, "spec.checkpoint.every_epochs") &&
                             !IsChosen(*spec, "spec.checkpoint.every_steps") &&
                             HasWholeReplicas(spec->exchange);
  if (checkpoint.folder.empty() && !IsChosen(*spec, "spec.checkpoint.folder")) {
    checkpoint.folder = absl::StrCat(directory, "/checkpoints");
    if (!IsChosen(*spec, "spec.checkpoint.upload"))
      checkpoint.upload = directory == kWorkersOwnDirectory;
    // A meeting at each epoch's end would change the result, and may cost more than the epoch.
    if (goes_by_clock) checkpoint.every_epochs = 0;
  }
  if (goes_by_clock && !checkpoint.folder.empty() && !IsChosen(*spec, "spec.checkpoint.time_share"))
    checkpoint.time_share = kDefaultTimeShare;
}

void DropUploadedDefaults(JobSpec* spec) {
  if (!spec->script.archive.empty()) return;
  if (IsWorkersOwnPath(spec->model.output)) spec->model.output.clear();
  if (!IsWorkersOwnPath(spec->checkpoint.folder)) return;
  spec->checkpoint.folder.clear();
  spec->checkpoint.upload = false;
  spec->checkpoint.time_share = 0;
}

}  // namespace gg
