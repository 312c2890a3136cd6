// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/methods.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <memory>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/rng.h"
#include "core/schedule/hybrid_groups.h"
#include "core/schedule/schedule.h"
#include "core/shares.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/exchange/fresh.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange/signs.h"
#include "core/spec/exchange_rules.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "ggctl/simulator/fabric.h"
#include "ggctl/simulator/timeline.h"

namespace gg::simulator {
namespace {

constexpr double kPacedBytes = 16 << 10;  // worker/exchange/README.md#pacing
constexpr Window kBlocking = {}, kWholeRound = {.before_end = 1};

// From the end of a bucket's backward pass to the start of its next forward pass.
Window LayerwiseWindow(const ProfileBlock& bucket) {
  return {.before_end = (1 - kForwardShare) * bucket.work_before,
          .after_start = kForwardShare * bucket.work_before};
}

int64_t StragglersAmong(const Cluster& cluster, int workers) {
  return cluster.straggler_count + std::llround(cluster.straggler_share * workers);
}

// Plays one method. Each public method is called at most once, and is followed by Finish().
class MethodRun {
 public:
  MethodRun(const Cluster& cluster, JobSpec job, int workers, uint64_t seed)
      : cluster_(cluster),
        model_(cluster.model),
        job_(std::move(job)),
        spec_(job_.exchange),
        workers_(workers),
        seed_(seed),
        batch_(cluster.global_batch > 0 ? (cluster.global_batch + workers - 1) / workers
                                        : cluster.batch_size),
        stragglers_(StragglersAmong(cluster, workers)),
        fabric_(cluster.network, workers) {
    out_.algorithm = spec_.algorithm;
    out_.workers = workers;
    out_.samples_per_step =
        static_cast<double>(cluster.global_batch > 0 ? cluster.global_batch : batch_ * workers);
    out_.compute_seconds = cluster.sample_seconds * out_.samples_per_step / workers;
    const double healthy = cluster.sample_seconds * static_cast<double>(batch_);
    step_times_.assign(workers, healthy);
    std::fill_n(step_times_.begin(), stragglers_, healthy * cluster.straggler_slowdown);
    Rng(seed, "simulate/stragglers").Shuffle(absl::MakeSpan(step_times_));
    if (stragglers_ > 0 && MayShareBySpeed(job_)) ShareBySpeed();
  }

  absl::Status AllReduce() { return AverageGradients({{.values = model_.values()}}); }
  absl::Status AllReduceLayerwise() { return AverageGradients(Buckets(model_.blocks)); }

  absl::Status ReduceScatter() {
    const std::vector<ProfileBlock> buckets = Buckets(model_.blocks);
    for (const ProfileBlock& bucket : buckets) {
      GG_RETURN_IF_ERROR(
          Add(Encoded(bucket.values, Collective::kReduceScatter), LayerwiseWindow(bucket)));
    }
    for (auto bucket = buckets.rbegin(); bucket != buckets.rend(); ++bucket) {
      GG_RETURN_IF_ERROR(Add({Collective::kAllGather, bucket->values, spec_.collective},
                             LayerwiseWindow(*bucket)));
      collectives_.back().follows = true;
    }
    return AverageGradients({});
  }

