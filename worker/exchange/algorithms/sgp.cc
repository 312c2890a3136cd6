// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/sgp.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/algorithms/push_method.h"
#include "worker/exchange/algorithms/share_ledger.h"
#include "worker/exchange/health/partners_ahead.h"
#include "worker/exchange/health/rounds.h"
#include "worker/exchange/rule.h"
#include "worker/transport/link_bound.h"

namespace gg {
namespace {

// So long a push that a later one of its sender has overtaken may still come.
constexpr uint64_t kOvertakenRounds = 4;
// A worker that others do not wait for gets fewer halves than it gives away, and its updates are
// divided by its weight: below a weight (sgp.h) it gives nothing away. Whatever the bound, updates
// do not become more than 2 to the power of this and one more times as large.
constexpr uint64_t kMostHalvings = 11;

double LeastWeight(uint64_t under_way) {
  return std::ldexp(1.0, -static_cast<int>(std::min(2 * under_way + 1, kMostHalvings)));
}

class Sgp final : public PushMethod {
 public:
  Sgp(ExchangeContext context, size_t floats, OverlapMode overlap, WireFormat format,
      std::unique_ptr<PartnerSchedule> schedule)
      : PushMethod(std::move(context), floats, Mailbox::kHeldPerPeer * LinkBound(schedule->size()),
                   format),
        overlapped_(overlap == OverlapMode::kStep),
        bound_(context_.spec.staleness_bound > 0
                   ? static_cast<uint64_t>(context_.spec.staleness_bound)
                   : 1),
        least_weight_(LeastWeight(overlapped_ ? bound_ : 0)),
        schedule_(std::move(schedule)),
        ahead_(*schedule_, context_.rank, *context_.group),
        rounds_(*context_.group, context_.size, watch_),
        pushed_(static_cast<size_t>(context_.size)),
        came_(pushed_.size(), ShareLedger(context_.size)),
        heard_(pushed_.size()) {
    rounds_.OnStopWaiting([this] { average_.StopWaiting(); });
    rounds_.OnNews([weak = std::weak_ptr(mailbox_)] {
      if (const auto mailbox = weak.lock()) mailbox->Wake();
    });
    rounds_.HeldBack([weak = std::weak_ptr(outbox_)](Rank to, uint64_t round) {
      const auto outbox = weak.lock();
      return outbox && outbox->HeldBack(to, round);
    });
  }

  absl::Status BeginStep(uint64_t step) override {
    closing_ = false;
    GG_RETURN_IF_ERROR(PushMethod::BeginStep(step));
    rounds_.Begin(step);
    watch_.ResetBudget();
    ShowRound(*context_.metrics, *schedule_, context_.spec.rotate, rounds_.now());
    stats_.met = Meeting{rounds_.now(), ahead_.Of(rounds_.now())};
    if (overlapped_ && rounds_.now() > bound_) {
      GG_RETURN_IF_ERROR(WaitFor(rounds_.now() - bound_ - 1));
    }
    StandInForMissing(kOvertakenRounds);
    return TakeIn(overlapped_ ? kAll : rounds_.now());
  }

  absl::Status GradientReady(BlockIndex block) override {
    if (weight_ != 1) GG_RETURN_IF_ERROR(Scale(weight_, context_.arena->weights(block)));
    return PushMethod::GradientReady(block);
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    closing_ = true;
    GG_RETURN_IF_ERROR(TakeIn(kAll));
    return PushMethod::AverageReplicas(deadline);
  }

  StragglerControl& stragglers() override { return rounds_; }

 protected:
  absl::Status AfterStep() override {
    if (weight_ != 1) GG_RETURN_IF_ERROR(Scale(1 / weight_, context_.arena->weights()));
    GG_RETURN_IF_ERROR(PushHalf());
    if (overlapped_) return absl::OkStatus();
    GG_RETURN_IF_ERROR(WaitFor(rounds_.now()));
    return TakeIn(rounds_.now() + 1);
  }

  absl::StatusOr<double> Close(absl::Time deadline) override {
    StandInForMissing(0);  // nothing is under way any more
    GG_RETURN_IF_ERROR(TakeIn(kAll));
    return PushMethod::Close(deadline);
  }

  uint64_t Pace() const override { return rounds_.now(); }
  std::optional<double> Share() const override { return weight_; }

  absl::Status OnArrival(const Inbox::Arrival& arrival) override {
    heard_[arrival.from] = std::max(heard_[arrival.from], arrival.note.step + 1);
    if (arrival.note.kind == kNothing) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const bool sound, Sound(arrival));
    if (!sound) return absl::OkStatus();
    if (closing_) return TakeIn(arrival);
    waiting_.push_back(arrival);
    kept_ = true;
    return absl::OkStatus();
  }
  bool Keeps() override { return std::exchange(kept_, false); }

  // What did not leave is ours again.
  void OnFailure(PushOutbox::Failure& failure) override {
    pushed_[failure.to] -= failure.note.weight;
    returned_.push_back(std::move(failure));
  }

