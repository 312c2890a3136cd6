// SPDX-License-Identifier: Apache-2.0
#include "proto/codec/job_spec_codec.h"

#include <map>
#include <string>
#include <utility>

#include "core/spec/choices.h"
#include "core/spec/script_rules.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

// The fields of each section, once for both directions: X(field) for a single value, L(field) for a
// list.
#define GG_MODEL_FIELDS(X, L) \
  X(name)                     \
  L(hidden)                   \
  X(dropout) X(file) X(initial) X(checksum) X(loss) X(label_smoothing) X(output) X(upload) X(bare)
#define GG_DATA_FIELDS(X, L) \
  X(format)                  \
  X(path)                    \
  X(test_path)               \
  X(holdout)                 \
  X(exchange)                \
  X(limit_train)             \
  X(limit_test)              \
  X(subset)                  \
  L(shape)                   \
  X(classes)                 \
  X(train_samples)           \
  X(test_samples)            \
  X(memory_mib)              \
  X(cache_mib)               \
  X(threads)                 \
  X(bad_records)             \
  L(answer_columns)          \
  L(ignored_columns)         \
  X(split_column)            \
  X(max_bad_records) X(task) X(label_separator) X(encoding) L(target_mean) L(target_stddev)
#define GG_TRANSFORM_FIELDS(X, L) \
  X(preset)                       \
  L(resize)                       \
  L(center_crop)                  \
  L(random_resized_crop)          \
  L(crop_scale)                   \
  L(crop_ratio)                   \
  L(random_crop)                  \
  L(padding)                      \
  X(flip)                         \
  L(color_jitter)                 \
  X(grayscale)
#define GG_OPTIMIZER_FIELDS(X, L) \
  X(name)                         \
  X(momentum)                     \
  X(weight_decay)                 \
  X(nesterov) X(beta1) X(beta2) X(epsilon) X(trust_coefficient) X(clip_norm) X(clip_value)
#define GG_LEARNING_RATE_FIELDS(X, L) \
  X(base)                             \
  X(policy)                           \
  X(gamma)                            \
  X(step_epochs) L(milestones) X(power) X(floor) X(warmup_epochs) X(scaling) X(max_scaled)
#define GG_EXCHANGE_FIELDS(X, L) \
  X(algorithm)                   \
  X(schedule)                    \
  X(rotate)                      \
  X(payload)                     \
  X(overlap)                     \
  X(average_every)               \
  X(deadline_seconds)            \
  X(bucket_bytes)                \
  X(final_average)               \
  X(period)                      \
  X(local_from_epoch)            \
  X(collective)                  \
  X(collective_seconds)          \
  X(graph_file)                  \
  X(topology)                    \
  X(encoding)                    \
  X(topk_share)                  \
  X(push_probability)            \
  X(elastic_beta)                \
  X(asynchronous)                \
  X(fragments)                   \
  X(tune)                        \
  X(outer_optimizer)             \
  X(outer_learning_rate)         \
  X(outer_momentum)              \
  X(max_loss_gap)                \
  X(group_size)                  \
  X(partners)                    \
  X(staleness_bound) X(norm_limit) X(quarantine_after) X(proportional_batches) X(adaptive_deadline)
#define GG_TRAIN_FIELDS(X, L) \
  X(epochs)                   \
  X(max_steps)                \
  X(batch_size)               \
  X(seed)                     \
  X(evaluate_every_epochs) X(deterministic) X(precision) X(loss_scale) X(cuda_graphs) X(keep_best)
#define GG_WORKERS_FIELDS(X, L) \
  X(min)                        \
  X(max)                        \
  X(threads)                    \
  X(device)                     \
  X(transport)                  \
  X(start_timeout_seconds)      \
  X(lost) X(min_left) X(stragglers) X(straggler_factor) X(partition) X(max_seconds) X(dedicated)
#define GG_CHECKPOINT_FIELDS(X, L) \
  X(folder)                        \
  X(every_epochs)                  \
  X(every_steps)                   \
  X(keep)                          \
  X(resume_from)                   \
  X(restarts) X(replicas) X(upload) X(wait_seconds) X(resume_job) X(save_wait_seconds) X(time_share)
