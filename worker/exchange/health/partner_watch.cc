// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/partner_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

// Of the deadline: what a partner in step hardly ever takes, and a small part of what waiting for one that is
// not would cost.
constexpr double kWorthALook = 0.125;

SkipReason ReasonOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kCancelled:
      return SkipReason::kLate;
    case absl::StatusCode::kDataLoss:
    case absl::StatusCode::kInvalidArgument:  // a message of another size
      return SkipReason::kCorrupt;
    default:
      return SkipReason::kLost;
  }
}

SkipReason ReasonOf(ReceiptVerdict verdict) {
  switch (verdict) {
    case ReceiptVerdict::kNonFinite:
      return SkipReason::kNonFinite;
    case ReceiptVerdict::kNorm:
      return SkipReason::kNorm;
    case ReceiptVerdict::kStale:
      return SkipReason::kStale;
    case ReceiptVerdict::kTake:
    case ReceiptVerdict::kQuarantine:
      break;
  }
  return SkipReason::kQuarantine;
}

}  // namespace

absl::string_view SkipReasonName(SkipReason reason) {
  switch (reason) {
    case SkipReason::kLate:
      return "late";
    case SkipReason::kLost:
      return "lost";
    case SkipReason::kCorrupt:
      return "corrupt";
    case SkipReason::kNonFinite:
      return "nonfinite";
    case SkipReason::kNorm:
      return "norm";
    case SkipReason::kStale:
      return "stale";
    case SkipReason::kQuarantine:
      return "quarantine";
    case SkipReason::kSendPending:
      return "send_pending";
    case SkipReason::kSendFailed:
      return "send_failed";
    case SkipReason::kAverage:
      return "average";
  }
  return "unknown";
}

PartnerWatch::PartnerWatch(ExchangeContext& context)
    : context_(context),
      deadline_(absl::Seconds(context.spec.deadline_seconds)),
      budget_(deadline_),
      health_(context.size, deadline_),
      told_away_(static_cast<size_t>(context.size)) {}

absl::Duration PartnerWatch::Patience(Rank partner, absl::Time now) const {
  return wait_share_ * health_.Patience(partner, now);
}

absl::Time PartnerWatch::WaitUntil(Rank partner, uint64_t round) const {
  const absl::Time now = context_.clock->Now();
  if (health_.Aside(partner, round, now)) return now;
  const absl::Duration left =
      std::max(absl::ZeroDuration(), budget_.left() - (1 - wait_share_) * deadline_);
  return std::max(now + std::min(left, Patience(partner, now)),
                  Extension(partner, round).value_or(now));
}

std::optional<absl::Time> PartnerWatch::Extension(Rank partner, uint64_t round) const {
  const absl::Time now = context_.clock->Now();
  const absl::Duration left =
      Patience(partner, now) - context_.group->Silence(partner, std::nullopt);
  if (left <= absl::ZeroDuration() || health_.Aside(partner, round, now)) return std::nullopt;
  return now + left;
}

absl::Time PartnerWatch::AskAt(Rank partner) const {
  const absl::Time now = context_.clock->Now();
  return health_.missed(partner) ? now : now + kWorthALook * deadline_;
}

void PartnerWatch::StandsAside(Rank partner, uint64_t round) {
  health_.StandsAside(partner, round, context_.clock->Now());
}

bool PartnerWatch::AnyAside(uint64_t round) const {
  for (Rank rank = 0; rank < context_.size; ++rank) {
    if (Aside(rank, round)) return true;
  }
  return false;
}

void PartnerWatch::Waited(absl::Time start, ExchangeStats& stats) {
  const absl::Duration waited = context_.clock->Now() - start;
  stats.waited += waited;
  budget_.Spend(waited);
}

void PartnerWatch::Done(Rank partner, absl::Time begun, ExchangeStats& stats, bool in_time) {
  in_time ? health_.Heard(partner) : health_.Alive(partner);
  if (in_time) told_away_[static_cast<size_t>(partner)] = false;
  ++stats.exchanges_done;
  context_.metrics->Add(CounterId::kGossipExchanges, 1, "ok");
  context_.metrics->Observe(HistogramId::kExchangeDuration,
                            absl::ToDoubleSeconds(context_.clock->Now() - begun));
}

void PartnerWatch::Missed(Rank partner, uint64_t step, int unit, const absl::Status& status,
                          ExchangeStats& stats) {
  const absl::Time now = context_.clock->Now();
  const SkipReason reason = ReasonOf(status);
  Skip(reason, stats);
  const bool waited = HasCause(status, ErrorCause::kSilence);
  Tell(partner, step, reason,
       absl::StrCat(
           "step ", step, " continued without bucket ", unit, " of ", Name(partner), ": ",
           status.message(),
           waited ? absl::StrCat(" within ", absl::FormatDuration(Patience(partner, now))) : ""));
  // A corrupt message costs no waiting, and its sender is alive.
  if (reason == SkipReason::kCorrupt) return;
  health_.Missed(partner, step, reason == SkipReason::kLost, now);
}

