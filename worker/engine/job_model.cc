// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/job_model.h"

#include <algorithm>
#include <utility>

#include "core/rng.h"
#include "core/spec/model_needs.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "worker/data/sample_decoder.h"
#include "worker/engine/final_model.h"
#include "worker/engine/fingerprint.h"
#include "worker/job/job_device.h"

namespace gg {
namespace {

// Whether a worker of release 0.1.0 would read the same files and silently train on other inputs.
bool NeedsTransforms(const DataSpec& data) {
  return data.transform != TransformSpec() || data.mean.size() > 1 || data.stddev.size() > 1 ||
         data.exchange == "epoch";
}

}  // namespace

JobModel::JobModel(const JobSpec& spec, OpenedData data, Device& device, Rank rank)
    : spec_(spec), data_(std::move(data)), device_(&device), rank_(rank) {}

absl::StatusOr<JobModel> JobModel::Make(const JobSpec& spec, OpenedData data, Device& device,
                                        Rank rank) {
  GG_RETURN_IF_ERROR(CheckPrecision(spec.train, device));
  JobModel made(spec, std::move(data), device, rank);
  GG_ASSIGN_OR_RETURN(
      const std::unique_ptr<const SampleDecoder> decoder,
      SampleDecoder::Make(spec.data, *made.data_.train, Split::kTrain, spec.train.seed));
  made.input_ = {decoder->shape().channels, decoder->shape().height, decoder->shape().width};
  if (!spec.model.file.empty()) {
    GG_ASSIGN_OR_RETURN(made.file_, LoadModelFile(spec.model, spec.optimizer, made.input_));
  }
  GG_RETURN_IF_ERROR(made.MakeAnew(spec.train.batch_size));
  // Another job's checkpoint may have trained what this one freezes: only constants are known then.
  const OptimizerSpec optimizer =
      spec.checkpoint.resume_from.empty() ? spec.optimizer : OptimizerSpec();
  GG_ASSIGN_OR_RETURN(made.frozen_, FrozenWeights::Of(optimizer, device, *made.network_));
  // Of its weights no second copy is kept for long where the network is not made anew.
  if (!spec.exchange.proportional_batches) made.file_.graph = nullptr;
  return made;
}

absl::Status JobModel::MakeAnew(int64_t batch_size) {
  GG_ASSIGN_OR_RETURN(network_, MakeNetwork(*device_, {.model = spec_.model,
                                                       .graph = file_.graph,
                                                       .input = input_,
                                                       .classes = data_.train->classes,
                                                       .batch_size = batch_size,
                                                       .seed = spec_.train.seed,
                                                       .rank = rank_,
                                                       .precision = PrecisionOf(spec_.train)}));
  return absl::OkStatus();
}

int64_t JobModel::least_batch() const {
  return std::max(NeedsOf(spec_.model).least_batch, file_.least_batch);
}

absl::Status JobModel::Describe(gossipgrad::v1::Prepared* prepared) {
  prepared->set_data_fingerprint(data_.fingerprint);
  prepared->set_model_file_checksum(file_.checksum);
  const ParamArena& arena = network_->arena();
  GG_ASSIGN_OR_RETURN(const HostView weights,
                      HostView::Of(*device_, network_->stream(), network_->arena().weights()));
  prepared->set_model_fingerprint(ModelFingerprint(arena, weights.values(), spec_.model) ^
                                  (NeedsTransforms(spec_.data) ? StableHash("transforms") : 0));
  prepared->set_parameter_count(arena.parameter_count());
  return absl::OkStatus();
}

absl::StatusOr<model::Graph> JobModel::Exported() const {
  GG_ASSIGN_OR_RETURN(model::Graph graph, network_->Snapshot());
  graph.class_names = data_.train->class_names;
  return graph;
}

absl::Status JobModel::CheckOutput() const {
  GG_ASSIGN_OR_RETURN(const model::Graph untrained, Exported());
  return gg::CheckOutput(untrained, spec_.model.output);
}

absl::Status JobModel::WriteOutput() const {
  GG_ASSIGN_OR_RETURN(const model::Graph trained, Exported());
  return WriteFinalModel(trained, spec_.model.output);
}

}  // namespace gg