  absl::Status Hybrid() {
    HybridModel dense = {.layers = {}, .parameters = model_.parameters};
    for (const ProfileBlock& block : model_.blocks) {
      if (block.dense) dense.layers.emplace_back(*block.dense).rows *= batch_;
    }
    const auto wanted = static_cast<int>(cluster_.exchange.group_size);
    const HybridGroups groups =
        wanted > 0 ? HybridGroupsOf(dense, workers_, wanted) : BestHybridGroups(dense, workers_);
    const int size = std::ranges::count(groups.split, true) > 0 ? groups.size : 1;
    out_.group_size = size;

    ComputeTimes compute = Compute(1);
    compute.group = size;
    std::vector<ProfileBlock> whole;
    size_t index = 0;
    for (const ProfileBlock& block : model_.blocks) {
      if (!block.dense || !groups.split[index++]) {
        whole.push_back(block);
        continue;
      }
      const DenseLayer& layer = dense.layers[index - 1];
      const auto inputs = static_cast<double>(layer.rows * layer.inputs);
      const double outputs = static_cast<double>(layer.rows * layer.outputs) / size;
      for (const double values : {inputs, outputs, outputs, layer.input_gradient ? inputs : 0}) {
        if (values == 0) continue;
        const CollectiveCost cost = fabric_.AllToAll(size, values * sizeof(float));
        compute.blocked += cost.seconds();
        Count(cost.bytes, cost.messages);
      }
      Collective slices = Encoded((block.values + size - 1) / size);
      slices.members = workers_ / size;
      slices.stride = size;
      GG_RETURN_IF_ERROR(Add(slices, LayerwiseWindow(block)));
    }
    for (const ProfileBlock& bucket : Buckets(whole)) {
      GG_RETURN_IF_ERROR(Add(Encoded(bucket.values), LayerwiseWindow(bucket)));
    }
    std::ranges::stable_sort(collectives_, std::greater(), [](const CollectiveTransfer& transfer) {
      return transfer.window.before_end;
    });
    // The only group has the only copy of each slice.
    if (size == workers_) lost_per_failure_ = cluster_.failures.checkpoint_interval / 2;
    out_.every_step = true;
    return PlayAll(compute, 1);
  }

  absl::Status PeriodicAverage() {
    return AverageModels(2 * model_.values() + model_.buffers, period_, kBlocking);
  }

  absl::Status LocalSgd() {
    const bool overlaps = spec_.fragments > 1 && spec_.overlap != "none";
    return AverageModels(Fragment(PayloadParts() * model_.values() + model_.buffers),
                         period_ / static_cast<double>(spec_.fragments),
                         overlaps ? kWholeRound : kBlocking);
  }

  absl::Status Cocod() {
    if (spec_.proportional_batches) Rebalance();
    return AverageModels(model_.values(), period_, kWholeRound);
  }

  absl::Status SignMean() {
    const int owners = SignOwners(workers_);
    const double strip = SignBytes(static_cast<double>(model_.values())) /
                         static_cast<double>(spec_.fragments) / owners;
    // An owner's link is as full as if all were owners of such a strip.
    const CollectiveCost hop = fabric_.AllToAll(workers_, strip);
    const double of_worker = 2.0 * owners / workers_;
    collectives_.push_back(
        {kWholeRound,
         {2 * hop.busy, 2 * hop.latency, of_worker * hop.bytes, of_worker * hop.messages}});
    out_.every_step = spec_.fragments == 1;
    return PlayAll(Compute(1), 1);
  }

  absl::Status GossipGrad() {
    const int64_t values = PayloadParts() * model_.values();
    const bool blocking = spec_.overlap == "none";
    if (spec_.fragments > 1 || period_ > 1) {
      return Gossip({{.values = Fragment(values)}}, 1, blocking ? &kBlocking : &kWholeRound);
    }
    out_.every_step = true;
    if (IsFresh()) return Gossip(Buckets(model_.blocks), PayloadParts(), nullptr);
    return Gossip(Buckets(model_.blocks, PayloadParts()), PayloadParts(),
                  blocking                  ? &kBlocking
                  : spec_.overlap == "step" ? &kWholeRound
                                            : nullptr);
  }

  absl::Status Sgp() {
    out_.every_step = true;
    return Gossip({{.values = model_.values()}}, 1,
                  spec_.overlap == "step" ? &kWholeRound : &kBlocking);
  }

  absl::Status DPsgd() {
    std::vector<Flow> flows;
    for (const int offset : {1, workers_ - 1}) {
      for (Rank rank = 0; rank < workers_; ++rank)
        flows.push_back({rank, (rank + offset) % workers_});
      if (workers_ == 2) break;
    }
    fabric_.Share(flows);
    out_.every_step = true;
    PlayWith({.flows = [&](uint64_t) { return flows; }}, Compute(1), Buckets(model_.blocks), 1,
             &kWholeRound, /*hops=*/workers_ / 2.0);
    return absl::OkStatus();
  }

  absl::Status AdPsgd() { return RunFree(model_.values(), 2, 1); }
  absl::Status GoSgd() { return RunFree(model_.values(), 1, spec_.push_probability); }

