// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/stragglers.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/tuning/shares.h"
#include "coordinator/state/tuning/step_model.h"

namespace gg {
namespace {

// A machine may be busy with something else for a moment, and a step may be long.
constexpr absl::Duration kPatience = absl::Seconds(10);
constexpr int kPatienceSteps = 5;
constexpr absl::Duration kMinNamedTime = absl::Seconds(5);
// Of the factor: who has been called slow is not so any more below this.
constexpr double kRecovered = 0.8;
// A member with this slowness is slow in every step, and has not just frozen once.
constexpr double kStillSlow = 1.5;

struct Slowness {
  std::string cause;               // data | compute | network; "" = it is not slow
  double factor = 0;               // times the median of the others; 0 = not known
  double seconds = 0, others = 0;  // of a step: what `cause` is about
};

double Own(const ProgressReport& report) {
  return report.step_seconds;
}
double Whole(const ProgressReport& report) {
  return report.step_seconds + report.step_wait_seconds;
}

// The remaining members' figures, sorted once so that each is compared with the others in O(log p).
struct SortedPaces {
  std::vector<double> own, whole, typical;  // the positive ones
  std::vector<absl::Time> witness_after, witness_until;
};

// The median of `sorted` without a member's `own` value; 0 = there are no others. Between two
// middle values it is the nearest to `own`, so that one straggler does not make the others fast.
double MedianWithout(const std::vector<double>& sorted, double own) {
  const bool among = own > 0;
  if (sorted.size() <= (among ? 1U : 0U)) return 0;
  const size_t others = sorted.size() - (among ? 1 : 0);
  const auto at = [&](size_t i) { return sorted[among && own <= sorted[i] ? i + 1 : i]; };
  return std::clamp(own, at((others - 1) / 2), at(others / 2));
}

// `limit`: the factor from which on a member is slow.
Slowness SlownessOf(const JobMember& member, const SortedPaces& all, double limit) {
  const ProgressReport& report = member.progress;
  if (!(report.step_seconds > 0)) return {};
  const auto against = [](const std::vector<double>& sorted, double value) -> Slowness {
    const double others = MedianWithout(sorted, value);
    return {"", others > 0 ? value / others : 1, value, others};
  };
  Slowness slow = against(all.own, Own(report));
  if (slow.factor >= limit) {
    slow.cause = 2 * report.step_data_seconds >= report.step_seconds ? "data" : "compute";
    return slow;
  }
  Slowness waiting = against(all.whole, Whole(report));
  waiting.cause = "network";
  if (waiting.factor >= limit) return waiting;
  return member.pace.typical_step > 0 ? against(all.typical, member.pace.typical_step) : slow;
}

std::string DescribeStraggler(const Job& job, Rank rank, const Slowness& slow) {
  if (const double freeze = LastFreeze(job.members[rank].pace); freeze > 0) {
    return absl::StrFormat("%s is slow: it stood still for about %.1f s while the others ran%s",
                           Describe(job, rank), freeze,
                           slow.cause == "data" ? ", loading data" : "");
  }
  return absl::StrFormat(
      "%s is slow: %s takes %.1f times as long as on the other workers (%.3f s per step, against "
      "%.3f s)",
      Describe(job, rank),
      slow.cause == "data"      ? "a step, mostly loading data,"
      : slow.cause == "compute" ? "computing"
                                : "exchanging",
      slow.factor, slow.seconds, slow.others);
}

SortedPaces SortPaces(const Job& job) {
  SortedPaces all;
  for (const Rank rank : Remaining(job, -1)) {
    const JobMember& member = job.members[rank];
    if (Own(member.progress) > 0) {
      all.own.push_back(Own(member.progress));
      if (Whole(member.progress) > 0) all.whole.push_back(Whole(member.progress));
    }
    if (member.pace.typical_step > 0) all.typical.push_back(member.pace.typical_step);
    const WitnessSpan span = WitnessSpanOf(member.pace);
    if (span.after >= span.until) continue;
    all.witness_after.push_back(span.after);
    all.witness_until.push_back(span.until);
  }
  for (auto* const values : {&all.own, &all.whole, &all.typical}) std::ranges::sort(*values);
  for (auto* const times : {&all.witness_after, &all.witness_until})
    std::sort(times->begin(), times->end());
  return all;
}

// Slow by the time that it has lost, if at least half of the others have lost none meanwhile.
Slowness SlownessByExcess(const Job& job, Rank rank, const SortedPaces& all) {
  const MemberPace& pace = job.members[rank].pace;
  if (!HasExcess(pace)) return {};
  const auto earlier = [&](const std::vector<absl::Time>& times) {
    return std::lower_bound(times.begin(), times.end(), pace.measured_at) - times.begin();
  };
  const bool itself = WitnessSpanOf(pace).after < pace.measured_at;
  const auto witnesses = earlier(all.witness_after) - earlier(all.witness_until) - (itself ? 1 : 0);
  const double typical = MedianWithout(all.typical, pace.typical_step);
  if (2 * static_cast<size_t>(witnesses) < CountRemaining(job, rank) || typical == 0) return {};
  const StepTotals& slow = pace.in_excess;
  return {2 * slow.data_seconds >= slow.own_seconds ? "data" : "compute", slow.own_step() / typical,
          slow.own_step(), typical};
}

// Lost time goes first, since it counts freezes that the latest report may not show.
Slowness Measure(const Job& job, Rank rank, const SortedPaces& all) {
  const Slowness lost = SlownessByExcess(job, rank, all);
  return lost.cause.empty() ? SlownessOf(job.members[rank], all, job.spec.workers.straggler_factor)
                            : lost;
}

// A smaller share may be all that the member needs. It does not help against a freeze.
bool AwaitsSmallerShare(const Job& job, const JobMember& member, const Slowness& lately) {
  const SharingReport& sharing = member.progress.sharing;
  return lately.factor >= kStillSlow && SharesBySpeed(job) && sharing.batch > 0 &&
         sharing.samples > LeastSamples(sharing.rule(), sharing.batch) &&
         LastFreeze(member.pace) == 0;
}

// Adds the member to `evicted` if it has to leave.
Decision JudgeMember(const Job& job, Rank rank, const SortedPaces& all, absl::Time now,
                     std::vector<Leaver>* evicted) {
  const JobMember& member = job.members[rank];
  if (member.progress.measured_steps == 0) return {};  // start-up
  const bool named = !member.slow_cause.empty();
  const bool persistent = named && now >= member.slow_since + kPatience;
  const Slowness lately =
      SlownessOf(member, all, job.spec.workers.straggler_factor * (persistent ? kRecovered : 1));
  const absl::Time since =
      lately.cause.empty() ? absl::InfiniteFuture() : std::min(member.slow_since, now);
  const absl::Duration step = absl::Seconds(Whole(member.progress));
  const bool for_long = now >= since + std::max(kPatience, kPatienceSteps * step);
  const Slowness slow = for_long ? lately : SlownessByExcess(job, rank, all);

  Decision decision;
  const auto tell = [&](bool warning, const char* word, const std::string& line) {
    Record(job, {now, warning, word, line, member.worker.worker_id}, &decision);
  };
  // "network" gives way to a cause of its own, which the job can do something about.
  const bool is_news = !named || (member.slow_cause == "network" && slow.cause != "network");
  if (!slow.cause.empty() && is_news && (for_long || !AwaitsSmallerShare(job, member, lately))) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, slow.cause, true, now});
    tell(true, "Straggler", DescribeStraggler(job, rank, Measure(job, rank, all)));
  } else if (named && lately.cause.empty() && HasRecovered(member.pace) &&
             now >= member.pace.named_at + kMinNamedTime) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, ""});
    tell(false, "StragglerRecovered",
         absl::StrCat(Describe(job, rank), job.tuning.shares.empty()
                                               ? " is as fast as the others again"
                                               : " keeps pace with the others"));
  } else if (since != member.slow_since) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, member.slow_cause});
  }
  if (for_long && job.spec.workers.stragglers == "evict" &&
      CountRemaining(job, rank) >= LeastLeft(job.spec) + evicted->size() &&
      CountWithModel(job, rank) > evicted->size()) {
    evicted->push_back({rank, MemberPhase::kStopped, DescribeStraggler(job, rank, slow)});
  }
  return decision;
}

