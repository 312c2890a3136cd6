// SPDX-License-Identifier: Apache-2.0
#include "worker/script/script_workload.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/rng.h"
#include "core/spec/choices.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/limits.h"
#include "core/status.h"
#include "platform/file.h"
#include "worker/arena/lazy_device.h"
#include "worker/elastic/all_gather.h"
#include "worker/samples/deal.h"
#include "worker/script/protocol/session.h"
#include "worker/script/replica/script_signs.h"
#include "worker/script/replica/shared_arena.h"
#include "worker/script/script_stepper.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

// Keeps the numbers of meetings below the gossip's tags.
constexpr uint64_t kMaxScriptSteps = uint64_t{1} << 40;
// Parameters with their optimizer state, on a disk of 50 MB/s. A member is silent while it saves.
constexpr double kMinSavedPerSecond = 4e6;
// As kHostSignSeconds, in torch's operations: measured on a CPU, and estimated for a GPU.
constexpr double kTorchSignSeconds = 50e-9, kGpuSignSeconds = 0.3e-9;

// The others send all weights or gradients as one message.
bool SendsInPieces(const ExchangePlan& plan) {
  return plan.may_stream || plan.models_per_exchange == 0 ||
         plan.algorithm->peers == Algorithm::Peers::kAll;
}

class ScriptWorkload final : public Workload {
 public:
  ScriptWorkload(ScriptOptions options, std::unique_ptr<ScriptProcess> process)
      : options_(std::move(options)),
        session_(std::move(process),
                 {.start_timeout = absl::Seconds(options_.spec.workers.start_timeout_seconds),
                  .step_timeout = absl::Seconds(options_.spec.script.step_timeout_seconds),
                  .job_continues = options_.may_continue},
                 *options_.metrics) {}

  absl::Status Open() {
    GG_ASSIGN_OR_RETURN(stream_, options_.device->MakeStream());
    const JobSpec& spec = options_.spec;
    const std::string& resumed = spec.checkpoint.resume_from;
    GG_RETURN_IF_ERROR(session_.Greet(
        {{"job", spec.name},
         {"seed", spec.train.seed},
         {"use_seed", IsChosen(spec, "spec.train.seed")},
         {"rank", options_.rank},
         {"size", options_.size},
         // The size that rounds are planned for, which a joining worker must know too.
         {"replicas", spec.workers.max < limits::kMaxWorkers ? spec.workers.max : spec.workers.min},
         {"processes", spec.script.processes},
         {"joins", options_.joins},
         {"set_up_results", EarlierSetUpResults()},
         {"traits", spec.script.mismatch != "ignore"},
         {"final_average", spec.exchange.final_average},
         // A job that resumes another must not repeat its random numbers.
         {"view", options_.view + (resumed.empty() ? 0
                                                   : StableHash(spec.script.archive.empty()
                                                                    ? resumed
                                                                    : spec.checkpoint.resume_job))},
         {"mixes", exchange_.may_stream || exchange_.grouped || exchange_.algorithm->sends_signs},
         {"identical_replicas", exchange_.identical_replicas},
         {"sync", exchange_.payload == Payload::kGradients ? "gradients" : "none"}}));
    GG_RETURN_IF_ERROR(AwaitOpen());
    return AnswerOpen();
  }

  absl::StatusOr<bool> BeginNextTraining() override {
    if (!session_.parked_in(ScriptRequest::kOpen)) return false;
    ++training_;
    sign_replica = nullptr;
    last_arena_ = std::move(arena_);
    if (auto* const lazy = dynamic_cast<LazyDevice*>(options_.device)) lazy->EndMirror();
    GG_RETURN_IF_ERROR(AnswerOpen());
    return true;
  }

