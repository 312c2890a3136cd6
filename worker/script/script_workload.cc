// SPDX-License-Identifier: Apache-2.0
#include "worker/script/script_workload.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "model/file.h"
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
    const ExchangeSpec& exchange = o_.spec.exchange;
    GG_ASSIGN_OR_RETURN(
        const nlohmann::json request,
        session_.Greet({{"job", o_.spec.name},
                        {"seed", o_.spec.train.seed},
                        {"rank", o_.rank},
                        {"size", o_.size},
                        {"view", o_.view},
                        {"algorithm", exchange.algorithm},
                        {"sync", ExchangesGradients(exchange) ? "gradients" : "none"}}));
    GG_ASSIGN_OR_RETURN(declared_, ParseDeclaration(request));
    GG_ASSIGN_OR_RETURN(const TrainingPlan plan,
                        Plan(std::vector<int64_t>(static_cast<size_t>(o_.size), batch_size())));
    GG_ASSIGN_OR_RETURN(SharedArena shared, MakeSharedArena(declared_));
    arena_ = std::move(shared.arena);
    shared.layout["steps_per_epoch"] = plan.steps_per_epoch;
    shared.layout["total_steps"] = plan.total_steps;
    GG_RETURN_IF_ERROR(session_.Answer({"opened", std::move(shared.layout)}, shared.memory.get()));
    for (;;) {
      GG_RETURN_IF_ERROR(session_.Await(o_.may_continue));
      if (session_.parked_in("update")) return ProtocolViolation("it sent an update before a step");
      if (!session_.parked_in("average")) return absl::OkStatus();
      GG_RETURN_IF_ERROR(session_.Answer(
          o_.size == 1 ? ScriptFrame{"ok"}
                       : ScriptFrame{"alone", {{"reason", "training has not begun"}}}));
    }
  }

  Device& device() override { return *o_.device; }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t samples() const override { return declared_.samples; }
  int64_t batch_size() const override { return declared_.batch_size; }
  bool starts_unequal() const override { return true; }

  // Checkpoints record only `data`, so a resumed job may have more epochs or another batch size.
  // It is 0 exactly if there are no samples, which the coordinator goes by.
  WorkloadFingerprints fingerprints() const override {
    return {.data = declared_.steps > 0 ? 0 : StableHash(EpochText()),
            .model = StableHash(absl::StrCat(declared_.model, " ", declared_.weight_floats, " ",
                                             batch_size(), " ", declared_.epochs, " ",
                                             declared_.steps))};
  }

  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& batches) const override {
    if (declared_.steps > 0) {
      return TrainingPlan{.steps_per_epoch = static_cast<uint64_t>(samples()),
                          .total_steps = declared_.steps};
    }
    const auto steps = static_cast<uint64_t>(StepsFor(samples(), batches));
    if (steps * declared_.epochs > kMaxScriptSteps) {
      return absl::InvalidArgumentError(absl::StrCat("the script asks for more than ",
                                                     kMaxScriptSteps, " steps: lower its epochs"));
    }
    return TrainingPlan{.steps_per_epoch = steps, .total_steps = steps * declared_.epochs};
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
                  return Annotate(session_.SetState("extra", std::move(state), false),
                                  "another member's optimizer and tracked objects");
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

  absl::Status WriteOutput() override {
    return Annotate(model::WriteFile(o_.spec.model.output, output_), "spec.model.output");
  }

 private:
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
    if (!stored.recipe.has_value() || stored.recipe->graph != declared_.model) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " is of another model: its frozen parameters or the order of its ",
          "tensors differ; build the model from the same pretrained weights and seed"));
    }
    const auto epoch = stored.recipe->settings.find("epoch");
    if (epoch != stored.recipe->settings.end() && epoch->second != EpochText()) {
      return absl::InvalidArgumentError(absl::StrCat(
          stored.directory, " has epochs of ", epoch->second, ", this script of ", EpochText(),
          ": keep their length; to train longer, raise the n and the epochs of job.steps() alike"));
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
