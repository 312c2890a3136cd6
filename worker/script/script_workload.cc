// SPDX-License-Identifier: Apache-2.0
#include "worker/script/script_workload.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/rng.h"
#include "core/spec/limits.h"
#include "core/status.h"
#include "model/file.h"
#include "worker/arena/lazy_device.h"
#include "worker/elastic/all_gather.h"
#include "worker/elastic/model_handover.h"
#include "worker/samples/deal.h"
#include "worker/script/script_stepper.h"
#include "worker/script/session.h"
#include "worker/script/shared_arena.h"

namespace gg {
namespace {

// Keeps the numbers of meetings below the gossip's tags.
constexpr uint64_t kMaxScriptSteps = uint64_t{1} << 40;

class ScriptWorkload final : public Workload {
 public:
  ScriptWorkload(ScriptOptions options, std::unique_ptr<ScriptProcess> process)
      : o_(std::move(options)),
        session_(std::move(process),
                 {.start_timeout = absl::Seconds(o_.spec.workers.start_timeout_seconds),
                  .step_timeout = absl::Seconds(o_.spec.script.step_timeout_seconds),
                  .job_continues = o_.may_continue},
                 *o_.metrics) {}

  absl::Status Open() {
    GG_ASSIGN_OR_RETURN(stream_, o_.device->MakeStream());
    const JobSpec& spec = o_.spec;
    GG_RETURN_IF_ERROR(session_.Greet(
        {{"job", spec.name},
         {"seed", spec.train.seed},
         // A job that an earlier release has stored says so only by its value.
         {"use_seed", spec.script.use_job_seed || spec.train.seed != TrainSpec().seed},
         {"rank", o_.rank},
         {"size", o_.size},
         // The size that rounds are planned for, which a joining worker must know too.
         {"replicas", spec.workers.max < limits::kMaxWorkers ? spec.workers.max : spec.workers.min},
         {"joins", o_.joins},
         {"final_average", spec.exchange.final_average},
         {"view", o_.view},
         {"algorithm", spec.exchange.algorithm},
         {"sync", ExchangesGradients(spec.exchange) ? "gradients" : "none"}}));
    GG_RETURN_IF_ERROR(AwaitOpen());
    GG_ASSIGN_OR_RETURN(declared_, ParseDeclaration(session_.request().keys));
    GG_ASSIGN_OR_RETURN(const TrainingPlan plan,
                        Plan(std::vector<int64_t>(static_cast<size_t>(o_.size), batch_size())));
    GG_ASSIGN_OR_RETURN(SharedArena shared, MakeSharedArena(declared_));
    arena_ = std::move(shared.arena);
    if (declared_.mirrored) GG_RETURN_IF_ERROR(FetchOnDemand());
    shared.layout["steps_per_epoch"] = plan.steps_per_epoch;
    shared.layout["total_steps"] = plan.total_steps;
    GG_RETURN_IF_ERROR(session_.Answer({"opened", std::move(shared.layout)}, shared.memory.get()));
    for (;;) {
      GG_RETURN_IF_ERROR(session_.Await(o_.may_continue));
      if (session_.parked_in("update")) return ProtocolViolation("it sent an update before a step");
      if (session_.parked_in("next") || session_.parked_in("finish")) return absl::OkStatus();
      GG_RETURN_IF_ERROR(session_.Answer(AloneAnswer("training has not begun")));
    }
  }

  Device& device() override { return *o_.device; }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t samples() const override { return declared_.samples; }
  int64_t batch_size() const override { return declared_.batch_size; }
  bool starts_unequal() const override { return true; }

  void SkipToStart(Standing& all) const override {
    const auto per_epoch = declared_.steps > 0 ? static_cast<uint64_t>(samples()) : 1;
    all.epoch = declared_.start / per_epoch;
    for (uint64_t step = 0; step < declared_.start % per_epoch; ++step)
      all.read.try_emplace(all.epoch, samples()).first->second.Insert(static_cast<SampleId>(step));
  }