  absl::Status Easgd() {
    if (!spec_.asynchronous) {
      return AverageModels(model_.values(), period_, {.before_end = 1 / period_});
    }
    averages_on_failure_ = true;
    CollectiveCost cost = fabric_.AllToAll(workers_, WireSize(model_.values()) / workers_);
    // Requests and replies.
    cost = {2 * cost.busy, 2 * cost.latency, 2 * cost.bytes, 2 * cost.messages};
    RunFreeAt(cost, 1 / period_);
    return absl::OkStatus();
  }

  absl::Status None() {
    out_.step_seconds = std::ranges::max(step_times_);
    return absl::OkStatus();
  }

  // Adds average_every and failures.
  absl::StatusOr<Prediction> Finish() {
    // Of weights, momentum and buffers.
    GG_ASSIGN_OR_RETURN(
        const CollectiveCost exact,
        fabric_.Cost({Collective::kAllReduce, 2 * model_.values() + model_.buffers, "ring"}));
    if (workers_ > 1 && spec_.average_every > 0 && IsUsed(spec_, "spec.exchange.average_every")) {
      const auto every = static_cast<double>(spec_.average_every);
      // It waits for the slowest, also in a method that otherwise waits for nobody.
      const double waiting = PlayCollectives(Compute(every), {{kBlocking, exact}});
      out_.step_seconds = std::max(out_.step_seconds + exact.seconds() / every, waiting / every);
      Count(exact.bytes / every, exact.messages / every);
    }
    const FailureSpec& failures = cluster_.failures;
    if (failures.host_mtbf > 0) {
      // One view without the host, and one when it is back.
      const double lost =
          lost_per_failure_ + 2 * (failures.regroup + (averages_on_failure_ ? exact.seconds() : 0));
      const double hosts = std::ceil(static_cast<double>(workers_) / fabric_.per_host());
      const double slowdown = 1 + lost * hosts / failures.host_mtbf;
      out_.step_seconds *= slowdown;
      out_.failure_share = 1 - 1 / slowdown;
    }
    return out_;
  }

 private:
  bool IsFresh() const { return plan_.fresh_workers > 0; }
  int64_t PayloadParts() const { return plan_.payload == Payload::kWeightsAndMomentum ? 2 : 1; }
  int64_t Fragment(int64_t values) const {
    return (values + spec_.fragments - 1) / spec_.fragments;
  }

  double WireSize(int64_t values) const {
    return EncodedBytes(spec_.encoding, spec_.topk_share, values);
  }

  std::vector<ProfileBlock> Buckets(const std::vector<ProfileBlock>& blocks,
                                    int64_t parts = 1) const {
    return BucketsOf(blocks, spec_.bucket_bytes / (parts * int64_t{sizeof(float)}));
  }

  Collective Encoded(int64_t values, Collective::Op op = Collective::kAllReduce) const {
    return {op, values, spec_.collective, spec_.encoding};
  }

  ComputeTimes Compute(double steps) const {
    ComputeTimes compute = {step_times_, cluster_.spread / std::sqrt(steps), seed_};
    for (double& seconds : compute.mean) seconds *= steps;
    return compute;
  }

  // Divides a step's samples as the workers do.
  void ShareBySpeed() {
    const double fastest = std::ranges::min(step_times_);
    std::vector<int64_t> shares;
    shares.reserve(step_times_.size());
    for (const double seconds : step_times_) {
      shares.push_back(
          std::max<int64_t>(1, std::llround(ExchangeTuning::kFullShare * fastest / seconds)));
    }
    const std::vector<int64_t> samples =
        SamplesOfStep({.global_batch = cluster_.global_batch, .least_batch = 1},
                      std::vector<int64_t>(workers_, batch_), shares);
    for (Rank rank = 0; rank < workers_; ++rank)
      step_times_[rank] *= static_cast<double>(samples[rank]) / static_cast<double>(batch_);
    out_.samples_per_step = static_cast<double>(std::reduce(samples.begin(), samples.end()));
    out_.compute_seconds = cluster_.sample_seconds * out_.samples_per_step / workers_;
  }

