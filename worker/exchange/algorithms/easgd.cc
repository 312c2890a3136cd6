// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/easgd.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/algorithms/elastic_model.h"
#include "worker/exchange/algorithms/pull_method.h"
#include "worker/exchange/average/mean_distance.h"
#include "worker/exchange/average/needs_all.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/health/partner_watch.h"
#include "worker/exchange/rule.h"

namespace gg {
namespace {

// The centre begins where all replicas do.
absl::Status PlaceOnce(ExchangeContext& context, Flat centre, bool& placed) {
  if (std::exchange(placed, true)) return absl::OkStatus();
  return context.device->Copy(*context.stream, context.arena->weights(), centre);
}

class SyncEasgd final : public NeedsAll {
 public:
  explicit SyncEasgd(ExchangeContext context)
      : NeedsAll(std::move(context)),
        watch_(context_),
        model_(context_),
        beta_(static_cast<float>(context_.spec.elastic_beta)),
        alpha_(static_cast<float>(context_.spec.elastic_beta / context_.size)),
        period_(static_cast<uint64_t>(context_.plan().period)) {}

  absl::Status Build() {
    const size_t floats = context_.arena->size();
    const BlockKinds kinds =
        KindsOf(*context_.arena, {context_.arena->weights()}, /*differences=*/true);
    GG_ASSIGN_OR_RETURN(averager_,
                        Averager::Create(context_, {{.floats = floats, .kinds = kinds}}));
    GG_ASSIGN_OR_RETURN(centre_, context_.device->Allocate(floats * sizeof(float)));
    GG_ASSIGN_OR_RETURN(stretch_, context_.device->Allocate(floats * sizeof(float)));
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(NeedsAll::BeginStep(step));
    model_.Begin();
    GG_RETURN_IF_ERROR(PlaceOnce(context_, Centre(), placed_));
    return Due() ? Measure() : absl::OkStatus();
  }
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    if (Due()) GG_RETURN_IF_ERROR(Pull());
    if (average_.Due(steps_done_)) {
      GG_RETURN_IF_ERROR(average_.RunPeriodic(steps_done_, watch_, stats_));
    }
    context_.group->Expire(Channel::kCollective, step * kCollectivesPerStep);
    return std::exchange(stats_, ExchangeStats());
  }

  ConstFlat Model() override { return Centre(); }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    GG_RETURN_IF_ERROR(PlaceOnce(context_, Centre(), placed_));
    return model_.EndIn(Centre(), step_, [&] { return average_.Run(steps_done_, deadline); });
  }

 private:
  Flat Centre() { return centre_->floats().subspan(0, context_.arena->size()); }

  Flat Stretch() { return stretch_->floats().subspan(0, context_.arena->size()); }
  bool Due() const { return (step_ + 1) % period_ == 0; }

  // The rule takes gradient and spring at the same x, so that what the springs do to the centre is
  // known before the step computes and travels meanwhile. Sent is x - c: a centre that an encoding
  // rounded would forget what a period adds to it; rounded is what it gains.
  absl::Status Measure() {
    GG_RETURN_IF_ERROR(model_.CopyToBeforeUpdate(0, step_, Stretch()));
    GG_RETURN_IF_ERROR(ReportDistance(Stretch(), Centre()));
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, -1, Centre(), 1, Stretch()));
    const ConstFlat part = Stretch();
    return averager_->Start(0, step_, {&part, 1}, stats_);
  }

  absl::Status Pull() {
    const absl::StatusOr<Flat> mean = averager_->Await(0, Deadline(), stats_);
    const std::string what = absl::StrCat("easgd of step ", step_);
    if (!mean.ok()) return Annotate(mean.status(), what);
    const ConstFlat own = Stretch();
    const absl::Status finite = CheckMean(context_, *mean, {&own, 1}, "models");
    if (!finite.ok()) return Annotate(finite, what);
    const absl::Time start = context_.clock->Now();
    // Weights that are ahead of the model move as it does.
    GG_RETURN_IF_ERROR(
        context_.device->Axpby(*context_.stream, -alpha_, own, 1, context_.arena->weights()));
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, beta_, *mean, 1, Centre()));
    stats_.mixed += context_.clock->Now() - start;
    return absl::OkStatus();
  }

  PartnerWatch watch_;
  ElasticModel model_;
  const float beta_, alpha_;
  const uint64_t period_;
  bool placed_ = false;  // the centre
  std::unique_ptr<Buffer> centre_;
  std::unique_ptr<Buffer> stretch_;  // x - c of the step under way
};

class AsyncEasgd final : public PullMethod {
 public:
  // `strip`: floats of the largest one.
  AsyncEasgd(ExchangeContext context, size_t strip, double alpha, WireFormat format)
      : PullMethod(std::move(context), strip, /*pool=*/0, alpha, format),
        model_(context_),
        alpha_(static_cast<float>(alpha)),
        period_(static_cast<uint64_t>(context_.plan().period)),
        asked_as_(static_cast<size_t>(context_.size)) {}

  absl::Status Build() {
    const size_t floats = context_.arena->size();
    GG_ASSIGN_OR_RETURN(centre_, context_.device->Allocate(floats * sizeof(float)));
    GG_ASSIGN_OR_RETURN(asked_, context_.device->Allocate(floats * sizeof(float)));
    GG_ASSIGN_OR_RETURN(own_pull_, context_.device->AllocateShared(Own().size() * sizeof(float)));
    GG_ASSIGN_OR_RETURN(
        gather_,
        Averager::Create(context_,
                         {{.op = CollectiveOp::kAllGather, .floats = floats, .exact = true}}));
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(PlaceOnce(context_, Centre(), placed_));
    gathered_ = Flat();
    model_.Begin();
    return PullMethod::BeginStep(step);
  }