// One member of a small job, all of a large one.
Decision JudgeJob(const ClusterState& state, const Job& job, absl::Time now) {
  const SortedPaces all = SortPaces(job);
  Decision decision;
  decision.job_id = job.id;
  std::vector<Leaver> evicted;
  for (const Rank rank : Remaining(job, -1)) {
    Append(JudgeMember(job, rank, all, now, &evicted), &decision);
    if (!IsLarge(job) && !(decision.events.empty() && evicted.empty())) break;
  }
  if (!evicted.empty()) Append(Evict(state, job, evicted, now), &decision);
  return decision;
}

}  // namespace

double TypicalStepOfOthers(const Job& job, Rank rank) {
  std::vector<double> steps;
  for (const Rank other : Remaining(job, rank)) {
    const double step = job.members[other].pace.typical_step;
    if (step > 0) steps.push_back(step);
  }
  return UpperMedian(std::move(steps));
}

void UpdateSlowness(Job* job) {
  const SortedPaces all = SortPaces(*job);
  for (const Rank rank : Remaining(*job, -1)) {
    JobMember& member = job->members[rank];
    Slowness slow = Measure(*job, rank, all);
    // One long wait is usually for a lost partner.
    if (slow.cause == "network" && member.slow_cause != "network")
      slow = SlownessOf(member, all, std::numeric_limits<double>::infinity());
    // A straggler between two freezes keeps its figure for as long as its name.
    if (member.slow_cause.empty() || !slow.cause.empty()) member.pace.slowness = slow.factor;
  }
}

Decision JudgePace(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    // Its ranks wait for each other within their steps, which hides who is slow.
    if (job.spec.script.ddp) continue;
    if (job.state != JobState::kRunning || IsUnsettled(job)) continue;
    if (!IsProgressDue(state, job, now)) continue;
    Decision decision = JudgeJob(state, job, now);
    if (!decision.events.empty()) return decision;
  }
  return {};
}

}  // namespace gg