  // Fast workers take over samples until all need the same time.
  void Rebalance() {
    double speed = 0;
    for (const double seconds : step_times_) speed += 1 / seconds;
    step_times_.assign(workers_, workers_ / speed);
  }

  void Count(double bytes, double messages) {
    out_.bytes_per_step += bytes;
    out_.messages_per_step += messages;
  }

  absl::Status Add(const Collective& collective, Window window) {
    GG_ASSIGN_OR_RETURN(const CollectiveCost cost, fabric_.Cost(collective));
    collectives_.push_back({window, cost});
    return absl::OkStatus();
  }

  // Rounds of `steps` steps, with the collectives that were added.
  absl::Status PlayAll(const ComputeTimes& compute, double steps) {
    out_.step_seconds = PlayCollectives(compute, collectives_) / steps;
    for (const CollectiveTransfer& transfer : collectives_) {
      Count(transfer.cost.bytes / steps, transfer.cost.messages / steps);
    }
    // The others work on until their next collective, and then repeat a step.
    const double working = (steps - 1) / 2 * out_.step_seconds;
    lost_per_failure_ += std::max(0.0, cluster_.failures.detection - working) + out_.step_seconds;
    averages_on_failure_ = true;
    return absl::OkStatus();
  }

  absl::Status AverageGradients(const std::vector<ProfileBlock>& buckets) {
    for (const ProfileBlock& bucket : buckets) {
      GG_RETURN_IF_ERROR(Add(Encoded(bucket.values), LayerwiseWindow(bucket)));
    }
    out_.every_step = true;
    return PlayAll(Compute(1), 1);
  }

  absl::Status AverageModels(int64_t values, double steps, Window window) {
    GG_RETURN_IF_ERROR(Add(Encoded(values), window));
    return PlayAll(Compute(steps), steps);
  }

  // The flows of a schedule's step.
  std::vector<Flow> FlowsOf(const PartnerSchedule& schedule, uint64_t step) const {
    const std::vector<Partners> table = schedule.Table(step);
    std::vector<Flow> flows(workers_);
    for (Rank rank = 0; rank < workers_; ++rank) flows[rank] = {rank, table[rank].send_to};
    fabric_.Share(flows);
    return flows;
  }

  // Schedule hierarchical: adds the average inside the groups, as far as the backward pass does not
  // hide it.
  absl::Status JoinGroups(ComputeTimes& compute, ScheduleOptions& options) {
    const int size = spec_.topology == "rack" ? fabric_.per_rack() : fabric_.per_host();
    if (workers_ % size != 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("schedule hierarchical needs equal groups, but a ", spec_.topology, " has ",
                       size, " workers"));
    }
    for (Rank rank = 0; rank < workers_; ++rank)
      options.places.push_back(absl::StrCat(rank / size));
    const double step = std::ranges::min(step_times_);
    double done = -step;  // from the end of the backward pass
    for (const ProfileBlock& bucket : Buckets(model_.blocks)) {
      GG_ASSIGN_OR_RETURN(
          const CollectiveCost cost,
          fabric_.Cost({Collective::kAllReduce, bucket.values, spec_.collective, "fp32", size}));
      done = std::max(done, -LayerwiseWindow(bucket).before_end * step) + cost.seconds();
      Count(cost.bytes, cost.messages);
    }
    compute.group = size;
    compute.blocked = std::max(0.0, done);
    averages_on_failure_ = true;
    return absl::OkStatus();
  }

  absl::Status Gossip(const std::vector<ProfileBlock>& buckets, int64_t parts,
                      const Window* window) {
    ComputeTimes compute = Compute(period_);
    ScheduleOptions options = {.size = workers_, .seed = seed_, .rotate = spec_.rotate};
    if (plan_.grouped) GG_RETURN_IF_ERROR(JoinGroups(compute, options));
    GG_ASSIGN_OR_RETURN(const std::unique_ptr<PartnerSchedule> schedule,
                        MakeSchedule(spec_.schedule, options));
    const int cycle = std::max(1, schedule->round_length());
    const double factor =
        fabric_.SwitchFactor(spec_.schedule == "ring" ? 1 : cycle, !plan_.algorithm->push_sum);
    const auto flows = [&](uint64_t round) {
      // The first cycle is the only one that is never rotated.
      std::vector<Flow> shared = FlowsOf(*schedule, cycle + round);
      for (Flow& flow : shared) flow.seconds_per_byte *= factor;
      return shared;
    };
    PlayWith({flows, cycle}, compute, buckets, parts, window, /*hops=*/cycle);
    return absl::OkStatus();
  }