  ConstFlat Model() override { return Centre(); }

  void Abort(absl::Status why) override {
    gather_->Abort(why);
    PullMethod::Abort(std::move(why));
  }

 private:
  Flat StripOf(Flat floats, Rank rank) const {
    const Range range = Strip(floats.size(), context_.size, rank);
    return floats.subspan(range.begin, range.size());
  }
  // Of which our own strip is the centre, and the others are what it was when their owners answered last.
  Flat Centre() { return centre_->floats().subspan(0, context_.arena->size()); }
  Flat Asked(Rank to) override { return StripOf(context_.arena->weights(), to); }
  absl::Status FillRequest(Rank to, Flat message) override {
    return model_.CopyTo(Strip(context_.arena->size(), context_.size, to).begin, step_, message);
  }
  Flat Own() override { return StripOf(Centre(), context_.rank); }
  ConstFlat Reference() override { return Centre(); }
  // A strip stands for the model.
  double DistanceScale() override {
    const double strip = static_cast<double>(std::max<size_t>(Own().size(), 1));
    return SquaredBetweenModels(static_cast<double>(context_.arena->size()) / strip, context_.size);
  }

  Flat AskedModel() { return asked_->floats().subspan(0, context_.arena->size()); }
  // What was asked with, x, and the answer d = alpha (x - c) tell the strip of the centre: c + d, as
  // its owner has it then, is x - (1 / alpha - 1) d.
  absl::Status OnAsked(Rank to, uint64_t number, Flat sent) override {
    GG_RETURN_IF_ERROR(Round(to, sent.size()));
    asked_as_[to] = number;
    return context_.device->Copy(*context_.stream, sent, StripOf(AskedModel(), to));
  }
  absl::Status OnAnswered(Rank from, uint64_t number, ConstFlat pull) override {
    if (number != asked_as_[from]) return absl::OkStatus();  // late: another x is kept by now
    const Flat strip = StripOf(Centre(), from);
    GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, StripOf(AskedModel(), from), strip));
    return context_.device->Axpby(*context_.stream, 1 - 1 / alpha_, pull, 1, strip);
  }

  absl::Status AfterStep() override {
    AnythingOpen();  // gives up those that are late
    if ((step_ + 1) % period_ != 0) return absl::OkStatus();
    GG_RETURN_IF_ERROR(PullOwnStrip());
    for (int i = 1; i < context_.size; ++i) {
      // Everybody begins with another one.
      const Rank to = (context_.rank + i) % context_.size;
      if (!Asking(to) && !Asked(to).empty()) GG_RETURN_IF_ERROR(Ask(to));
    }
    return absl::OkStatus();
  }

  absl::Status PullOwnStrip() {
    const Flat own = Own(), live = Asked(context_.rank);
    const Flat pull = own_pull_->floats().subspan(0, own.size());
    Device& device = *context_.device;
    Stream& stream = *context_.stream;
    GG_RETURN_IF_ERROR(FillRequest(context_.rank, pull));
    // Our model is judged as those of others are: the strip is everybody's. The host reads it.
    GG_RETURN_IF_ERROR(stream.Synchronize());
    Inbox::Arrival ours;
    ours.from = context_.rank;
    ours.body = pull;
    GG_ASSIGN_OR_RETURN(const bool acceptable, Acceptable(ours, Reference(), 0));
    if (!acceptable) return absl::OkStatus();
    GG_RETURN_IF_ERROR(device.Axpby(stream, -alpha_, own, alpha_, pull));
    GG_RETURN_IF_ERROR(device.Axpby(stream, 1, pull, 1, own));
    return device.Axpby(stream, -1, pull, 1, live);
  }

  absl::StatusOr<double> Close(absl::Time deadline) override {
    GG_RETURN_IF_ERROR(PlaceOnce(context_, Centre(), placed_));
    if (gathered_.empty()) {
      const ConstFlat part = Centre();
      // With the number of the step that would follow: those of this one end with the periodic average.
      GG_RETURN_IF_ERROR(gather_->Start(0, step_ + 1, {&part, 1}, stats_));
      const absl::StatusOr<Flat> centre = gather_->Await(0, deadline, stats_);
      if (!centre.ok()) return Annotate(centre.status(), "gathering the centre");
      gathered_ = *centre;
    }
    return model_.EndIn(gathered_, step_, [&] { return PullMethod::Close(deadline); });
  }

  ElasticModel model_;
  const float alpha_;
  const uint64_t period_;
  bool placed_ = false;  // the centre
  std::unique_ptr<Buffer> centre_, own_pull_;
  std::unique_ptr<Buffer> asked_;   // our model, each strip as its owner was last asked with it
  std::vector<uint64_t> asked_as_;  // by rank: number of that request
  std::unique_ptr<Averager> gather_;
  Flat gathered_;  // the whole centre, of gather_; empty until the end
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeEasgd(ExchangeContext context) {
  const double beta = context.spec.elastic_beta;
  const auto built = [](auto strategy) -> absl::StatusOr<std::unique_ptr<ExchangeStrategy>> {
    GG_RETURN_IF_ERROR(strategy->Build());
    return strategy;
  };
  if (context.spec.asynchronous) {
    const size_t strip = Strip(context.arena->size(), context.size, 0).size();
    const double alpha = beta / context.size;
    GG_ASSIGN_OR_RETURN(const WireFormat format, ParseEncoding(context.spec, context.seed));
    return built(std::make_unique<AsyncEasgd>(std::move(context), strip, alpha, format));
  }
  return built(std::make_unique<SyncEasgd>(std::move(context)));
}

}  // namespace gg
