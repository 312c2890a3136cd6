// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/sign_mean.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/exchange/average/mean_distance.h"
#include "worker/exchange/health/partner_watch.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/exchange/signs/anchors.h"
#include "worker/exchange/signs/links.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

// Of the deadline: for an owner that was told to hurry, and for its last answers in a view.
constexpr double kHurriedDeadlines = 2, kLeavingDeadlines = 0.25;
// Each exchange that unites the replicas leaves 0.44 of the rest. They end below this share of the
// model's norm.
constexpr int kMinUnitingRounds = 3, kMaxUnitingRounds = 12;
constexpr double kUnitedShare = 0.003;
constexpr size_t kMaxOwnersNamed = 4;

class SignMean final : public ExchangeStrategy, public StragglerControl, public StepMixing {
 public:
  explicit SignMean(ExchangeContext context) : context_(std::move(context)) {}
  ~SignMean() override { links_->CloseThread(); }

  absl::Status Enter(absl::Duration timeout) override {
    GG_ASSIGN_OR_RETURN(model_norm_, anchors_.Align(timeout, stats_));
    if (!std::exchange(entered_, true)) links_->Start(model_norm_);
    messages_ = 0;
    uniting_ = false;
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    step_ = step;
    received_.reset();
    GG_RETURN_IF_ERROR(links_->aborted());
    if (!entered_) GG_RETURN_IF_ERROR(Enter(collective_timeout_));
    // Here, between two steps, the view can end without the loss of one.
    return error_;
  }
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

  StepMixing* step_mixing() override { return context_.mixes_on_request ? this : nullptr; }

  // Only moves the weights. The message leaves in EndStep, and so holds the script's mask or clamp.
  // An error waits for EndStep too.
  absl::Status AfterUpdate(bool mixes) override {
    if (!mixes) return absl::OkStatus();
    SignStep pass;
    received_ = Receive(pass);
    if (const absl::Status moved = received_->ok() ? Run(pass) : absl::OkStatus(); !moved.ok())
      received_ = moved;
    return absl::OkStatus();
  }

  // The owners wait for a message in every step, and a message needs the answers to the last one.
  absl::StatusOr<ExchangeStats> EndStep(uint64_t /*step*/) override {
    SignStep pass;
    GG_ASSIGN_OR_RETURN(const bool answered, received_.has_value() ? *received_ : Receive(pass));
    const bool sends = answered && !over_ && error_.ok();
    const auto fragment = static_cast<uint16_t>(round_ % roles_.fragments());
    if (sends) {
      pass.sent = roles_.fragment(fragment);
      pass.renews_old_signs = messages_++ / roles_.fragments() % kOldSignsEvery == 0;
    } else if (over_ || !error_.ok()) {
      watch_.WeWereLate(stats_);
    }
    GG_RETURN_IF_ERROR(Run(pass));
    if (sends && error_.ok()) {
      GG_ASSIGN_OR_RETURN(const double norm, NormOf(fragment));
      Send({.round = round_, .norm = static_cast<float>(norm), .fragment = fragment});
      stats_.partner_distance = std::sqrt(SquaredBetweenModels(
          norm * norm * static_cast<double>(roles_.fragments()), context_.size));
      context_.metrics->Set(GaugeId::kGossipPartnerDistance, stats_.partner_distance);
    }
    return TakeStats();
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    const bool answered = AwaitOwn();
    GG_RETURN_IF_ERROR(links_->aborted());
    if (answered) GG_RETURN_IF_ERROR(ApplyAnswers());
    return TakeStats();
  }

