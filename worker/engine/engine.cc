// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/engine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/model_needs.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "model/onnx/metadata.h"
#include "model/package/adapters.h"
#include "model/package/job_interface.h"
#include "worker/data/sample_decoder.h"
#include "worker/engine/class_match.h"
#include "worker/engine/final_model.h"
#include "worker/engine/fingerprint.h"
#include "worker/engine/speed.h"
#include "worker/engine/state/recipe.h"
#include "worker/engine/state/replica_files.h"
#include "worker/optim/param_ranges.h"

namespace gg {
namespace {

constexpr size_t kMaxTensorsNamed = 10;
// The statistics of fewer samples are too noisy for batch normalisation.
constexpr int64_t kLeastNormalisedBatch = 4;

absl::Status CheckClassOrder(const ReplicaCopy& stored, const Dataset& data) {
  GG_ASSIGN_OR_RETURN(const model::Interface interface, model::InterfaceIn(stored.metadata));
  const std::string moved = FirstMovedClass(interface.class_names, data.class_names);
  if (moved.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "spec.checkpoint.resume_from: the checkpoint gives class \"", moved,
      "\" another number than the data does: write it to FILE.onnx with `ggctl checkpoint export`, "
      "and name that in spec.model.file, which matches classes by name"));
}

absl::Status CheckFeatureOrder(const Dataset& data, const std::vector<std::string>& of_model) {
  const std::string moved = FirstMovedClass(of_model, data.feature_names);
  if (moved.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("spec.data.path: column \"", moved,
                   "\" is in another place than when spec.model.file was trained: "
                   "order the columns as ",
                   FirstNames(of_model, kMaxTensorsNamed)));
}

absl::Status CheckModel(const StoredReplica& stored, const Recipe& recipe) {
  return Annotate(CheckSameModel(stored.recipe, recipe), stored.directory);
}

// A checkpoint's outer state would move on what this job freezes.
absl::Status ResetOuterStateOfFrozen(const OptimizerSpec& spec, Device& device, Stream& stream,
                                     ParamArena& arena) {
  if (!arena.has_outer_state()) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const std::vector<ParamRange> ranges, RangesOfParameters(spec, arena));
  for (const ParamRange& range : ranges) {
    if (range.rate_factor != 0) continue;
    const auto of = [&](Flat whole) { return whole.subspan(range.offset, range.count); };
    GG_RETURN_IF_ERROR(device.Copy(stream, of(arena.weights()), of(arena.slow_weights())));
    GG_RETURN_IF_ERROR(device.Fill(stream, 0, of(arena.outer_momentum())));
  }
  return stream.Synchronize();
}

}  // namespace

DataType PrecisionOf(const TrainSpec& spec) {
  if (spec.precision == "fp16") return DataType::kFloat16;
  return spec.precision == "bf16" ? DataType::kBfloat16 : DataType::kFloat32;
}

absl::Status CheckPrecision(const TrainSpec& spec, const Device& device) {
  const bool rounds = spec.precision != "tf32" || device.name() == "cuda";
  if (rounds && device.Supports(PrecisionOf(spec))) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "spec.train.precision: device ", std::string(device.name()), " does not compute in ",
      spec.precision,
      device.name() == "cuda" ? " on this GPU (it needs compute capability 8.0): use fp16 or fp32"
                              : " on this CPU: use fp32"));
}

absl::StatusOr<std::unique_ptr<Engine>> Engine::Make(EngineOptions options) {
  std::unique_ptr<Engine> engine(new Engine(std::move(options)));
  GG_RETURN_IF_ERROR(engine->Build());
  return engine;
}

