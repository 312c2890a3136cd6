// SPDX-License-Identifier: Apache-2.0
#include "ggctl/input/job_checkpoints.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/transforms.h"
#include "core/status.h"
#include "ggctl/data/access.h"
#include "ggctl/input/model_source.h"
#include "ggctl/output/out_file.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "model/package/job_interface.h"
#include "model/safetensors/safetensors.h"
#include "model/safetensors/weights.h"
#include "model/zoo/zoo.h"
#include "platform/file.h"
#include "platform/host.h"
#include "worker/checkpoint/store.h"
#include "worker/data/sample_decoder.h"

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
  return platform::ReadFile((fs::path(found.folder) / manifest.files.front().name).string(),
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
  GG_RETURN_IF_ERROR(platform::MakeFolder(to));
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

// Empty where the job's data cannot be opened on this machine.
struct ReachedData {
  model::Shape sample;
  std::vector<std::string> class_names;
  bool is_pixels = true;
  bool has_targets = false;
};

ReachedData ReachData(const JobSpec& spec) {
  if (spec.data.format == "synthetic") return {TransformedShape(spec.data, spec.data.shape), {}};
  if (!AbsentDataPath(spec.data).empty()) return {};
  const absl::StatusOr<OpenedData> data =
      OpenDataOfJob(spec, absl::InfiniteDuration(), /*has_run=*/true);
  if (!data.ok()) return {};
  const auto decoder = SampleDecoder::Make(spec.data, *data->train, Split::kTest, spec.train.seed);
  if (!decoder.ok()) return {};
  const SampleShape shape = (*decoder)->shape();
  return {{shape.channels, shape.height, shape.width},
          data->train->class_names,
          data->train->encoding != RecordEncoding::kFloats,
          data->train->targets > 0};
}

// Empty if there is no such tensor.
model::Shape StoredShape(const model::SafetensorsHeader& header, const std::string& name) {
  const auto found = std::ranges::find(header.tensors, name, &model::StoredTensor::name);
  return found == header.tensors.end() ? model::Shape() : found->shape;
}

// In the zoo, the first weight is (outputs, channels or features, ...), and the last parameter has
// a row for each class.
absl::StatusOr<model::Graph> ZooNetworkOf(const JobSpec& spec, const std::string& input,
                                          const model::Shape& sample, absl::string_view weights) {
  GG_ASSIGN_OR_RETURN(const ModelSource usual,
                      LoadModel({.model = absl::StrCat("zoo:", spec.model.name), .input = input}));
  GG_ASSIGN_OR_RETURN(const model::SafetensorsHeader header, model::ReadSafetensorsHeader(weights));
  model::ZooOptions options = {.input = usual.graph.input_shape, .hidden = spec.model.hidden};
  GG_ASSIGN_OR_RETURN(const model::Graph named, model::MakeZooModel(spec.model.name, options));
  const model::Shape first = StoredShape(header, named.parameters.front().name);
  const model::Shape last = StoredShape(header, named.parameters.back().name);
  if (first.size() < 2 || last.empty()) return named;  // AssignWeights says what is missing
  options.classes = last[0];
  if (input.empty() && !sample.empty()) {
    options.input = sample;
  } else if (input.empty()) {
    if (absl::StartsWith(spec.data.format, "cifar")) options.input = {3, 32, 32};
    if (options.input.size() == 3) options.input = TransformedShape(spec.data, options.input);
    if (first.size() == 4) {
      options.input[0] = first[1];
    } else if (model::Elements(options.input) != first[1]) {
      options.input = {first[1]};
    }
  }
  return model::MakeZooModel(spec.model.name, options);
}

// Checkpoints of release 0.5.0 have no interface, so the job and its data give one.
absl::StatusOr<model::Interface> InterfaceOfOldJob(const JobSpec& spec, const ReachedData& data,
                                                   const model::Graph& graph) {
  GG_ASSIGN_OR_RETURN(const auto shapes, model::InferShapes(graph, 1));
  model::Shape sample = graph.input_shape;
  if (model::Elements(data.sample) == model::Elements(sample) && !data.sample.empty())
    sample = data.sample;
  if (sample.size() > 3) sample = {model::Elements(sample)};
  sample.resize(3, 1);
  model::Interface interface = model::InterfaceOfJob(spec.model, spec.data, sample);
  interface.is_pixels = data.is_pixels;
  interface.task = model::TaskOf(spec.model, data.has_targets);
  interface.outputs = model::Elements(shapes[graph.heads[0].value]);
  if (std::ssize(data.class_names) == interface.outputs) interface.class_names = data.class_names;
  return interface;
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
        absl::StrCat("no checkpoints in ", folder, " on this machine", AdviceOfRunsIn(folder)));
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
  GG_RETURN_IF_ERROR(platform::MakeFolder(folder));
  FoundCheckpoint copy = found;
  copy.folder = absl::StrCat(place, ".", absl::Hex(UniqueBits()), ".tmp");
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

absl::StatusOr<model::TrainedModel> NetworkOf(const JobSpec& spec, const std::string& input,
                                              absl::string_view weights) {
  GG_ASSIGN_OR_RETURN(const model::Interface stored, model::InterfaceOfWeights(weights));
  const ReachedData data = stored.sample.empty() ? ReachData(spec) : ReachedData{stored.sample, {}};
  model::TrainedModel trained;
  if (spec.model.file.empty()) {
    GG_ASSIGN_OR_RETURN(trained.graph, ZooNetworkOf(spec, input, data.sample, weights));
  } else {
    GG_ASSIGN_OR_RETURN(trained, LoadModel({.model = spec.model.file, .input = input},
                                           {.sample = data.sample, .loss = spec.model.loss}));
  }
  GG_ASSIGN_OR_RETURN(trained.interface, InterfaceOfOldJob(spec, data, trained.graph));
  return trained;
}

absl::StatusOr<model::ModelFiles> ExportReplica(const FoundCheckpoint& checkpoint,
                                                std::optional<int> replica,
                                                const NetworkForWeights& network,
                                                const std::string& path, bool is_bare) {
  const std::vector<int>& there = checkpoint.replicas;
  const int chosen = replica.value_or(there.front());
  if (std::find(there.begin(), there.end(), chosen) == there.end()) {
    return absl::NotFoundError(absl::StrCat(checkpoint.folder, " has no replica ", chosen,
                                            "; there are: ", absl::StrJoin(there, ", ")));
  }
  GG_ASSIGN_OR_RETURN(std::string weights, WeightsOfReplica(checkpoint, chosen));
  if (network == nullptr) return model::OneFile(path, std::move(weights));
  GG_ASSIGN_OR_RETURN(model::TrainedModel trained, network(weights));
  GG_RETURN_IF_ERROR(Annotate(model::TakeWeights(weights, trained), checkpoint.folder));
  return model::FilesOf(trained, path, is_bare);
}

}  // namespace gg
