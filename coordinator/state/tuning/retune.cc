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
#include "coordinator/state/recovery/known_checkpoints.h"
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
constexpr absl::Duration kMinViewGap = absl::Seconds(3);
constexpr absl::Duration kMaxViewGap = absl::Minutes(2);
// A view pays only if training lasts longer than both.
constexpr absl::Duration kMinTimeLeft = absl::Milliseconds(1500);
constexpr int kViewCostsLeft = 3;

constexpr absl::Duration kCalmTime = absl::Seconds(60);  // before lock step; doubles at a relapse
constexpr int kMaxCalmDoublings = 10;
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
                  pace.measured_at >= pace.entered->time;
         });
}

// From the present view to the start of the last member's first step; 0 unless it is a tuning view.
absl::Duration ViewCost(const Job& job) {
  absl::Duration cost;
  if (job.watch.tuned_view != job.view) return cost;
  for (const JobMember& member : job.members) {
    const absl::Duration step = absl::Seconds(member.pace.typical_step);
    cost = std::max(cost, member.pace.entered->time - step - job.watch.tuned_at);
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

bool IsJoinUnderWay(const Job& job, absl::Time now) {
  return std::ranges::any_of(job.newcomers, [&](const auto& entry) {
    const auto rest = job.resting.find(entry.first);
    return !entry.second.returns || rest == job.resting.end() || now >= rest->second.until;
  });
}

// `saving`: the share of the time to a loss that the change is expected to save.
bool MayChangeView(const ClusterState& state, const Job& job, double saving, absl::Time now) {
  const bool pauses = job.pause.has_value() && job.pause->checkpoint.has_value();
  if (IsUnsettled(job) || pauses || IsJoinUnderWay(job, now)) return false;
  const absl::Duration cost = ViewCost(job);
  const absl::Duration gap = cost / std::max(kViewTimeShare, saving / 2);
  return now >= job.watch.tuned_at + std::clamp(gap, kMinViewGap, kMaxViewGap) &&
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

ViewTuning WithoutShares(ViewTuning tuning) {
  tuning.exchange.shares.clear();
  return tuning;
}

// A pause needs a checkpoint of all members. Those that are several apart may never write the same.
bool PauseNeedsLockStep(const ClusterState& state, const Job& job) {
  if (!job.pause.has_value()) return false;
  if (!job.tuning.exchange.no_wait()) return true;
  const auto unfinished = state.unfinished_checkpoints.find(job.id);
  const auto of_view = [&](const JobCheckpoint& c) { return IdOf(c.name).view == job.view; };
  return unfinished != state.unfinished_checkpoints.end() &&
         std::ranges::count_if(unfinished->second, of_view) > 1;
}

// The spec that tunings are chosen for.
JobSpec SpecToTune(const Job& job) {
  JobSpec spec = Tuned(job.spec, {});
  spec.exchange.adaptive_deadline &= !job.watch.needs_lock_step;
  return spec;
}

bool ToleratesSlowWorkers(const Job& job) {
  return MayStopWaiting(SpecToTune(job)) && job.spec.workers.stragglers != "evict";
}

std::string BottleneckMessage(const Job& job, double gain) {
  return absl::StrFormat(
      "%s holds the others up, so the workers take samples by speed, for about %.0f %% more per "
      "second%s",
      Describe(job, job.watch.bottleneck), 100 * gain,
      job.tuning.exchange.no_wait() ? ""
                                    : ". The run is no longer bit-reproducible; "
                                      "spec.exchange.adaptive_deadline: false keeps lock step");
}

// What holds for a job at this moment.
struct Findings {
  Rank straggler = -1;
  std::optional<LinkFacts> link;
  std::optional<ViewTuning> for_link;  // other settings than the present ones
  bool needs_advice = false;
  std::string obstacle = {};              // to `tune: auto`, for the advice
  std::optional<Withheld> withheld = {};  // the advice of a tuned job, in place of the obstacle
};

// The settings that `tune: auto` would choose, or the rest of "tune: auto cannot act ...".
absl::StatusOr<ViewTuning> TryTuning(const Job& job, const LinkFacts& link) {
  const auto cannot = [](const auto&... why) {
    return absl::FailedPreconditionError(absl::StrCat(why...));
  };
  if (const absl::string_view obstacle = TuningObstacle(job.spec); !obstacle.empty())
    return cannot(obstacle);
  if (ViewTuning fit = FitToLink(SpecToTune(job), link); fit != ViewTuning()) return fit;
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
  const ViewTuning present = WithoutShares(job.tuning);
  const JobSpec spec = SpecToTune(job);
  if (present != ViewTuning()) {
    if (!StillFits(spec, link, present)) found.for_link = FitToLink(spec, link);
  } else if (IsLinkBound(WithSettings(spec.exchange, link), link)) {
    const absl::StatusOr<ViewTuning> fit = TryTuning(job, link);
    if (fit.ok() && spec.exchange.tune == "auto") found.for_link = *fit;
    found.obstacle = std::string(fit.status().message());
    found.needs_advice = !found.for_link.has_value() && found.straggler < 0 && !link.no_wait &&
                         !job.watch.advised && !(IsTunable(spec) && WaitingPays(spec, link));
  }
  const ExchangeSpec running =
      WithSettings(spec.exchange, link, present.exchange, present.hides_latency);
  if (IsTunable(spec) && !job.watch.advised && found.straggler < 0 && !found.for_link.has_value() &&
      IsLinkBound(running, link)) {
    found.withheld = WithheldByLossGap(spec, link);
    found.needs_advice |= found.withheld.has_value();
  }
  return found;
}

double ExpectedSaving(const Job& job, const Findings& found) {
  if (!found.for_link.has_value()) return 0;
  const auto time = [&](const ViewTuning& tuning) {
    return ForecastOf(SpecToTune(job).exchange, *found.link, tuning).time_to_loss();
  };
  return 1 - time(*found.for_link) / time(job.tuning);
}

TuningWatch Watched(const Job& job, const Findings& found, absl::Time now) {
  const auto track = [&](bool holds, absl::Time* since) {
    *since = holds ? std::min(*since, now) : absl::InfiniteFuture();
  };
  TuningWatch watch = job.watch;
  track(job.tuning.exchange.no_wait() && found.straggler < 0 && HaveEqualSpeeds(job),
        &watch.calm_since);
  track(found.for_link.has_value(), &watch.misfit_since);
  track(found.needs_advice, &watch.link_bound_since);
  // Wrong shares show as drift, unless the members meet after each round of a script.
  const bool waits = !job.tuning.exchange.no_wait() || job.spec.runs_script();
  if (waits && !job.spec.exchange.proportional_batches) WatchBottleneck(job, now, &watch);
  return watch;
}

// The next tuning, and a note for each reason; no notes: it stays.
struct TuningChange {
  ViewTuning tuning;
  std::vector<JobNote> notes;
};

void ReturnToLockStep(TuningChange& next, absl::Time now) {
  next.tuning.exchange.shares.clear();
  next.tuning.hides_latency = false;
  next.notes.push_back(
      {now, false, "LockStep", "the workers return to lock step, which their script needs", ""});
}

TuningChange NextTuning(const ClusterState& state, const Job& job, const Findings& found,
                        absl::Time now) {
  TuningChange next = {job.tuning, {}};
  const auto note = [&](const char* reason, std::string message, std::string worker_id = "") {
    next.notes.push_back({now, false, reason, std::move(message), std::move(worker_id)});
  };
  if (PauseNeedsLockStep(state, job)) {
    next.tuning.exchange.shares.clear();
    next.tuning.hides_latency = false;
    if (job.tuning.exchange.no_wait())
      note("LockStep", "the workers return to lock step, to pause at one checkpoint");
    return next;
  }
  // The first tuning does not wait: each second without it is costly.
  if (found.for_link.has_value() && (WithoutShares(job.tuning) == ViewTuning() ||
                                     now >= job.watch.misfit_since + kLinkChangeTime)) {
    next.tuning = *found.for_link;
    const bool needless =
        job.tuning.hides_latency && !next.tuning.hides_latency && found.straggler < 0;
    if (!needless) next.tuning.exchange.shares = job.tuning.exchange.shares;
    note("ExchangeTuned", TunedMessage(job.spec, *found.link, *found.for_link));
  }
  std::vector<int64_t>& shares = next.tuning.exchange.shares;
  const absl::Duration calm = kCalmTime * (1 << std::min(job.watch.returns, kMaxCalmDoublings));
  if (shares.empty()) {
    const bool tolerates = found.straggler >= 0 && ToleratesSlowWorkers(job);
    if (tolerates || next.tuning.hides_latency) shares = MeasuredShares(job, found.straggler >= 0);
    if (tolerates) {
      note("NoWait", NoWaitMessage(job, found.straggler, shares),
           job.members[found.straggler].worker.worker_id);
    }
  } else if (job.watch.needs_lock_step) {
    ReturnToLockStep(next, now);
  } else if (!next.tuning.hides_latency && now >= job.watch.calm_since + calm) {
    shares.clear();
    note("LockStep", absl::StrCat("the workers have been equally fast for ",
                                  absl::ToInt64Seconds(calm), " s, and return to lock step"));
  } else if (const std::optional<Rebalancing> rebalancing = Rebalance(job)) {
    shares = rebalancing->shares;
    note("Rebalanced", RebalancedMessage(job, *rebalancing));
  }
  if (const std::optional<double> gain = LastingGain(job, now);
      gain.has_value() && next.notes.empty() && ToleratesSlowWorkers(job)) {
    std::vector<int64_t> measured = MeasuredShares(job, /*has_straggler=*/true);
    // Punctual members have equal shares, so the slowest of them may stay the bottleneck.
    const bool is_punctual = measured[job.watch.bottleneck] == ExchangeTuning::kFullShare;
    if (is_punctual && HasFreshPartners(job)) return next;
    note(shares.empty() ? "NoWait" : "Rebalanced", BottleneckMessage(job, *gain),
         job.members[job.watch.bottleneck].worker.worker_id);
    shares = std::move(measured);
  }
  return next;
}

Decision ChangeTuning(const ClusterState& state, const Job& job, TuningChange next,
                      absl::Time now) {
  if (next.notes.empty()) return {};
  Regrouping how;
  how.change = ViewChange::kTuned;
  how.tuning = std::move(next.tuning);
  how.note = next.notes.front().reason;
  how.message = next.notes.front().message;
  how.worker_id = next.notes.front().worker_id;
  Decision decision = Regroup(state, job, how, now);
  if (next.notes.size() > 1) Record(job, next.notes.back(), &decision);
  return decision;
}

// A measured step would first wait for a whole untuned message. If that takes longer than even the
// first step, start-up included, the idle link's measurement is evidence enough.
Decision TuneFromIdleLink(const ClusterState& state, const Job& job, absl::Time now) {
  const auto after_first_step = [&](const JobMember& member) {
    return member.phase == MemberPhase::kRunning && member.pace.entered.has_value() &&
           member.pace.reports.size() <= kMaxEarlyReports && member.progress.step_seconds > 0 &&
           IsPresent(state, member);
  };
  if (job.state != JobState::kRunning || job.tuning != ViewTuning() || !IsTunable(job.spec) ||
      IsUnsettled(job) || job.pause.has_value() || IsJoinUnderWay(job, now) ||
      !std::ranges::all_of(job.members, after_first_step)) {
    return {};
  }
  const std::optional<LinkFacts> link = MeasuredLinks(job);
  if (!link.has_value() ||
      TransferSeconds(WithSettings(job.spec.exchange, *link), *link) <= link->step_seconds)
    return {};
  const Findings found = {.link = link, .for_link = FitToLink(SpecToTune(job), *link)};
  // Leaving lock step needs measured speeds.
  if (found.for_link == ViewTuning() || found.for_link->hides_latency) return {};
  return ChangeTuning(state, job, NextTuning(state, job, found, now), now);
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
  if (!MayChangeView(state, job, ExpectedSaving(job, found), now)) return {};
  return ChangeTuning(state, job, NextTuning(state, job, found, now), now);
}

}  // namespace

Decision KeepInLockStep(const ClusterState& state, const Job& job, const std::string& why,
                        absl::Time now) {
  Decision decision;
  if (!job.watch.needs_lock_step) {
    TuningWatch watch = job.watch;
    watch.needs_lock_step = true;
    decision.events.emplace_back(event::TuningWatched{job.id, watch});
    Record(job, {now, false, "LockStepNeeded", why, ""}, &decision);
  }
  if (!job.tuning.exchange.no_wait() || !Trains(job.state) || IsUnsettled(job)) return decision;
  TuningChange next = {job.tuning, {}};
  ReturnToLockStep(next, now);
  return Then(decision, ChangeTuning(state, job, std::move(next), now));
}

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