absl::Status Engine::Build() {
  GG_RETURN_IF_ERROR(CheckPrecision(spec_.train, device()));
  GG_ASSIGN_OR_RETURN(
      const std::unique_ptr<const SampleDecoder> decoder,
      SampleDecoder::Make(spec_.data, *data_.train, Split::kTrain, spec_.train.seed));
  input_ = {decoder->shape().channels, decoder->shape().height, decoder->shape().width};
  if (!spec_.model.file.empty()) GG_RETURN_IF_ERROR(LoadFile());
  GG_RETURN_IF_ERROR(MakeNetworkFor(spec_.train.batch_size));
  // Another job's checkpoint may have trained what this one freezes: only constants are known then.
  const OptimizerSpec optimizer =
      spec_.checkpoint.resume_from.empty() ? spec_.optimizer : OptimizerSpec();
  GG_ASSIGN_OR_RETURN(frozen_, FrozenWeights::Of(optimizer, device(), *network_));
  // The graph holds a second copy of the weights.
  if (!spec_.exchange.proportional_batches) file_.graph = nullptr;
  GG_ASSIGN_OR_RETURN(const HostView weights, HostView::Of(device(), stream(), arena().weights()));
  facts_ = {.data = data_.fingerprint,
            .model = ModelFingerprint(arena(), weights.values(), spec_.model),
            .model_file = file_.checksum};
  return absl::OkStatus();
}

absl::Status Engine::LoadFile() {
  GG_ASSIGN_OR_RETURN(file_, LoadModelFile(spec_.model, spec_.optimizer, input_));
  if (spec_.model.initial == "file") {
    GG_RETURN_IF_ERROR(CheckFeatureOrder(*data_.train, file_.interface.feature_names));
    GG_ASSIGN_OR_RETURN(data_, MatchClasses(o_.data, file_.interface.class_names));
  }
  data_spec_ = model::WithScalingOf(file_.interface, spec_);
  const Dataset& train = *data_.train;
  file_.graph = std::make_shared<const model::Graph>(
      model::WithAdapters(*file_.graph, {input_.channels, input_.height, input_.width},
                          train.targets > 0 ? 0 : train.classes));
  return absl::OkStatus();
}

// The file is read again, so that its weights take no memory while the job trains. By then it may be
// gone, or replaced by the job's output.
std::shared_ptr<const model::Graph> Engine::StartingModel() const {
  if (spec_.model.file.empty() || spec_.model.initial != "file") return nullptr;
  const absl::StatusOr<ModelFile> again = LoadModelFile(spec_.model, spec_.optimizer, input_);
  return again.ok() && again->checksum == file_.checksum ? again->graph : nullptr;
}

model::Interface Engine::InterfaceOfRun() const {
  const Dataset& train = *data_.train;
  model::Interface interface = model::InterfaceOfJob(
      spec_.model, data_spec_, {input_.channels, input_.height, input_.width});
  interface.is_pixels = train.encoding != RecordEncoding::kFloats;
  interface.feature_names = train.feature_names;
  interface.outputs = train.classes;
  interface.class_names = train.class_names;
  interface.task = model::TaskOf(spec_.model, train.targets > 0);
  return interface;
}

int64_t Engine::LeastBatch() const {
  return std::max(NeedsOf(spec_.model).least_batch, file_.least_batch);
}

ShareRule Engine::share_rule() const {
  // Split layers need equal batches, and proportional ones are fitted to the speeds already.
  const ExchangeSpec& exchange = spec_.exchange;
  if (AlgorithmOf(exchange.algorithm).splits_layers || exchange.proportional_batches) return {};
  const bool has_statistics = !network_->arena().buffers().empty();
  return {.least_batch = std::max(LeastBatch(), has_statistics ? kLeastNormalisedBatch : 1)};
}

absl::Status Engine::TakeShare(int64_t samples) {
  return Annotate(network_->SetBatchSize(samples),
                  absl::StrCat("planning the model for batches of ", samples));
}

absl::StatusOr<TrainingPlan> Engine::Plan(const std::vector<int64_t>& samples) const {
  return PlanEngine(spec_, *data_.train, *data_.test, samples);
}

absl::StatusOr<std::unique_ptr<Stepper>> Engine::MakeStepper(const StepperContext& context) {
  GG_RETURN_IF_ERROR(ResetOuterStateOfFrozen(spec_.optimizer, device(), stream(), arena()));
  return MakeEngineStepper({.device = o_.device,
                            .network = network_.get(),
                            .frozen = &frozen_,
                            .train = data_.train,
                            .test = data_.test,
                            .bad_records = bad_records_,
                            .on_thread_start = o_.on_thread_start,
                            .on_finished =
                                [this] {
                                  if (o_.on_finished) o_.on_finished(*network_);
                                },
                            .data = data_spec_,
                            .best = spec_.train.keep_best ? &best_ : nullptr,
                            .starting_model = [this] { return StartingModel(); }},
                           context);
}