  // Each bucket's weights and moments travel during the step. Its update follows the step, to one
  // partner after another, over links like the first one's.
  std::vector<PartnerTransfer> FreshTransfers(const std::vector<ProfileBlock>& buckets) const {
    const FreshBytes bytes = FreshBytesOf(spec_.encoding);
    std::vector<PartnerTransfer> transfers;
    for (const bool is_update : {false, true}) {
      for (const ProfileBlock& bucket : buckets) {
        // The link carries other buckets while one is under way, so only the last waits for that.
        const double relay = is_update && &bucket == &buckets.back() ? cluster_.network.latency : 0;
        for (int64_t partner = 0; partner < plan_.partners; ++partner) {
          transfers.push_back(
              {is_update ? kBlocking : kWholeRound,
               (is_update ? bytes.update : bytes.state) * static_cast<double>(bucket.values),
               cluster_.network.message_overhead + (partner > 0 ? relay : 0)});
        }
      }
    }
    return transfers;
  }

  // Without `window`, each bucket has its own. A stall reaches all workers after `hops` rounds.
  void PlayWith(PartnerPattern pattern, const ComputeTimes& compute,
                const std::vector<ProfileBlock>& buckets, int64_t parts, const Window* window,
                double hops) {
    std::vector<PartnerTransfer> transfers;
    double bytes = 0;
    for (const ProfileBlock& bucket : buckets) {
      transfers.push_back({window != nullptr ? *window : LayerwiseWindow(bucket),
                           WireSize(parts * bucket.values), cluster_.network.message_overhead});
      bytes += transfers.back().bytes;
    }
    pattern.paced = !plan_.algorithm->push_sum && bytes >= kPacedBytes;
    if (IsFresh()) transfers = FreshTransfers(buckets);
    // Further partners follow the update one by one, over links like the first one's.
    for (int64_t partner = 1; partner < plan_.partners && !IsFresh(); ++partner) {
      transfers.push_back(
          {kBlocking, bytes, cluster_.network.message_overhead + cluster_.network.latency});
    }
    bytes = 0;
    for (const PartnerTransfer& transfer : transfers) bytes += transfer.bytes;
    const double round = PlayPartners(compute, pattern, transfers);
    out_.step_seconds = round / period_;
    const auto flows = static_cast<double>(
        std::ranges::count_if(pattern.flows(0), [](const Flow& flow) { return flow.to >= 0; }));
    const double per_step = flows / workers_ / period_;
    Count(per_step * bytes, per_step * static_cast<double>(transfers.size()));
    out_.saturated = round - std::ranges::max(compute.mean) > spec_.deadline_seconds;
    const double stall = std::min(cluster_.failures.detection, spec_.deadline_seconds);
    lost_per_failure_ = std::max(0.0, stall - hops * round);
  }

  // Nobody waits. An exchange with a random partner is `messages` messages of `values`.
  absl::Status RunFree(int64_t values, double messages, double per_step) {
    GG_ASSIGN_OR_RETURN(const std::unique_ptr<PartnerSchedule> pairs,
                        MakeSchedule("random", {.size = workers_, .seed = seed_}));
    CollectiveCost cost = {.bytes = messages * WireSize(values), .messages = messages};
    for (const Flow& flow : FlowsOf(*pairs, 0)) {
      cost.busy = std::max(cost.busy, cost.bytes * flow.seconds_per_byte);
      // A push expects no reply.
      if (messages > 1) cost.latency = std::max(cost.latency, messages * flow.latency);
    }
    cost.busy += messages * cluster_.network.message_overhead;
    RunFreeAt(cost, per_step);
    return absl::OkStatus();
  }

