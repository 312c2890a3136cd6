// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/retune.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/members/set_aside.h"
#include "coordinator/state/tuning/links.h"
#include "coordinator/state/tuning/messages.h"
#include "coordinator/state/tuning/shares.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// A member that has not reported for longer than both may be frozen, and would hold up the view.
constexpr absl::Duration kMaxReportAge = absl::Milliseconds(500);
constexpr double kMaxReportAgeSteps = 2;
// Tuning views may take this share of the time, or half of what the next one saves if that is more.
constexpr double kViewTimeShare = 0.1;
constexpr absl::Duration kMinShareGap = absl::Milliseconds(500), kMinLinkGap = absl::Seconds(3);
constexpr absl::Duration kMaxViewGap = absl::Minutes(2);
// A view pays only if training lasts longer than both.
constexpr absl::Duration kMinTimeLeft = absl::Milliseconds(1500);
constexpr int kViewCostsLeft = 3;

// Members may train so many more steps before they leave a view.
constexpr double kStepsBeforeLeaving = 2;

constexpr absl::Duration kLinkChangeTime = absl::Seconds(3);
constexpr absl::Duration kLinkBoundTime = absl::Seconds(3);
// Members start at different times, so some have measured steps while others take their first.
constexpr size_t kMaxEarlyReports = 2;

// All members train in the present view, and have measured steps in it.
bool AreAllMeasured(const Job& job) {
  return job.state == JobState::kRunning && job.members.size() > 1 &&
         std::ranges::all_of(job.members, [](const JobMember& member) {
           const MemberPace& pace = member.pace;
           return member.phase == MemberPhase::kRunning && pace.entered.has_value() &&
                  pace.measured_at >= *pace.entered;
         });
}

// The time in which the members did not train because of the present view; 0 unless it is a tuning view.
absl::Duration ViewCost(const Job& job) {
  absl::Duration cost;
  if (job.watch.tuned_view != job.view) return cost;
  for (const JobMember& member : job.members) {
    const absl::Duration trained = absl::Seconds(kStepsBeforeLeaving * job.watch.step_before +
                                                 RecentSteps(member.pace, 0).whole_step());
    cost = std::max(cost, *member.pace.entered - trained - job.watch.tuned_at);
  }
  return cost;
}

bool IsPresent(const ClusterState& state, const JobMember& member) {
  const auto worker = state.workers.find(member.worker.worker_id);
  return worker != state.workers.end() && worker->second.session != 0 &&
         !worker->second.departing.has_value() && member.sickness.empty();
}

bool IsReadyForView(const ClusterState& state, const Job& job, const JobMember& member,
                    absl::Time now) {
  if (!IsPresent(state, member)) return false;
  const MemberPace& pace = member.pace;
  double interval = RecentSteps(pace, 0).whole_step();
  // Members of a large job report only every few seconds.
  if (IsLarge(job)) {
    for (const StepTotals& report : pace.reports) interval = std::max(interval, report.seconds());
  }
  return now - pace.measured_at <=
         std::max(kMaxReportAge, absl::Seconds(kMaxReportAgeSteps * interval));
}

// Returns whether a worker that has reached `phase` is to join.
bool IsJoinUnderWay(const Job& job, MemberPhase phase, absl::Time now) {
  return std::ranges::any_of(job.newcomers, [&](const auto& entry) {
    const auto rest = job.resting.find(entry.first);
    return entry.second.member.phase >= phase &&
           (!entry.second.returns || rest == job.resting.end() || now >= rest->second.until);
  });
}

// `saving`: the share of the time to a loss that the change is expected to save.
bool MayChangeView(const ClusterState& state, const Job& job, double saving, absl::Duration min_gap,
                   absl::Time now) {
  const bool pauses = job.pause.has_value() && job.pause->checkpoint.has_value();
  if (IsUnsettled(job) || pauses || IsJoinUnderWay(job, MemberPhase::kReady, now)) return false;
  const absl::Duration cost = ViewCost(job);
  const absl::Duration gap = cost / std::max(kViewTimeShare, saving / 2);
  return now >= job.watch.tuned_at + std::clamp(gap, min_gap, kMaxViewGap) &&
         absl::Seconds(SecondsLeft(job)) > std::max(kMinTimeLeft, kViewCostsLeft * cost) &&
         std::ranges::all_of(job.members, [&](const JobMember& member) {
           return IsReadyForView(state, job, member, now);
         });
}