  // Checkpoints record only `data`, so a resumed job may have more epochs or another batch size.
  // It is 0 exactly if there are no samples, which the coordinator goes by.
  WorkloadFingerprints fingerprints() const override {
    return {.data = declared_.steps > 0 ? 0 : StableHash(EpochText()),
            .model = StableHash(absl::StrJoin(
                std::tuple(kScriptProtocolVersion, declared_.model, declared_.weight_floats,
                           batch_size(), declared_.epochs, declared_.steps, declared_.last_samples,
                           declared_.global_batch, declared_.dataset, int{declared_.rounds}),
                " "))};
  }

  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& batches) const override {
    if (declared_.steps > 0) {
      return TrainingPlan{.steps_per_epoch = static_cast<uint64_t>(samples()),
                          .total_steps = declared_.steps};
    }
    const std::vector<int64_t> of_step(batches.size(),
                                       declared_.StepSamples(static_cast<int>(batches.size())));
    const auto steps = static_cast<uint64_t>(StepsFor(samples(), of_step));
    const auto last = static_cast<uint64_t>(StepsFor(declared_.last_samples, of_step));
    if (steps * declared_.epochs > kMaxScriptSteps) {
      return absl::InvalidArgumentError(absl::StrCat("the script asks for more than ",
                                                     kMaxScriptSteps, " steps: lower its epochs"));
    }
    return TrainingPlan{.steps_per_epoch = steps,
                        .total_steps = steps * (declared_.epochs - 1) + last};
  }

  absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) override {
    return MakeScriptStepper({.session = &session_,
                              .declared = &declared_,
                              .device = o_.device,
                              .arena = arena_.get(),
                              .output = &output_},
                             context);
  }

  ExtraState extra_state() override {
    // The last byte says whether the member's script has stopped early.
    return {.get = [this]() -> absl::StatusOr<std::string> {
              GG_ASSIGN_OR_RETURN(std::string state, session_.GetState("extra"));
              state.push_back(session_.finishing() ? '1' : '0');
              return state;
            },
            .set =
                [this](std::string state) {
                  if (state.empty()) return absl::DataLossError("a member sent no state");
                  if (state.back() == '1') session_.JoinFinishing();
                  state.pop_back();
                  const absl::Status set =
                      Annotate(session_.SetState("extra", std::move(state), false),
                               "another member's state");
                  // A running job loses a worker that does not fit, and continues.
                  const bool misfit = o_.joins && absl::IsInvalidArgument(set);
                  return misfit ? absl::UnknownError(set.message()) : set;
                },
            .replicated = o_.spec.exchange.algorithm == "allreduce"};
  }

  absl::StatusOr<ReplicaSnapshot> Snapshot() override {
    const auto files = std::make_shared<std::pair<std::string, std::string>>();
    GG_ASSIGN_OR_RETURN(files->first, session_.GetState("model"));
    GG_ASSIGN_OR_RETURN(files->second, session_.GetState("extra"));
    return ReplicaSnapshot{
        Recipe{std::string(kScriptModel), declared_.model, {{"epoch", EpochText()}}, {}},
        [files](PutFile put) -> absl::Status {
          GG_RETURN_IF_ERROR(put(kModelSuffix, {files->first}));
          return put(kOptimizerSuffix, {files->second});
        }};
  }

  absl::Status CheckStored(const StoredReplica& stored) override { return Load(stored, true); }

  absl::StatusOr<std::vector<std::string>> Restore(const StoredReplica& stored,
                                                   uint64_t& /*updates*/) override {
    GG_RETURN_IF_ERROR(Load(stored, false));
    return std::vector<std::string>();
  }

  absl::Status CheckOutput() override {
    const size_t floats = arena_->parameter_count() + declared_.buffer_floats;
    return Annotate(
        model::CheckWritable(o_.spec.model.output, static_cast<int64_t>(floats * sizeof(float))),
        "spec.model.output");
  }