void PartnerWatch::MissedAside(Rank partner, uint64_t step, int unit, ExchangeStats& stats) {
  Skip(SkipReason::kLate, stats);
  TellAway(partner, step,
           absl::StrCat("step ", step, " continued without bucket ", unit, " of ", Name(partner),
                        ", which is not exchanging for now: it has reached the end of an epoch or "
                        "its last step"));
}

void PartnerWatch::MissedPassed(Rank partner, uint64_t step, int unit, ExchangeStats& stats) {
  Skip(SkipReason::kLate, stats);
  Tell(partner, step, SkipReason::kLate,
       absl::StrCat("step ", step, " continued without bucket ", unit, " of ", Name(partner),
                    ", which has moved on to a later one: its message was lost or skipped"));
}

void PartnerWatch::Refused(Rank partner, uint64_t step, int unit, ReceiptVerdict verdict,
                           const ReceiptGuard& guard, ExchangeStats& stats) {
  const SkipReason reason = ReasonOf(verdict);
  Skip(reason, stats);
  // Whatever it sends, it is there.
  health_.Alive(partner);
  if (verdict == ReceiptVerdict::kQuarantine) return;  // told when it began
  if (verdict == ReceiptVerdict::kNonFinite) {
    context_.metrics->Add(CounterId::kNonFinite, 1, "exchange");
  }
  if (guard.begun()) told_.erase({step, partner});
  Tell(partner, step, guard.begun() ? SkipReason::kQuarantine : reason,
       absl::StrCat("step ", step, " rejected bucket ", unit, " of ", Name(partner), ": ",
                    guard.why()));
}

void PartnerWatch::SendHeldBack(Rank partner, uint64_t step, uint64_t round, int unit) {
  Count(SkipReason::kSendPending);
  if (Aside(partner, round)) return;
  Tell(partner, step, SkipReason::kLate,
       absl::StrCat("step ", step, " did not send bucket ", unit, " to ", Name(partner),
                    ", which has not received the previous messages for that bucket"));
  // Several steps: not a hiccup.
  health_.Missed(partner, step, true, context_.clock->Now());
}

void PartnerWatch::SendFailed(Rank partner, uint64_t step, const absl::Status& status) {
  // Our own group closing, or the partner's step being over: nobody's fault.
  if (status.code() == absl::StatusCode::kCancelled) return;
  Count(SkipReason::kSendFailed);
  Tell(partner, step, SkipReason::kLost,
       absl::StrCat("the message of step ", step, " to ", Name(partner),
                    " failed: ", status.message()));
  health_.Missed(partner, step, true, context_.clock->Now());
}

void PartnerWatch::AverageFailed(Rank partner, uint64_t step, const absl::Status& status) {
  Count(SkipReason::kAverage);
  if (partner < 0) return;
  Tell(partner, step, ReasonOf(status), absl::StrCat("step ", step, ": ", status.message()));
}

void PartnerWatch::Skip(SkipReason reason, ExchangeStats& stats) {
  ++stats.exchanges_skipped;
  context_.metrics->Add(CounterId::kGossipExchanges, 1,
                        reason == SkipReason::kLate ? "late" : "lost");
  Count(reason);
}

void PartnerWatch::Count(SkipReason reason) {
  context_.metrics->Add(CounterId::kGossipSkipped, 1, SkipReasonName(reason));
}

void PartnerWatch::Tell(Rank partner, uint64_t step, SkipReason reason, std::string detail) {
  if (!health_.WorthWaiting(partner, context_.clock->Now())) return;
  if (!told_.insert({step, partner}).second) return;
  // Steps only grow: what lies far back is not asked for again.
  while (told_.size() > 64) told_.erase(told_.begin());
  if (!context_.on_incident) return;
  context_.on_incident({.step = step,
                        .partner = partner,
                        .worker_id = context_.group->view().members[partner].worker_id,
                        .reason = ParseIncident(SkipReasonName(reason)).kind,
                        .detail = std::move(detail)});
}

void PartnerWatch::TellAway(Rank partner, uint64_t step, std::string detail) {
  if (told_away_[static_cast<size_t>(partner)]) return;
  told_away_[static_cast<size_t>(partner)] = true;
  Tell(partner, step, SkipReason::kLate, std::move(detail));
}

std::string PartnerWatch::Name(Rank partner) const {
  return MemberName(context_.group->view(), partner);
}

}  // namespace gg
