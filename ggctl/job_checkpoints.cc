// SPDX-License-Identifier: Apache-2.0
#include "ggctl/job_checkpoints.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "ggctl/model_source.h"
#include "ggctl/out_file.h"
#include "model/file.h"
#include "model/onnx/writer.h"
#include "model/safetensors/weights.h"
#include "model/zoo/zoo.h"
#include "worker/checkpoint/store.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// As worker/checkpoint has it.
StoredCheckpoint Stored(const FoundCheckpoint& found) {
  return {ParseCheckpointName(found.name).value_or(CheckpointId()), found.folder, found.replicas};
}

absl::StatusOr<std::string> WeightsOfReplica(const FoundCheckpoint& found, Rank replica) {
  GG_ASSIGN_OR_RETURN(const CheckpointManifest manifest, CheckReplica(Stored(found), replica));
  if (manifest.files.empty()) {
    return absl::DataLossError(absl::StrCat(found.folder, ": has no weights"));
  }
  // The first one of a manifest; the optimizer's state comes behind.
  return model::ReadFile((fs::path(found.folder) / manifest.files.front().name).string(),
                         model::kMostSafetensorsFile);
}

absl::Status CopyFiles(const FoundCheckpoint& found, const FoundCheckpoint& copy) {
  std::error_code error;
  fs::copy(found.folder, copy.folder, fs::copy_options::recursive, error);
  if (error) {
    return absl::UnknownError(
        absl::StrCat("cannot copy ", found.folder, " to ", copy.folder, ": ", error.message()));
  }
  for (const int replica : copy.replicas)
    GG_RETURN_IF_ERROR(CheckReplica(Stored(copy), replica).status());
  return absl::OkStatus();
}

// Manifests last, as they are written: without one a replica is none. What else is in `to` stays.
absl::Status MoveFiles(const std::string& from, const std::string& to) {
  GG_RETURN_IF_ERROR(MakeOutFolder(to));
  std::error_code error;
  std::vector<fs::path> files;
  for (fs::directory_iterator at(from, error), end; !error && at != end; at.increment(error))
    files.push_back(at->path());
  std::stable_partition(files.begin(), files.end(),
                        [](const fs::path& file) { return file.extension() != ".json"; });
  for (size_t i = 0; i < files.size() && !error; ++i)
    fs::rename(files[i], fs::path(to) / files[i].filename(), error);
  return error ? absl::UnknownError(absl::StrCat("cannot write into ", to, ": ", error.message()))
               : absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> RunFolderOf(const gossipgrad::v1::Job& job) {
  const std::string& folder = job.spec().checkpoint().folder();
  if (folder.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "job/", job.spec().name(), " writes no checkpoints: its spec.checkpoint.folder is empty"));
  }
  return (fs::path(folder) / absl::StrCat(job.spec().name(), "-", job.id())).string();
}

absl::StatusOr<FoundCheckpoint> FindCheckpoint(const std::string& folder, const std::string& name) {
  std::vector<std::string> names;
  for (const StoredCheckpoint& checkpoint : ListCheckpoints(folder)) {
    if (checkpoint.replicas.empty()) continue;  // being written, or never finished
    names.push_back(NameOf(checkpoint.id));
    if (name.empty() || name == names.back())
      return FoundCheckpoint{names.back(), checkpoint.folder, checkpoint.replicas};
  }
  if (names.empty())
    return absl::FailedPreconditionError(
        absl::StrCat("no checkpoints in ", folder, " on this machine"));
  return absl::NotFoundError(absl::StrCat("no checkpoint \"", name, "\" in ", folder,
                                          "; there are: ", absl::StrJoin(names, ", ")));
}

absl::StatusOr<std::string> CopyCheckpoint(const FoundCheckpoint& found,
                                           const std::string& folder) {
  const std::string place = (fs::path(folder) / found.name).string();
  std::error_code ignored;
  if (fs::equivalent(found.folder, place, ignored)) {
    return absl::InvalidArgumentError(
        absl::StrCat(place, " is the checkpoint itself: name another directory for the copy"));
  }
  GG_RETURN_IF_ERROR(MakeOutFolder(folder));
  FoundCheckpoint copy = found;
  copy.folder = absl::StrCat(place, ".", getpid(), ".tmp");
  absl::Status status = CopyFiles(found, copy);
  if (status.ok()) status = MoveFiles(copy.folder, place);
  fs::remove_all(copy.folder, ignored);
  if (!status.ok()) return status;
  return place;
}

absl::Status RemoveCheckpoints(const gossipgrad::v1::Job& job) {
  GG_ASSIGN_OR_RETURN(const std::string folder, RunFolderOf(job));
  GG_RETURN_IF_ERROR(FindCheckpoint(folder, "").status());
  std::error_code error;
  fs::remove_all(folder, error);
  return error ? absl::UnknownError(absl::StrCat("cannot remove ", folder, ": ", error.message()))
               : absl::OkStatus();
}

absl::StatusOr<model::Graph> NetworkOf(const JobSpec& spec, const std::string& input) {
  ModelRequest request{.model = spec.model.file, .input = input};
  if (spec.model.file.empty()) {
    request.model = absl::StrCat("zoo:", spec.model.name);
    request.classes = spec.data.classes;
    if (input.empty() && spec.data.format == "synthetic")
      request.input = absl::StrJoin(spec.data.shape, "x");
  }
  GG_ASSIGN_OR_RETURN(ModelSource source, LoadModel(request));
  if (spec.model.name != "mlp" || !spec.model.file.empty()) return std::move(source.graph);
  // The one whose layers the job says.
  return model::MakeZooModel(spec.model.name, {.input = source.graph.input_shape,
                                               .classes = spec.data.classes,
                                               .hidden = spec.model.hidden});
}

absl::StatusOr<model::ModelFiles> ExportReplica(const FoundCheckpoint& checkpoint,
                                                std::optional<int> replica,
                                                std::optional<model::Graph> network,
                                                const std::string& path) {
  const std::vector<int>& there = checkpoint.replicas;
  const int chosen = replica.value_or(there.front());
  if (std::find(there.begin(), there.end(), chosen) == there.end()) {
    return absl::NotFoundError(absl::StrCat(checkpoint.folder, " has no replica ", chosen,
                                            "; there are: ", absl::StrJoin(there, ", ")));
  }
  GG_ASSIGN_OR_RETURN(std::string weights, WeightsOfReplica(checkpoint, chosen));
  if (!network.has_value()) return model::OneFile(path, std::move(weights));
  GG_RETURN_IF_ERROR(Annotate(model::AssignWeights(weights, &*network), checkpoint.folder));
  return model::OnnxFiles(*network, path);
}

}  // namespace gg