  // Each worker keeps its samples, so the job ends with the slowest.
  void RunFreeAt(const CollectiveCost& exchange, double per_step) {
    out_.step_seconds = std::ranges::max(step_times_);
    const double possible = out_.step_seconds / exchange.seconds();
    out_.saturated = possible < per_step;
    const double made = std::min(possible, per_step);
    Count(made * exchange.bytes, made * exchange.messages);
  }

  const Cluster& cluster_;
  const ModelProfile& model_;
  const JobSpec job_;
  const ExchangeSpec& spec_;
  const int workers_;
  const uint64_t seed_;
  const int64_t batch_;  // of a worker
  const ExchangePlan plan_ = PlanOf(spec_, workers_);
  const double period_ = plan_.steps_per_exchange;
  const int64_t stragglers_;
  Fabric fabric_;
  std::vector<double> step_times_;  // mean compute time, by rank

  std::vector<CollectiveTransfer> collectives_;
  double lost_per_failure_ = 0;  // seconds, without those of the new views
  bool averages_on_failure_ = false;
  Prediction out_;
};

struct Method {
  const char* algorithm;
  absl::Status (MethodRun::*play)();
};
constexpr Method kMethods[] = {
    {"allreduce", &MethodRun::AllReduce},
    {"allreduce-layerwise", &MethodRun::AllReduceLayerwise},
    {"reduce-scatter", &MethodRun::ReduceScatter},
    {"hybrid", &MethodRun::Hybrid},
    {"gossip-grad", &MethodRun::GossipGrad},
    {"sign-mean", &MethodRun::SignMean},
    {"sgp", &MethodRun::Sgp},
    {"d-psgd", &MethodRun::DPsgd},
    {"periodic-average", &MethodRun::PeriodicAverage},
    {"local-sgd", &MethodRun::LocalSgd},
    {"cocod", &MethodRun::Cocod},
    {"ad-psgd", &MethodRun::AdPsgd},
    {"easgd", &MethodRun::Easgd},
    {"gosgd", &MethodRun::GoSgd},
    {"none", &MethodRun::None},
};

}  // namespace

std::vector<std::string> SimulatedAlgorithms() {
  std::vector<std::string> names;
  for (const Method& method : kMethods) names.emplace_back(method.algorithm);
  return names;
}

absl::StatusOr<Prediction> Predict(const Cluster& cluster, const std::string& algorithm,
                                   int workers, uint64_t seed) {
  const Method* method = std::ranges::find_if(
      kMethods, [&](const Method& known) { return known.algorithm == algorithm; });
  if (method == std::end(kMethods)) {
    return absl::InvalidArgumentError(absl::StrCat("unknown algorithm \"", algorithm, "\""));
  }
  if (cluster.global_batch > 0 && cluster.global_batch < workers) {
    return absl::InvalidArgumentError(absl::StrCat("model.global_batch of ", cluster.global_batch,
                                                   " leaves workers without a sample"));
  }
  if (StragglersAmong(cluster, workers) > workers) {
    return absl::InvalidArgumentError(
        "there are more stragglers than workers; lower stragglers.count or stragglers.share");
  }
  if (const int64_t size = cluster.exchange.group_size;
      AlgorithmOf(algorithm).splits_layers && size > 0 && workers % size != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("exchange.group_size ", size,
                     " does not divide the number of workers; use a divisor, or 0 for the size "
                     "that sends the fewest bytes"));
  }
  JobSpec job;
  job.data.exchange = "none";
  job.exchange = cluster.exchange;
  job.exchange.algorithm = algorithm;
  // One file serves all methods, so the settings of one do not rule out the others.
  job.exchange.proportional_batches &= IsUsed(job.exchange, "spec.exchange.proportional_batches");
  job.exchange.group_size = 0;  // checked above, also beyond the size of a real job
  if (const std::vector<FieldError> errors = ExchangeErrors(job); !errors.empty()) {
    return absl::InvalidArgumentError(absl::StripPrefix(ToString(errors[0]), "spec."));
  }
  job = TunedForView(std::move(job), {}, workers, /*all_mix_momentum=*/true);
  MethodRun run(cluster, std::move(job), workers, seed);
  GG_RETURN_IF_ERROR(workers == 1 ? run.None() : (run.*method->play)());
  return run.Finish();
}

}  // namespace gg::simulator