  absl::Status WriteOutput(const std::string& path) override {
    if (output_.empty()) {  // the final average has failed, and the script still waits for it
      GG_ASSIGN_OR_RETURN(output_, session_.GetState("whole"));
    }
    return Annotate(model::WriteFile(path, output_), "spec.model.output");
  }

 private:
  absl::Status FetchOnDemand() {
    auto* const lazy = dynamic_cast<LazyDevice*>(o_.device);
    if (lazy == nullptr) return absl::FailedPreconditionError("this device cannot mirror weights");
    lazy->Mirror({arena_->weights(), arena_->buffers()}, [this](ConstFlat values, bool writes) {
      const auto begin = static_cast<size_t>(values.data() - arena_->weights().data());
      return session_.Fetch(begin, values.size(), writes);
    });
    return absl::OkStatus();
  }

  // Serves the gathers by which the scripts of the first view make their models equal.
  absl::Status AwaitOpen() {
    absl::Status broken;  // the first members will not all meet again
    for (uint64_t pass = 0;; ++pass) {
      GG_RETURN_IF_ERROR(session_.Await(o_.may_continue));
      if (session_.parked_in("open")) return absl::OkStatus();
      absl::StatusOr<std::vector<std::string>> all = std::vector{session_.request().blob};
      if (o_.joins) broken = absl::FailedPreconditionError("this worker joins a running job");
      if (broken.ok() && o_.group != nullptr) {
        all = AllGather(*o_.group, RealClock(), pass, std::move(all->front()),
                        absl::Seconds(o_.spec.workers.start_timeout_seconds), o_.may_continue);
        broken = all.status();
      }
      GG_RETURN_IF_ERROR(o_.may_continue());
      GG_RETURN_IF_ERROR(session_.Answer(broken.ok() ? GatheredAnswer(*all, o_.rank)
                                                     : AloneAnswer(broken.message())));
    }
  }

  std::string EpochText() const {
    return absl::StrCat(samples(), declared_.steps > 0 ? " steps" : " samples");
  }

  absl::Status LoadFile(const char* what, const std::string& path, bool check_only) {
    GG_ASSIGN_OR_RETURN(std::string state,
                        model::ReadFile(path, static_cast<int64_t>(kMaxExtraStateBytes)));
    return Annotate(session_.SetState(what, std::move(state), check_only), path);
  }

  absl::Status Load(const StoredReplica& stored, bool check_only) {
    // The script goes first: it can name the tensor that does not fit.
    GG_RETURN_IF_ERROR(LoadFile("model", stored.model_path, check_only));
    if (!stored.recipe.has_value() || (stored.recipe->graph != declared_.model &&
                                       stored.recipe->graph != declared_.model_and_frozen)) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " is of another model: its frozen parameters or the order of its ",
          "tensors differ; build the model from the same pretrained weights and seed"));
    }
    const auto epoch = stored.recipe->settings.find("epoch");
    if (epoch != stored.recipe->settings.end() && epoch->second != EpochText()) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " has epochs of ", epoch->second, ", this script of ", EpochText(),
          ": keep their length. With job.steps(), raise n and epochs alike; with rounds, keep ",
          "round_steps and set global_batch"));
    }
    return LoadFile("extra", stored.optimizer_path, check_only);
  }

  const ScriptOptions o_;
  ScriptSession session_;
  ScriptDeclaration declared_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<ParamArena> arena_;
  std::string output_;  // the final state_dict, as a safetensors file
};

}  // namespace

absl::StatusOr<std::unique_ptr<Workload>> MakeScriptWorkload(
    ScriptOptions options, std::unique_ptr<ScriptProcess> process) {
  auto workload = std::make_unique<ScriptWorkload>(std::move(options), std::move(process));
  GG_RETURN_IF_ERROR(workload->Open());
  return workload;
}

}  // namespace gg