  absl::Status AnswerOpen() {
    GG_ASSIGN_OR_RETURN(declared_, ParseDeclaration(session_.request().keys));
    if (declared_.weight_floats > kMaxMessageValues && !SendsInPieces(exchange_)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the script trains more than ", kMaxMessageValues,
          " values, the limit of one message: use ",
          "spec.exchange.algorithm allreduce or local-sgd, or gossip-grad with payload weights"));
    }
    all_encode_ = declared_.codec != 0;
    all_keep_signs_ = declared_.cuts.has_value();
    rule_ = declared_.rule;
    const std::vector batches(static_cast<size_t>(options_.size), batch_size());
    GG_ASSIGN_OR_RETURN(const TrainingPlan plan, Plan(SamplesOfStep(rule_, batches, {})));
    GG_ASSIGN_OR_RETURN(SharedArena shared, MakeSharedArena(declared_));
    arena_ = std::move(shared.arena);
    second_moments_ = shared.second_moments;
    replica_ =
        std::make_unique<ScriptReplica>(session_, arena_->weights().data(), SpillDirectories());
    if (declared_.mirrored) GG_RETURN_IF_ERROR(FetchOnDemand());
    shared.layout["steps_per_epoch"] = plan.steps_per_epoch;
    shared.layout["total_steps"] = plan.total_steps;
    GG_RETURN_IF_ERROR(session_.Answer({"opened", std::move(shared.layout)}, shared.memory.get()));
    for (;;) {
      GG_RETURN_IF_ERROR(session_.Await(options_.may_continue));
      if (session_.parked_in(ScriptRequest::kUpdate) || session_.parked_in(ScriptRequest::kMix))
        return ProtocolViolation("it sent an update before a step");
      if (session_.parked_in(ScriptRequest::kNext) || session_.parked_in(ScriptRequest::kFinish))
        return absl::OkStatus();
      GG_RETURN_IF_ERROR(session_.Answer(AloneAnswer("training has not begun")));
    }
  }

  Device& device() override { return *options_.device; }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t samples() const override { return declared_.samples; }
  int64_t batch_size() const override { return declared_.batch_size; }
  ShareRule share_rule() const override { return rule_; }

  void SkipToStart(Standing& all) const override {
    const auto per_epoch = declared_.steps > 0 ? static_cast<uint64_t>(samples()) : 1;
    MoveTo(declared_.start / per_epoch, declared_.start % per_epoch + declared_.start_read, all);
  }

  // Checkpoints record only `data`, so a resumed job may have more epochs or another batch size.
  // It is 0 exactly if there are no samples, which the coordinator goes by.
  WorkloadFacts facts() const override {
    return {.data = declared_.steps > 0 ? 0 : StableHash(EpochText()),
            .model = StableHash(
                absl::StrJoin(declared_.lengths, " ") +
                absl::StrJoin(
                    std::tuple(kScriptProtocolVersion, declared_.model, declared_.weight_floats,
                               rule_.global_batch > 0 ? 0 : batch_size(), declared_.epochs,
                               declared_.steps, declared_.last_samples, rule_.global_batch,
                               rule_.processes, declared_.dataset, int{declared_.rounds}),
                    " ")),
            .starts_unequal = true,
            .sends_16_bits =
                all_encode_ && declared_.has_16_bits && GossipsThroughSlots(options_.spec.exchange),
            .draws_own_batches = declared_.steps > 0,
            .compute_pid = session_.pid(),
            .relocates = !declared_.lengths.empty(),
            .training = training_,
            .traits = declared_.description.traits,
            .device = declared_.description.device,
            .rounds = declared_.rounds,
            .mixes_momentum = declared_.momentum != 0,
            .set_up_results = declared_.description.set_up_results};
  }

  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& of_step) const override {
    if (declared_.steps > 0) {
      return TrainingPlan{.steps_per_epoch = static_cast<uint64_t>(samples()),
                          .total_steps = declared_.steps,
                          .saves_last = true};
    }
    const auto steps = static_cast<uint64_t>(StepsFor(samples(), of_step));
    const auto last = static_cast<uint64_t>(StepsFor(declared_.last_samples, of_step));
    if (steps * declared_.epochs > kMaxScriptSteps) {
      return absl::InvalidArgumentError(absl::StrCat("the script asks for more than ",
                                                     kMaxScriptSteps, " steps: lower its epochs"));
    }
    TrainingPlan plan{.steps_per_epoch = steps,
                      .total_steps = steps * (declared_.epochs - 1) + last,
                      .saves_last = true};
    if (declared_.lengths.empty()) return plan;
    plan.total_steps = 0;
    for (const int64_t length : declared_.lengths)
      plan.ends.push_back(plan.total_steps += static_cast<uint64_t>(StepsFor(length, of_step)));
    plan.steps_per_epoch = plan.total_steps / declared_.epochs;
    return plan;
  }

  absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) override {
    return MakeScriptStepper(
        {.session = &session_,
         .declared = &declared_,
         .device = options_.device,
         .arena = arena_.get(),
         .replica = replica_.get(),
         .all_encode = all_encode_,
         .all_keep_signs = all_keep_signs_,
         .exact_gradients = exact_gradients_,
         .forgoes_momentum =
             exchange_.payload == Payload::kWeightsAndMomentum && !all_mix_momentum_,
         .second_moments = second_moments_},
        context);
  }

  absl::Status CompareMembers(const Standing& all, const ExchangeSpec& exchange,
                              const KeepCommon& keep_common) override {
    std::vector<uint64_t> traits = {declared_.codec, 0,
                                    static_cast<uint64_t>(declared_.rule.least_batch)};
    // The scripts of a new run have made their weights equal, unless they loaded others since.
    if (std::ranges::count(all.has_model, true) == 0) {
      GG_ASSIGN_OR_RETURN(const std::string weights, session_.GetState("fingerprint"));
      traits[1] = weights.empty() ? 0 : StableHash(weights);
    }
    const bool signs = AlgorithmOf(exchange.algorithm).sends_signs;
    if (signs)
      traits.push_back(declared_.cuts.has_value() ? StableHash(absl::StrJoin(*declared_.cuts, " "))
                                                  : 0);
    const bool is_coded = CodedBits(exchange.encoding) > 0;
    if (is_coded) traits.push_back(StableHash(absl::StrJoin(declared_.exact_gradients, " ")));
    wants_momentum_ = PlanOf(exchange).payload == Payload::kWeightsAndMomentum;
    if (wants_momentum_) traits.push_back(declared_.momentum);
    GG_RETURN_IF_ERROR(keep_common(traits));
    all_mix_momentum_ = wants_momentum_ && traits.back() != 0;
    // Hooks that only some members have are a logger's.
    exact_gradients_ = is_coded && traits.back() != 0 ? declared_.exact_gradients : std::set<int>();
    const bool keep_signs = signs && traits[0] != 0 && traits[3] != 0;
    if (std::exchange(all_keep_signs_, keep_signs) != keep_signs) sign_replica = nullptr;
    rule_.least_batch = static_cast<int64_t>(traits[2]);
    all_encode_ = traits[0] != 0;
    all_equal_ = traits[1] != 0;
    return absl::OkStatus();
  }

  bool MembersMixMomentum() const override { return all_mix_momentum_; }

  absl::StatusOr<std::unique_ptr<SignReplica>> MakeSignReplica() override {
    if (!all_keep_signs_) return Workload::MakeSignReplica();
    return MakeScriptSigns(session_, SignLayout(*arena_, *declared_.cuts));
  }

  SignsCost CostOfSigns(int workers) override {
    const auto values = static_cast<double>(arena_->size());
    if (!declared_.cuts.has_value()) {
      const double copy = declared_.mirrored ? sizeof(float) : 0;
      return {HostHasRoomForSigns(*arena_, workers, kSignStateBytes + copy),
              kHostSignSeconds * values};
    }
    const std::optional<bool> on_gpu = session_.gpu_has_room();
    if (on_gpu.has_value())
      return {*on_gpu && HostHasRoomForSigns(*arena_, workers, 0), kGpuSignSeconds * values};
    return {HostHasRoomForSigns(*arena_, workers, kSignStateBytes), kTorchSignSeconds * values};
  }

  bool HasRareRows() const override { return session_.has_rare_rows(); }

  ExtraState extra_state() override {
    return {.get = [this](bool with_weights) { return SaveForMember(with_weights); },
            .set = [this](const SpillFile& state) { return LoadFromMember(state); },
            .replicated = exchange_.identical_replicas,
            .weights = all_equal_ ? ExtraState::Weights::kHasThem : ExtraState::Weights::kInState,
            .get_timeout = absl::Seconds(static_cast<double>(arena_->size()) / kMinSavedPerSecond),
            .spill_directories = replica_->directories()};
  }

  absl::StatusOr<ReplicaSnapshot> Snapshot() override {
    GG_ASSIGN_OR_RETURN(const std::shared_ptr<SpillFile> model, replica_->Save("model"));
    GG_ASSIGN_OR_RETURN(const std::shared_ptr<SpillFile> extra, replica_->Save("extra"));
    return ReplicaSnapshot{
        .recipe = Recipe{std::string(kScriptModel), declared_.model, {{"epoch", EpochText()}}, {}},
        .spilled = {{kModelSuffix, model}, {kOptimizerSuffix, extra}}};
  }

  absl::Status CheckStored(const StoredReplica& stored) override { return Load(stored, true); }

  absl::StatusOr<std::vector<std::string>> Restore(const StoredReplica& stored,
                                                   uint64_t& /*updates*/) override {
    GG_RETURN_IF_ERROR(Load(stored, false));
    return std::vector<std::string>();
  }

  // What was read beyond the first gap is read again if the epochs are others.
  absl::Status Relocate(const TrainingPlan& plan, TrainingState& stored) override {
    Standing& progress = stored.standing;
    SampleId read = 0;
    if (const auto set = progress.read.find(progress.epoch); set != progress.read.end()) {
      while (set->second.Contains(read)) ++read;
    }
    GG_ASSIGN_OR_RETURN(ScriptFrame reply,
                        session_.Call({"locate", {{"epoch", progress.epoch}, {"read", read}}}));
    const nlohmann::json &epoch = reply.keys["start"], &within = reply.keys["start_read"];
    if (!epoch.is_number_unsigned() || !within.is_number_unsigned()) return absl::OkStatus();
    progress.read.clear();
    MoveTo(epoch.get<uint64_t>(), within.get<uint64_t>(), progress);
    stored.step = plan.BeginOf(progress.epoch);
    stored.epoch_steps = 0;
    std::erase_if(stored.epochs,
                  [&](const EpochSummary& each) { return each.epoch > progress.epoch; });
    return absl::OkStatus();
  }

  absl::Status CheckOutput() override {
    const size_t floats = arena_->parameter_count() + declared_.buffer_floats;
    return Annotate(
        platform::CheckWritable(options_.spec.model.output,
                                static_cast<int64_t>(floats * (declared_.has_16_bits ? 2 : 4))),
        "spec.model.output");
  }

  absl::Status WriteOutput(const std::string& path) override {
    // If the final average has failed, the script still waits for it.
    if (!replica_->has_output()) GG_RETURN_IF_ERROR(replica_->KeepOutput(/*is_writer=*/true));
    return Annotate(replica_->WriteOutput(path), "spec.model.output");
  }

 private:
  void MoveTo(uint64_t epoch, uint64_t read, Standing& progress) const {
    progress.epoch = epoch;
    for (SampleId position = 0; position < std::min<uint64_t>(read, samples()); ++position)
      progress.read.try_emplace(epoch, samples()).first->second.Insert(position);
  }

  // The checkpoints' volume is sized for the state; a container's temporary directory may not be.
  std::vector<std::string> SpillDirectories() const {
    if (!options_.cache_dir.empty()) platform::MakeFolder(options_.cache_dir).IgnoreError();
    std::error_code none;
    return {options_.spec.checkpoint.folder, options_.cache_dir,
            std::filesystem::temp_directory_path(none)};
  }

  // The last byte says whether the member's script has stopped early.
  absl::StatusOr<std::shared_ptr<SpillFile>> SaveForMember(bool with_weights) {
    GG_ASSIGN_OR_RETURN(std::shared_ptr<SpillFile> state,
                        replica_->Save(with_weights ? "replica" : "extra", 1));
    state->bytes().back() = session_.finishing() ? 1 : 0;
    return state;
  }

  absl::Status LoadFromMember(const SpillFile& state) {
    if (state.bytes().empty()) return absl::DataLossError("a member sent no state");
    if (state.bytes().back() != 0) session_.JoinFinishing();
    const absl::Status loaded =
        Annotate(replica_->Load("replica", state.descriptor(), false), "another member's state");
    // A running job loses a worker that does not fit, and continues.
    if (options_.joins && absl::IsInvalidArgument(loaded))
      return absl::UnknownError(loaded.message());
    GG_RETURN_IF_ERROR(loaded);
    GG_ASSIGN_OR_RETURN(const std::string divergence, replica_->Divergence());
    if (divergence.empty()) return absl::OkStatus();
    return absl::DataLossError(absl::StrCat("another member's weights ", divergence));
  }

  absl::Status FetchOnDemand() {
    auto* const lazy = dynamic_cast<LazyDevice*>(options_.device);
    if (lazy == nullptr) return absl::FailedPreconditionError("this device cannot mirror weights");
    lazy->Mirror({arena_->weights(), arena_->buffers()}, *replica_);
    return absl::OkStatus();
  }

  // One member may be the only one with the checkpoint. A failure recurs in the script's gathers.
  std::string EarlierSetUpResults() const {
    if (!options_.resumes || options_.group == nullptr) return options_.set_up_results;
    const auto all =
        AllGather(*options_.group, RealClock(), trade_steps::kSetUpResults, options_.set_up_results,
                  absl::InfiniteDuration(), options_.may_wait_for_members);
    return all.ok() ? std::ranges::max(*all) : options_.set_up_results;
  }

  // Serves the gathers by which the scripts of the first view make their models equal.
  absl::Status AwaitOpen() {
    absl::Status broken;  // the first members will not all meet again
    for (uint64_t pass = trade_steps::kFirstOpeningGather;; ++pass) {
      GG_RETURN_IF_ERROR(session_.Await(options_.may_continue));
      if (session_.parked_in(ScriptRequest::kOpen)) return absl::OkStatus();
      absl::StatusOr<std::vector<std::string>> all = std::vector{session_.request().blob};
      if (options_.joins) broken = absl::FailedPreconditionError("this worker joins a running job");
      if (broken.ok() && options_.group != nullptr) {
        all = AllGather(*options_.group, RealClock(), pass, std::move(all->front()),
                        absl::InfiniteDuration(), options_.may_wait_for_members);
        broken = all.status();
      }
      GG_RETURN_IF_ERROR(options_.may_continue());
      GG_RETURN_IF_ERROR(session_.Answer(broken.ok() ? GatheredAnswer(*all, options_.rank)
                                                     : AloneAnswer(broken.message())));
    }
  }

  std::string EpochText() const {
    return absl::StrCat(samples(), declared_.steps > 0 ? " steps" : " samples");
  }

  absl::Status Load(const StoredReplica& stored, bool check_only) {
    // The script goes first: it can name the tensor that does not fit.
    GG_RETURN_IF_ERROR(replica_->LoadFile("model", stored.model_path, check_only));
    uint64_t own = declared_.model;
    if (stored.recipe.has_value() && stored.recipe->graph != own) {
      // Where the script's state does not list the frozen parameters, this number covers them.
      GG_ASSIGN_OR_RETURN(const std::string checksum, session_.GetState("checksum"));
      own = StableHash(checksum + declared_.tensors);
    }
    if (!stored.recipe.has_value() || stored.recipe->graph != own) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " is of another model: its frozen parameters or the order of its ",
          "tensors differ; build the model from the same pretrained weights and seed"));
    }
    const auto epoch = stored.recipe->settings.find("epoch");
    if (declared_.lengths.empty() && epoch != stored.recipe->settings.end() &&
        epoch->second != EpochText()) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " has epochs of ", epoch->second, ", this script of ", EpochText(),
          ": keep their length. With job.steps(), raise n and epochs alike; with rounds, keep ",
          "round_steps and set global_batch"));
    }
    return replica_->LoadFile("extra", stored.optimizer_path, check_only);
  }

  const ScriptOptions options_;
  const ExchangePlan exchange_ = PlanOf(options_.spec.exchange);
  ScriptSession session_;
  ScriptDeclaration declared_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<ParamArena> arena_;
  std::unique_ptr<ParamArena> last_arena_;  // of the training before, which links may still read
  Flat second_moments_;                     // in the memory of arena_
  uint32_t training_ = 0;
  std::unique_ptr<ScriptReplica> replica_;
  // Of the members, at the last rendezvous.
  bool all_encode_ = false, all_equal_ = false, all_keep_signs_ = false;
  bool wants_momentum_ = false, all_mix_momentum_ = false;
  std::set<int> exact_gradients_;
  ShareRule rule_;  // The shape of their batches is fixed unless all say the same.
};

}  // namespace

absl::StatusOr<std::unique_ptr<Workload>> MakeScriptWorkload(
    ScriptOptions options, std::unique_ptr<ScriptProcess> process) {
  auto workload = std::make_unique<ScriptWorkload>(std::move(options), std::move(process));
  GG_RETURN_IF_ERROR(workload->Open());
  return workload;
}

}  // namespace gg