  absl::StatusOr<bool> Unite() override {
    if (!entered_) GG_RETURN_IF_ERROR(Enter(collective_timeout_));
    AwaitOwn();
    GG_RETURN_IF_ERROR(WhyOver());
    GG_RETURN_IF_ERROR(ApplyAnswers());
    uniting_ = true;
    SignStep pass = {.decay = 0};
    for (uint16_t fragment = 0; fragment < roles_.fragments(); ++fragment) {
      for (int round = 1; round == 1 || wants_more_; ++round) {
        pass.sent = roles_.fragment(fragment);
        GG_RETURN_IF_ERROR(Run(std::exchange(pass, {})));
        GG_RETURN_IF_ERROR(WhyOver());
        GG_ASSIGN_OR_RETURN(const double norm, NormOf(fragment));
        if (round == 1) lead_ = std::hypot(fragment == 0 ? 0 : lead_, norm);
        const bool more = round < kMinUnitingRounds ||
                          (round < kMaxUnitingRounds && norm > kUnitedShare * model_norm_);
        Send({.norm = static_cast<float>(norm),
              .fragment = fragment,
              .kind = SignHeader::kUniting,
              .wants_more = more});
        if (!Note(links_->AwaitAnswers(context_.clock->Now(), collective_timeout_)) && !over_)
          GiveUp();
        GG_RETURN_IF_ERROR(WhyOver());
        GG_RETURN_IF_ERROR(ApplyAnswers(&pass));
      }
    }
    GG_RETURN_IF_ERROR(Run(pass));
    GG_RETURN_IF_ERROR(WhyOver());
    GG_RETURN_IF_ERROR(replica_.Adopt(*context_.stream));
    replica_.anchor = SignReplica::Anchor::kUnset;
    GG_RETURN_IF_ERROR(Enter(collective_timeout_));
    GG_RETURN_IF_ERROR(
        anchors_.Average({context_.arena->buffers()}, 1, collective_timeout_, stats_));
    replica_.anchor = SignReplica::Anchor::kUnset;
    return true;
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    const absl::Duration timeout = deadline - context_.clock->Now();
    if (!entered_) GG_RETURN_IF_ERROR(Enter(timeout));
    // Until all are here, this worker's daemon goes on serving those that still train.
    GG_RETURN_IF_ERROR(anchors_.AwaitAll(timeout, stats_));
    GG_RETURN_IF_ERROR(Unite().status());
    return lead_;
  }

  WholeParts GatherOnLeaving(bool continues) override {
    if (!entered_) return {};
    links_->Leave();
    if (!continues) return {};
    // Whatever is missing after this, the next view's checksums find.
    if (links_->AwaitEnds(kLeavingDeadlines * deadline_).behind)
      replica_.anchor = SignReplica::Anchor::kBehind;
    ApplyAnswers().IgnoreError();
    return {};
  }

  void Abort(absl::Status why) override {
    anchors_.Abort(why);
    links_->Abort(why);
  }

  StragglerControl& stragglers() override { return *this; }
  void StopWaiting() override {
    anchors_.Abort(ViewEnds());
    links_->StopWaiting();
  }

 private:
  static absl::Status ViewEnds() { return absl::AbortedError("the job continues in a new view"); }
  absl::Status WhyOver() const { return error_.ok() && over_ ? ViewEnds() : error_; }

  // Awaits the answers to the last message, and leaves them and the drift to `pass`. Returns
  // whether all have come. Once in a step.
  absl::StatusOr<bool> Receive(SignStep& pass) {
    steps_done_ = step_ + 1;
    const bool answered = AwaitOwn();
    GG_RETURN_IF_ERROR(links_->aborted());
    pass.decay = kDriftDecay;
    if (answered) GG_RETURN_IF_ERROR(ApplyAnswers(&pass));
    return answered;
  }

  // Returns whether no answer is missing.
  bool Note(SignLinks::State state) {
    over_ = state.over;
    error_.Update(state.error);
    missing_ = std::move(state.missing);
    return missing_.empty();
  }

  void GiveUp() {
    std::vector<std::string> names;
    for (const Rank owner : missing_) names.push_back(MemberName(context_.group->view(), owner));
    error_.Update(absl::UnavailableError(
        absl::StrCat("sign-mean got no answer from ", FirstNames(names, kMaxOwnersNamed))));
  }

  // Returns whether the last message has all its answers.
  bool AwaitOwn() {
    const absl::Time start = context_.clock->Now();
    bool answered = Note(links_->AwaitAnswers(absl::InfinitePast(), {}, /*extends=*/false));
    if (!answered && !hurried_at_.has_value() && WhyOver().ok()) {
      answered = Note(links_->AwaitAnswers(start, deadline_));
      if (!answered && WhyOver().ok()) {
        links_->Hurry();
        hurried_at_ = context_.clock->Now();
      }
    }
    if (!answered && hurried_at_.has_value()) {
      answered = Note(links_->AwaitAnswers(*hurried_at_, kHurriedDeadlines * deadline_));
      if (!answered && !over_) GiveUp();
    }
    watch_.Waited(start, stats_);
    return answered;
  }