// The first that is slow by itself, not by its exchange; -1 = none.
Rank FirstStraggler(const Job& job) {
  for (Rank rank = 0; rank < job.view_size; ++rank) {
    const std::string& cause = job.members[rank].slow_cause;
    if (!cause.empty() && cause != "network") return rank;
  }
  return -1;
}

ExchangeTuning WithoutShares(ExchangeTuning tuning) {
  tuning.shares.clear();
  return tuning;
}

// The spec that tunings are chosen for.
JobSpec SpecToTune(const Job& job) {
  return Tuned(job.spec, {});
}

// What holds for a job at this moment.
struct Findings {
  Rank straggler = -1;
  std::optional<LinkFacts> link;
  std::optional<ExchangeTuning> for_link;  // other settings than the present ones
  bool needs_advice = false;
  std::string obstacle = {};              // to `tune: auto`, for the advice
  std::optional<Withheld> withheld = {};  // the advice of a tuned job, in place of the obstacle
};

// The settings that `tune: auto` would choose, or the rest of "tune: auto cannot act ...".
absl::StatusOr<ExchangeTuning> TryTuning(const Job& job, const LinkFacts& link) {
  const auto cannot = [](const auto&... why) {
    return absl::FailedPreconditionError(absl::StrCat(why...));
  };
  if (const absl::string_view obstacle = TuningObstacle(job.spec); !obstacle.empty())
    return cannot(obstacle);
  if (ExchangeTuning fit = FitToLink(SpecToTune(job), link); fit != ExchangeTuning()) return fit;
  const auto& fixed = job.spec.exchange.fixed;
  return fixed.empty() ? cannot("beyond what the job sets")
                       : cannot("while the job fixes ", absl::StrJoin(fixed, ", "));
}

Findings Examine(const Job& job) {
  Findings found;
  found.straggler = FirstStraggler(job);
  found.link = MeasuredLinks(job);
  if (!found.link.has_value()) return found;
  const LinkFacts& link = *found.link;
  const ExchangeTuning present = WithoutShares(job.tuning);
  const JobSpec spec = SpecToTune(job);
  if (present != ExchangeTuning()) {
    if (!StillFits(spec, link, present)) found.for_link = FitToLink(spec, link);
  } else if (IsLinkBound(WithSettings(spec.exchange, link), link)) {
    const absl::StatusOr<ExchangeTuning> fit = TryTuning(job, link);
    if (fit.ok() && spec.exchange.tune == "auto") found.for_link = *fit;
    found.obstacle = std::string(fit.status().message());
    found.needs_advice = !found.for_link.has_value() && found.straggler < 0 && !job.watch.advised &&
                         !(IsTunable(spec) && WaitingPays(spec, link));
  }
  const ExchangeSpec running = WithSettings(spec.exchange, link, present);
  if (IsTunable(spec) && !job.watch.advised && found.straggler < 0 && !found.for_link.has_value() &&
      IsLinkBound(running, link)) {
    found.withheld = WithheldByLossGap(spec, link);
    found.needs_advice |= found.withheld.has_value();
  }
  return found;
}

double ExpectedSaving(const Job& job, const Findings& found) {
  if (!found.for_link.has_value()) return 0;
  const auto time = [&](const ExchangeTuning& tuning) {
    return ForecastOf(SpecToTune(job).exchange, *found.link, tuning).time_to_loss();
  };
  return 1 - time(*found.for_link) / time(WithoutShares(job.tuning));
}

TuningWatch Watched(const Job& job, const Findings& found, absl::Time now) {
  const auto track = [&](bool holds, absl::Time* since) {
    *since = holds ? std::min(*since, now) : absl::InfiniteFuture();
  };
  TuningWatch watch = job.watch;
  track(found.for_link.has_value(), &watch.misfit_since);
  track(found.needs_advice, &watch.link_bound_since);
  return watch;
}

Decision ChangeTuning(const ClusterState& state, const Job& job, ExchangeTuning tuning,
                      const char* note, std::string message, absl::Time now) {
  Regrouping how;
  how.change = ViewChange::kTuned;
  how.tuning = std::move(tuning);
  how.note = note;
  how.message = std::move(message);
  return Regroup(state, job, how, now);
}

Decision TuneToLink(const ClusterState& state, const Job& job, const LinkFacts& link,
                    const ExchangeTuning& fit, absl::Time now) {
  ExchangeTuning tuning = fit;
  tuning.shares = job.tuning.shares;
  return ChangeTuning(state, job, std::move(tuning), "ExchangeTuned",
                      TunedMessage(job.spec, link, fit), now);
}