 private:
  static constexpr uint64_t kAll = ~uint64_t{0};
  enum Kind : uint64_t {
    kShare = kFirstKind,
    kNothing,  // instead of a share that could not be sent: nobody need wait for it
  };

  absl::Status Scale(double factor, Flat values) {
    return context_.device->Axpby(*context_.stream, static_cast<float>(factor), values, 0, values);
  }

  absl::Status PushHalf() {
    const Rank to = schedule_->At(context_.rank, rounds_.now()).send_to;
    // What is pushed to a worker that is away may never be seen again.
    if (to < 0 || !watch_.WorthWaiting(to) || watch_.Aside(to, rounds_.now())) {
      return absl::OkStatus();
    }
    PushNote note{.kind = kNothing, .step = rounds_.now()};
    const bool too_little = weight_ < (served_ ? least_weight_ : LeastWeight(0));
    if (too_little) context_.metrics->Add(CounterId::kPushesWithheld, 1);
    // Who has done its steps gives nothing back any more.
    if (too_little || HasEnded(to)) {
      outbox_->Push(to, note);
      return absl::OkStatus();
    }
    const absl::Time start = context_.clock->Now();
    absl::StatusOr<Flat> room = outbox_->Outgoing(to);
    absl::Status heard;
    const auto wait = [&](absl::Time until, absl::FunctionRef<bool()> enough) {
      const auto full = [&] { return heard.ok() && room.ok() && room->empty(); };
      while (full() && !enough() && mailbox_->Await(until).ok()) {
        heard = Attend();
        room = outbox_->Outgoing(to);
      }
      return !full() || aborted();
    };
    if (room.ok() && room->empty()) rounds_.Await(to, rounds_.now(), wait);
    watch_.Waited(start, stats_);
    GG_RETURN_IF_ERROR(heard);
    GG_RETURN_IF_ERROR(mailbox_->aborted());
    GG_ASSIGN_OR_RETURN(const Flat message, std::move(room));
    pushed_at_ = context_.clock->Now();
    if (message.empty()) {
      watch_.SendHeldBack(to, step_, rounds_.now(), 0);
      outbox_->Push(to, note);
      return absl::OkStatus();
    }
    GG_RETURN_IF_ERROR(Halve(to, message));
    stats_.mixed += context_.clock->Now() - pushed_at_;
    weight_ /= 2;
    pushed_[to] += weight_;
    note.kind = kShare;
    note.number = std::bit_cast<uint64_t>(pushed_[to]);
    note.weight = weight_;
    return Push(to, note, message.size());
  }

  // Waits until the partner's push of `round` is there, or is known not to come.
  absl::Status WaitFor(uint64_t round) {
    served_ = true;
    const Rank from = schedule_->At(context_.rank, round).recv_from;
    if (from < 0) return absl::OkStatus();
    const absl::Time start = context_.clock->Now();
    absl::Status news;
    absl::Status heard = Attend();
    const auto wait = [&](absl::Time until, absl::FunctionRef<bool()> enough) {
      news = absl::OkStatus();
      while (heard.ok() && heard_[from] <= round && news.ok() && !enough()) {
        if (inbox_->TakeDamage(from)) {
          news = absl::DataLossError("its push arrived corrupt");
          break;
        }
        news = inbox_->Reachable(from) ? mailbox_->Await(until)
                                       : absl::UnavailableError("the connection to it is broken");
        heard = Attend();
      }
      const bool gone = !news.ok() && !absl::IsDeadlineExceeded(news);
      return gone || !heard.ok() || heard_[from] > round;
    };
    const Rounds::Said said = rounds_.Await(from, round, wait);
    watch_.Waited(start, stats_);
    GG_RETURN_IF_ERROR(heard);
    GG_RETURN_IF_ERROR(mailbox_->aborted());
    served_ = heard_[from] > round;
    if (served_) return absl::OkStatus();
    if (said == Rounds::Said::kPassed) {
      watch_.MissedPassed(from, step_, 0, stats_);
      return absl::OkStatus();
    }
    if (said == Rounds::Said::kAside) {
      watch_.MissedAside(from, step_, 0, stats_);
      return absl::OkStatus();
    }
    rounds_.Ask(from, round);
    inbox_->LookFurther(from);
    watch_.Missed(from, step_, 0, news, stats_);
    return absl::OkStatus();
  }