  absl::StatusOr<double> NormOf(size_t fragment) {
    const BlockRange range = roles_.fragment(fragment);
    const SignSlot own = replica_.own();
    double squared = 0;
    for (size_t block = range.begin; block < range.end; ++block)
      squared += SquaredNormOf({layout_, own, block});
    if (std::isfinite(static_cast<float>(squared))) return std::sqrt(squared);
    context_.metrics->Add(CounterId::kNonFinite, 1, "weights");
    return DivergedError(
        "the weights are not finite: training has diverged; lower the learning rate");
  }

  void Send(SignHeader header) {
    links_->Send(header, replica_.own());
    hurried_at_.reset();
    sent_at_ = context_.clock->Now();
    sent_in_ = steps_done_;
  }

  absl::Status Run(SignStep pass) {
    pass.unites = uniting_;
    pass.pull = uniting_ ? 0 : kDriftPull / static_cast<float>(roles_.fragments());
    const absl::Time start = context_.clock->Now();
    const absl::Status status = replica_.Step(*context_.stream, pass);
    stats_.mixed += context_.clock->Now() - start;
    if (!absl::IsUnavailable(status)) return status;
    error_.Update(status);
    return absl::OkStatus();
  }

  // Applies all answers that have come, one of each owner at a time. If there is a `next` pass,
  // the last of them are left in the slot for that.
  absl::Status ApplyAnswers(SignStep* next = nullptr) {
    SignLinks::Answers answers = links_->TakeAnswers();
    const auto first_waiting = [&] {
      return std::ranges::find_if_not(answers, [](const auto& of) { return of.empty(); });
    };
    bool included = false, refused = false;
    for (auto first = first_waiting(); first != answers.end();) {
      const uint16_t fragment = first->front()->header().fragment;
      for (size_t owner = 0; owner < answers.size(); ++owner) {
        std::shared_ptr<const SignMessage> answer;
        if (!answers[owner].empty() && answers[owner].front()->header().fragment == fragment) {
          answer = std::move(answers[owner].front());
          answers[owner].pop_front();
          included |= answer->verdict(context_.rank) == SignVerdict::kIncluded;
          refused |= answer->verdict(context_.rank) == SignVerdict::kRefused;
          Study(*answer, owner);
        }
        Unpack(answer.get(), roles_.strip(fragment, owner));
      }
      first = first_waiting();
      if (first == answers.end() && next != nullptr) {
        next->answered = roles_.fragment(fragment);
      } else {
        GG_RETURN_IF_ERROR(Run({.answered = roles_.fragment(fragment)}));
      }
    }
    if (refused) return NoteRefusal();
    if (included && !uniting_) {
      refusals_ = 0;
      watch_.Done(context_.rank, sent_at_, stats_);
      stats_.staleness_steps = static_cast<double>(steps_done_ - sent_in_);
    }
    return absl::OkStatus();
  }

  // Without an answer, the strip stays as it is.
  void Unpack(const SignMessage* answer, BlockRange strip) {
    const SignSlot slot = replica_.answer();
    std::optional<SignMessage::Reader> reader;
    int included = 0;
    if (answer != nullptr) reader.emplace(layout_, *answer, context_.size);
    if (answer != nullptr && answer->verdict(context_.rank) == SignVerdict::kIncluded) {
      for (Rank r = 0; r < context_.size; ++r)
        included += answer->verdict(r) == SignVerdict::kIncluded ? 1 : 0;
    }
    for (size_t block = strip.begin; block < strip.end; ++block) {
      const BlockRef into(layout_, slot, block);
      *into.signs = {};
      if (into.exact != nullptr) *into.exact = {};
      if (reader.has_value()) reader->Read(block, into);
      into.signs->share = static_cast<float>(included) / static_cast<float>(context_.size);
    }
  }