// The first tuning does not wait: each second without it is costly.
bool IsLinkTuningDue(const ClusterState& state, const Job& job, const Findings& found,
                     absl::Time now) {
  return found.for_link.has_value() &&
         (WithoutShares(job.tuning) == ExchangeTuning() ||
          now >= job.watch.misfit_since + kLinkChangeTime) &&
         !IsJoinUnderWay(job, MemberPhase::kPreparing, now) &&
         MayChangeView(state, job, ExpectedSaving(job, found), kMinLinkGap, now);
}

Decision FitToSpeeds(const ClusterState& state, const Job& job,
                     const std::optional<LinkFacts>& link, absl::Time now) {
  if (!SharesBySpeed(job)) return {};
  const std::optional<StepTimes> times = MeasureStepTimes(job, link);
  if (!times.has_value()) return {};
  const auto may_change_for = [&](double gain) {
    return MayChangeView(state, job, gain / (1 + gain), kMinShareGap, now);
  };
  const std::optional<Hindrance> slow = FindTooSlow(job, *times);
  if (slow.has_value() && slow->has_lasted)
    return may_change_for(slow->gain) ? SetAside(state, job, *slow, now) : Decision();
  if (AreSharesHeld(job)) return {};
  const std::optional<ShareChange> change = BetterShares(job, *times);
  if (!change.has_value() || !may_change_for(change->gain)) return {};
  // A member that is about to be set aside does not get back the share that it has lost in vain.
  const auto gets_more = [&](Rank rank) {
    return change->samples[rank] > job.members[rank].progress.sharing.samples;
  };
  if (slow.has_value() && std::ranges::any_of(slow->ranks, gets_more)) return {};
  ExchangeTuning tuning = job.tuning;
  tuning.shares = change->shares;
  return ChangeTuning(state, job, std::move(tuning), "Shares", SharesMessage(job, *change), now);
}

// A measured step would first wait for a whole untuned message. If that takes longer than even the
// first step, start-up included, the idle link's measurement is evidence enough.
Decision TuneFromIdleLink(const ClusterState& state, const Job& job, absl::Time now) {
  const auto after_first_step = [&](const JobMember& member) {
    return member.phase == MemberPhase::kRunning && member.pace.entered.has_value() &&
           member.pace.reports.size() <= kMaxEarlyReports && member.progress.step_seconds > 0 &&
           IsPresent(state, member);
  };
  if (job.state != JobState::kRunning || job.tuning != ExchangeTuning() || !IsTunable(job.spec) ||
      IsUnsettled(job) || job.pause.has_value() ||
      IsJoinUnderWay(job, MemberPhase::kPreparing, now) ||
      !std::ranges::all_of(job.members, after_first_step)) {
    return {};
  }
  const std::optional<LinkFacts> link = MeasuredLinks(job);
  if (!link.has_value() ||
      TransferSeconds(WithSettings(job.spec.exchange, *link), *link) <= link->step_seconds)
    return {};
  const ExchangeTuning fit = FitToLink(SpecToTune(job), *link);
  return fit == ExchangeTuning() ? Decision() : TuneToLink(state, job, *link, fit, now);
}

Decision RetuneJob(const ClusterState& state, const Job& job, absl::Time now) {
  const Findings found = Examine(job);
  Decision decision;
  TuningWatch watch = Watched(job, found, now);
  if (now >= watch.link_bound_since + kLinkBoundTime) {
    watch.advised = true;
    // A job that keeps to its bound does what it was asked to, so that is no warning.
    const bool warns = !found.withheld.has_value();
    const std::string message = warns ? LinkBoundMessage(job, *found.link, found.obstacle)
                                      : WithheldMessage(job, *found.link, *found.withheld);
    Record(job, {now, warns, "LinkBound", message, ""}, &decision);
  }
  if (watch != job.watch) {
    decision.events.emplace_back(event::TuningWatched{job.id, watch});
    return decision;
  }
  if (IsLinkTuningDue(state, job, found, now))
    return TuneToLink(state, job, *found.link, *found.for_link, now);
  return FitToSpeeds(state, job, found.link, now);
}

}  // namespace

Decision Retune(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!IsProgressDue(state, job, now)) continue;
    Decision decision =
        AreAllMeasured(job) ? RetuneJob(state, job, now) : TuneFromIdleLink(state, job, now);
    if (!decision.events.empty()) return decision;
  }
  return {};
}

}  // namespace gg