#define GG_SCRIPT_FIELDS(X, L) \
  L(command)                   \
  X(directory)                 \
  X(step_timeout_seconds)      \
  X(processes) X(ddp) X(archive) X(mismatch) X(setup) L(secrets)

#define GG_WRITE_ONE(field) to->set_##field(from.field);
#define GG_WRITE_LIST(field) to->mutable_##field()->Assign(from.field.begin(), from.field.end());
#define GG_READ_ONE(field) \
  if (from.has_##field()) to->field = from.field();
#define GG_READ_LIST(field) \
  if (from.field##_size() > 0) to->field.assign(from.field().begin(), from.field().end());

#define GG_SECTION(Type, FIELDS)               \
  void Write(const Type& from, v1::Type* to) { \
    FIELDS(GG_WRITE_ONE, GG_WRITE_LIST)        \
  }                                            \
  void Read(const v1::Type& from, Type* to) {  \
    FIELDS(GG_READ_ONE, GG_READ_LIST)          \
  }

GG_SECTION(ModelSpec, GG_MODEL_FIELDS)
GG_SECTION(DataSpec, GG_DATA_FIELDS)
GG_SECTION(TransformSpec, GG_TRANSFORM_FIELDS)
GG_SECTION(OptimizerSpec, GG_OPTIMIZER_FIELDS)
GG_SECTION(LearningRateSpec, GG_LEARNING_RATE_FIELDS)
GG_SECTION(ExchangeSpec, GG_EXCHANGE_FIELDS)
GG_SECTION(TrainSpec, GG_TRAIN_FIELDS)
GG_SECTION(WorkersSpec, GG_WORKERS_FIELDS)
GG_SECTION(CheckpointSpec, GG_CHECKPOINT_FIELDS)
GG_SECTION(ScriptSpec, GG_SCRIPT_FIELDS)

// A single value travels in the plain field, which every release reads.
void WriteStatistics(const DataSpec& from, v1::DataSpec* to) {
  if (from.mean.size() == 1) {
    to->set_mean(from.mean[0]);
  } else {
    to->mutable_channel_mean()->Assign(from.mean.begin(), from.mean.end());
  }
  if (from.stddev.size() == 1) {
    to->set_stddev(from.stddev[0]);
  } else {
    to->mutable_channel_stddev()->Assign(from.stddev.begin(), from.stddev.end());
  }
}
void ReadStatistics(const v1::DataSpec& from, DataSpec* to) {
  if (from.channel_mean_size() > 0) {
    to->mean.assign(from.channel_mean().begin(), from.channel_mean().end());
  } else if (from.has_mean()) {
    to->mean = {from.mean()};
  }
  if (from.channel_stddev_size() > 0) {
    to->stddev.assign(from.channel_stddev().begin(), from.channel_stddev().end());
  } else if (from.has_stddev()) {
    to->stddev = {from.stddev()};
  }
}

template <typename Value>
void WriteMap(const std::map<std::string, Value>& from,
              google::protobuf::Map<std::string, Value>* to) {
  to->insert(from.begin(), from.end());
}
template <typename Value>
std::map<std::string, Value> ReadMap(const google::protobuf::Map<std::string, Value>& from) {
  return {from.begin(), from.end()};
}

}  // namespace

v1::JobSpec ToProto(const JobSpec& spec) {
  v1::JobSpec proto;
  proto.set_name(spec.name);
  WriteMap(spec.labels, proto.mutable_labels());
  Write(spec.model, proto.mutable_model());
  Write(spec.data, proto.mutable_data());
  WriteStatistics(spec.data, proto.mutable_data());
  Write(spec.data.transform, proto.mutable_data()->mutable_transform());
  Write(spec.optimizer, proto.mutable_optimizer());
  WriteMap(spec.optimizer.weight_decays, proto.mutable_optimizer()->mutable_weight_decays());
  WriteMap(spec.optimizer.rate_factors, proto.mutable_optimizer()->mutable_rate_factors());
  Write(spec.learning_rate, proto.mutable_learning_rate());
  Write(spec.exchange, proto.mutable_exchange());
  Write(spec.train, proto.mutable_train());
  Write(spec.workers, proto.mutable_workers());
  Write(spec.checkpoint, proto.mutable_checkpoint());
  if (spec.script != ScriptSpec()) {
    Write(spec.script, proto.mutable_script());
    WriteMap(spec.script.env, proto.mutable_script()->mutable_env());
  }
  for (std::string& path : ChosenFields(spec)) proto.add_chosen(std::move(path));
  return proto;
}

JobSpec FromProto(const v1::JobSpec& proto) {
  JobSpec spec;
  spec.name = proto.name();
  spec.labels = ReadMap(proto.labels());
  Read(proto.model(), &spec.model);
  Read(proto.data(), &spec.data);
  ReadStatistics(proto.data(), &spec.data);
  Read(proto.data().transform(), &spec.data.transform);
  Read(proto.optimizer(), &spec.optimizer);
  spec.optimizer.weight_decays = ReadMap(proto.optimizer().weight_decays());
  spec.optimizer.rate_factors = ReadMap(proto.optimizer().rate_factors());
  Read(proto.learning_rate(), &spec.learning_rate);
  Read(proto.exchange(), &spec.exchange);
  Read(proto.train(), &spec.train);
  Read(proto.workers(), &spec.workers);
  Read(proto.checkpoint(), &spec.checkpoint);
  Read(proto.script(), &spec.script);
  spec.script.env = ReadMap(proto.script().env());
  for (const std::string& path : proto.chosen()) SetChosen("spec." + path, true, &spec);
  return spec;
}

v1::JobSpec UpgradeStoredSpec(const v1::JobSpec& stored) {
  constexpr char kTimeout[] = "spec.script.step_timeout_seconds";
  JobSpec spec = FromProto(stored);
  const v1::ScriptSpec& script = stored.script();
  if (script.use_job_seed()) SetChosen("spec.train.seed", true, &spec);
  if (script.step_gaps()) SetChosen("spec.exchange.adaptive_deadline", true, &spec);
  if (script.use_step_timeout()) SetChosen(kTimeout, true, &spec);
  if (spec.script.ddp) {
    spec.exchange.algorithm = DdpAlgorithm();
    if (!IsChosen(spec, kTimeout))
      spec.script.step_timeout_seconds = ScriptSpec().step_timeout_seconds;
  }
  // The tuner was free to replace any overlap that the job did not list.
  const bool has_fixed_overlap = IsChosen(spec, "spec.exchange.overlap");
  ChooseChangedFields(&spec);
  if (spec.exchange.tune == "auto") SetChosen("spec.exchange.overlap", has_fixed_overlap, &spec);
  for (const std::string& name : stored.exchange().tune_except())
    SetChosen("spec.exchange." + name, true, &spec);
  return ToProto(spec);
}

v1::ExchangeTuning ToProto(const ExchangeTuning& tuning) {
  v1::ExchangeTuning proto;
  proto.mutable_shares()->Assign(tuning.shares.begin(), tuning.shares.end());
  proto.set_overlap(tuning.overlap);
  proto.set_encoding(tuning.encoding);
  proto.set_fragments(tuning.fragments);
  proto.set_period(tuning.period);
  proto.set_ring_paused(tuning.ring_paused);
  proto.set_partners(tuning.partners);
  proto.set_algorithm(tuning.algorithm);
  proto.set_payload(tuning.payload);
  return proto;
}

ExchangeTuning FromProto(const v1::ExchangeTuning& proto) {
  return {.shares = {proto.shares().begin(), proto.shares().end()},
          .overlap = proto.overlap(),
          .encoding = proto.encoding(),
          .fragments = proto.fragments(),
          .period = proto.period(),
          .ring_paused = proto.ring_paused(),
          .partners = proto.partners(),
          .algorithm = proto.algorithm(),
          .payload = proto.payload()};
}

}  // namespace gg