absl::StatusOr<Recipe> Engine::RecipeFor(const model::Graph& graph) {
  return RecipeOf(spec_, file_.checksum, graph, arena());
}

absl::StatusOr<ReplicaSnapshot> Engine::Snapshot() {
  GG_ASSIGN_OR_RETURN(ReplicaCopy copy, CopyReplica(device(), *network_));
  GG_ASSIGN_OR_RETURN(Recipe recipe, RecipeFor(copy.model));
  copy.metadata = model::MetadataOf(InterfaceOfRun());
  return SnapshotOf(std::move(copy), std::move(recipe));
}

absl::Status Engine::CheckStored(const StoredReplica& stored) {
  GG_ASSIGN_OR_RETURN(const model::Graph ours, network_->Snapshot());
  GG_RETURN_IF_ERROR(ReadReplica(stored, ours).status());
  GG_ASSIGN_OR_RETURN(const Recipe recipe, RecipeFor(ours));
  return CheckModel(stored, recipe);
}

absl::StatusOr<std::vector<std::string>> Engine::Restore(const StoredReplica& stored,
                                                         uint64_t& updates) {
  GG_ASSIGN_OR_RETURN(const model::Graph ours, network_->Snapshot());
  GG_ASSIGN_OR_RETURN(const Recipe recipe, RecipeFor(ours));
  GG_RETURN_IF_ERROR(Annotate(CheckModel(stored, recipe), "spec.checkpoint.resume_from"));
  GG_ASSIGN_OR_RETURN(ReplicaCopy copy, ReadReplica(stored, ours));
  GG_RETURN_IF_ERROR(CheckClassOrder(copy, *data_.train));
  std::vector<std::string> changes =
      AdaptOptimizerState(stored.recipe, recipe, arena().state_count(), copy.optimizer, updates);
  // A job cannot change within a run, so its own checkpoints need no recipe.
  if (!stored.of_this_run) {
    for (std::string& note : ChangedInputs(stored.recipe, recipe))
      changes.push_back(std::move(note));
  }
  if (!copy.now_constant.empty()) {
    changes.push_back(absl::StrCat(
        "these tensors of the checkpoint are constants in this release and return to the values of "
        "the model file, so the loss may rise at first: ",
        FirstNames(copy.now_constant, kMaxTensorsNamed)));
  }
  GG_RETURN_IF_ERROR(RestoreReplica(copy, device(), *network_));
  return changes;
}

absl::StatusOr<model::TrainedModel> Engine::Exported() const {
  GG_ASSIGN_OR_RETURN(model::Graph graph, network_->Snapshot());
  return model::TrainedModel{model::WithoutAdapters(std::move(graph)), InterfaceOfRun(),
                             file_.ending};
}

absl::Status Engine::CheckOutput() {
  GG_ASSIGN_OR_RETURN(const model::TrainedModel untrained, Exported());
  return gg::CheckOutput(untrained, spec_.model.output, spec_.model.bare);
}

absl::Status Engine::WriteOutput(const std::string& path) {
  GG_ASSIGN_OR_RETURN(const model::TrainedModel trained, Exported());
  return WriteFinalModel(trained, path, spec_.model.bare);
}

absl::Status Engine::FitBatchToSpeed(Clock& clock,
                                     const std::function<absl::Status()>& may_continue,
                                     const ChooseBatch& choose) {
  const SampleLoaderOptions load = {
      .spec = data_spec_, .seed = spec_.train.seed, .bad_records = bad_records_};
  GG_ASSIGN_OR_RETURN(const double speed,
                      MeasureSpeed(device(), *network_, *data_.train, load, clock, may_continue));
  GG_ASSIGN_OR_RETURN(const int64_t size, choose(speed, LeastBatch()));
  return MakeNetworkFor(size);
}

absl::Status Engine::MakeNetworkFor(int64_t batch_size) {
  GG_ASSIGN_OR_RETURN(network_, MakeNetwork(device(), {.model = spec_.model,
                                                       .graph = file_.graph,
                                                       .input = input_,
                                                       .classes = data_.train->classes,
                                                       .batch_size = batch_size,
                                                       .seed = spec_.train.seed,
                                                       .rank = o_.rank,
                                                       .precision = PrecisionOf(spec_.train)}));
  return absl::OkStatus();
}

}  // namespace gg