  // Whether the share may be let near the model; what is wrong with it is counted.
  absl::StatusOr<bool> Sound(const Inbox::Arrival& arrival) {
    const PushNote& note = arrival.note;
    const bool sane = note.weight > 0 && note.weight < context_.size;
    const double sum = std::bit_cast<double>(note.number);
    if (sane && !came_[arrival.from].Came(note.step, note.weight, sum, rounds_.now())) {
      // Our own model stands for it already.
      watch_.Missed(arrival.from, note.step, 0,
                    absl::DeadlineExceededError("a later push had arrived long before it"), stats_);
      return false;
    }
    absl::Status status = arrival.status;
    if (status.ok() &&
        (note.kind != kShare || !sane || arrival.body.size() != context_.arena->size())) {
      status = absl::InvalidArgumentError("a push that does not belong to this job");
    }
    // The model of a worker with little weight may be far away, for its updates are those of a whole
    // one; it counts as little. However old: a share that was turned away would only be replaced by
    // our own model.
    const double counts = sane ? std::max(1.0, weight_ / note.weight) : 1;
    if (status.ok()) {
      GG_ASSIGN_OR_RETURN(const bool acceptable,
                          Acceptable(arrival, context_.arena->weights(), 0, counts));
      if (acceptable) return true;
    } else {
      watch_.Missed(arrival.from, note.step, 0, status, stats_);
    }
    if (sane) stand_in_ += note.weight;
    return false;
  }

  void StandInForMissing(uint64_t patience) {
    for (ShareLedger& ledger : came_) stand_in_ += ledger.GiveUp(rounds_.now(), patience);
  }

  // What is of rounds below `end`, in one order at every repetition. Where nobody waits, a partner
  // may be rounds ahead, and all is taken; where a step waits, what is for a later round is kept for
  // it, so that no result depends on who was faster.
  absl::Status TakeIn(uint64_t end) {
    // In place of shares that were lost or refused there is our own model: a sum of weights that
    // shrank would let all later updates grow.
    weight_ += std::exchange(stand_in_, 0);
    for (const PushOutbox::Failure& failure : std::exchange(returned_, {})) {
      GG_RETURN_IF_ERROR(
          Add(failure.body->floats().subspan(0, failure.floats), failure.note.weight));
      GG_RETURN_IF_ERROR(context_.stream->Synchronize());  // the body goes
    }
    std::sort(waiting_.begin(), waiting_.end(),
              [](const Inbox::Arrival& a, const Inbox::Arrival& b) {
                return std::tie(a.note.step, a.from) < std::tie(b.note.step, b.from);
              });
    size_t taken = 0;
    while (taken < waiting_.size() && waiting_[taken].note.step < end) {
      const absl::Time mixing = context_.clock->Now();
      GG_RETURN_IF_ERROR(TakeIn(waiting_[taken]));
      stats_.mixed += context_.clock->Now() - mixing;
      GG_RETURN_IF_ERROR(inbox_->Release(waiting_[taken++]));
    }
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<ptrdiff_t>(taken));
    return absl::OkStatus();
  }

  absl::Status TakeIn(const Inbox::Arrival& arrival) {
    if (DistanceDue()) {
      GG_ASSIGN_OR_RETURN(const double squared,
                          context_.device->SquaredDistance(
                              *context_.stream, context_.arena->weights(), arrival.body));
      ReportDistance(squared);
    }
    GG_RETURN_IF_ERROR(Add(arrival.body, arrival.note.weight));
    const uint64_t now = rounds_.now(), round = arrival.note.step;
    const uint64_t staleness = now > round ? now - round : 0;
    const bool in_time = staleness <= (overlapped_ ? bound_ + 1 : 0);
    watch_.Done(arrival.from, pushed_at_, stats_, in_time);
    stats_.staleness_steps = static_cast<double>(staleness);
    context_.metrics->Set(GaugeId::kGossipStaleness, stats_.staleness_steps);
    context_.metrics->Observe(HistogramId::kMessageAge, static_cast<double>(staleness));
    return absl::OkStatus();
  }

  // x <- x + weight z_s, as a mean of the two z.
  absl::Status Add(ConstFlat z, double weight) {
    const double sum = weight_ + weight;
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, static_cast<float>(weight / sum), z,
                                              static_cast<float>(weight_ / sum),
                                              context_.arena->weights()));
    weight_ = sum;
    return absl::OkStatus();
  }

  const bool overlapped_;
  const uint64_t bound_;  // rounds
  const double least_weight_;
  const std::unique_ptr<PartnerSchedule> schedule_;
  PartnersAhead ahead_;
  Rounds rounds_;

  double weight_ = 1;   // of this replica in the sum of all
  bool served_ = true;  // what was waited for last has come
  absl::Time pushed_at_;
  std::vector<double> pushed_;                 // by rank: the sum of the weights pushed to it
  std::vector<ShareLedger> came_;              // by rank: of those that it has pushed to us
  std::vector<uint64_t> heard_;                // by rank: 1 + the latest round of its pushes
  std::vector<Inbox::Arrival> waiting_;        // shares to be taken in
  std::vector<PushOutbox::Failure> returned_;  // pushes to be taken back
  double stand_in_ = 0;                        // weight of shares that have been lost
  bool kept_ = false;                          // the last arrival lies in waiting_
  bool closing_ = false;                       // what comes is taken in at once
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeSgp(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
  const OverlapMode overlap = context.plan().overlap;
  GG_ASSIGN_OR_RETURN(const WireFormat format, ParseEncoding(context.spec, context.seed));
  const size_t floats = context.arena->size();
  return std::make_unique<Sgp>(std::move(context), floats, overlap, format, std::move(schedule));
}

}  // namespace gg