  // Follows the others' rounds, and names the members that this worker has waited for in vain.
  void Study(const SignMessage& answer, size_t owner) {
    const SignHeader header = answer.header();
    wants_more_ = header.wants_more != 0;
    if (header.kind == SignHeader::kUniting) {
      round_ = 0;
      return;
    }
    round_ = std::max(round_, header.round + 1);
    if (answer.verdict(context_.rank) == SignVerdict::kAbsent) return;
    for (Rank r = 0; r < context_.size; ++r) {
      // A gateway that waits for a late member makes its whole site miss the others' answer.
      if (roles_.IsBehindGateway(owner, r) || roles_.IsBehindGateway(owner, context_.rank))
        continue;
      const bool absent = answer.verdict(r) == SignVerdict::kAbsent;
      if (absent && !named_[r] && hurried_at_.has_value()) {
        context_.metrics->Add(CounterId::kGossipSkipped, 1, SkipReasonName(SkipReason::kLate));
        Report(r, IncidentKind::kLate,
               absl::StrCat("the mean of step ", step_, " left out ",
                            MemberName(context_.group->view(), r), ", which sent nothing within ",
                            absl::FormatDuration(deadline_), "; its progress counts when it does"));
      }
      named_[r] = absent && (named_[r] || hurried_at_.has_value());
    }
  }

  absl::Status NoteRefusal() {
    const std::string why =
        absl::StrCat("the update of ", MemberName(context_.group->view(), context_.rank),
                     " is over ", context_.spec.norm_limit,
                     " times as large as the model and as the others' (spec.exchange.norm_limit)");
    ++stats_.exchanges_skipped;
    context_.metrics->Add(CounterId::kGossipSkipped, 1, SkipReasonName(SkipReason::kNorm));
    if (++refusals_ == 1) Report(context_.rank, IncidentKind::kNorm, why);
    return refusals_ == context_.spec.quarantine_after ? DivergedError(why) : absl::OkStatus();
  }

  void Report(Rank about, IncidentKind kind, std::string detail) {
    if (!context_.on_incident) return;
    context_.on_incident(
        {step_, about, context_.group->view().members[about].worker_id, kind, std::move(detail)});
  }

  ExchangeStats TakeStats() {
    for (const auto& [peer, traffic] : links_->TakeTraffic()) {
      stats_.messages_sent += traffic.messages_sent;
      stats_.bytes_sent += traffic.bytes_sent;
      CountTraffic(context_, "sent", peer, traffic.messages_sent, traffic.bytes_sent);
      CountTraffic(context_, "received", peer, traffic.messages_received, traffic.bytes_received);
    }
    return std::exchange(stats_, ExchangeStats());
  }

  ExchangeContext context_;
  SignReplica& replica_ = *context_.sign_replica;
  const SignLayout& layout_ = *replica_.layout();
  const absl::Duration deadline_ = absl::Seconds(context_.spec.deadline_seconds);
  const absl::Duration collective_timeout_ = absl::Seconds(context_.spec.collective_seconds);
  const std::shared_ptr<SignLinks> links_ =
      std::make_shared<SignLinks>(context_, replica_.layout());
  const SignRoles& roles_ = links_->roles();
  SignAnchors anchors_{context_, replica_};
  PartnerWatch watch_{context_};

  bool entered_ = false, uniting_ = false, wants_more_ = false;
  double model_norm_ = 0;
  double lead_ = 0;  // the norm of this replica's, when the last Unite began
  uint64_t step_ = 0, steps_done_ = 0;
  std::optional<absl::StatusOr<bool>> received_;  // by AfterUpdate, in the present step
  uint64_t round_ = 0;                            // of the next message; it decides the fragment
  uint64_t messages_ = 0;                         // since the state was reset
  // Of the last message.
  absl::Time sent_at_;
  uint64_t sent_in_ = 0;  // steps done
  std::optional<absl::Time> hurried_at_;
  // As the links said last.
  bool over_ = false;
  absl::Status error_;
  std::vector<Rank> missing_;

  int64_t refusals_ = 0;                                        // in a row
  std::vector<bool> named_ = std::vector<bool>(context_.size);  // as absent, by rank
  ExchangeStats stats_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeSignMean(ExchangeContext context) {
  if (context.sign_replica == nullptr) {
    GG_ASSIGN_OR_RETURN(context.sign_replica, MakeHostSignReplica(*context.device, *context.arena));
  }
  return std::make_unique<SignMean>(std::move(context));
}

}  // namespace gg
