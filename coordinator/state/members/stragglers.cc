// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/stragglers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/ending.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "core/spec/exchange_rules.h"

namespace gg {
namespace {

// A machine may be busy with something else for a moment, and a step may be long.
constexpr absl::Duration kPatience = absl::Seconds(10);
constexpr int kPatienceSteps = 5;
// Of the factor: who has been called slow is not so any more below this.
constexpr double kRecovered = 0.8;

// Of the others who report; 0 = nobody does.
template <typename Value>
double MedianOfOthers(const Job& job, Rank rank, Value value) {
  std::vector<double> values;
  for (const Rank other : Remaining(job, -1)) {
    const ProgressReport& report = job.members[other].progress;
    if (other != rank && report.step_seconds > 0) values.push_back(value(report));
  }
  return UpperMedian(std::move(values));
}

double Own(const ProgressReport& report) {
  return report.step_seconds;
}
double Whole(const ProgressReport& report) {
  return report.step_seconds + report.step_wait_seconds;
}

std::string Tale(const Job& job, Rank rank, const Slowness& slow) {
  if (const double freeze = LastFreeze(job.members[rank].pace); freeze > 0) {
    return absl::StrFormat("%s is slow: it stood still for about %.1f s while the others ran%s",
                           Describe(job, rank), freeze,
                           slow.cause == "data" ? ", loading data" : "");
  }
  return absl::StrFormat(
      "%s is slow: %s takes %.1f times as long as on the other workers (%.3f s per step, against "
      "%.3f s)",
      Describe(job, rank),
      slow.cause == "data"      ? "loading data"
      : slow.cause == "compute" ? "computing"
                                : "exchanging",
      slow.factor, slow.seconds, slow.others);
}

// "" unless the job would leave lock step, and cannot.
std::string WhyItIsWaitedFor(const Job& job) {
  if (!MayStopWaiting(job.spec) || job.spec.workers.stragglers == "evict") return "";
  for (const JobMember& member : job.members) {
    if (member.worker.takes_tuning) continue;
    return absl::StrCat("; the others wait for it until worker ", member.worker.worker_id,
                        " is upgraded");
  }
  return "";
}

// Slow by the time that it has lost, if at least half of the others have lost none meanwhile.
Slowness SlownessByExcess(const Job& job, Rank rank) {
  const MemberPace& pace = job.members[rank].pace;
  if (!HasExcess(pace)) return {};
  const std::vector<Rank> others = Remaining(job, rank);
  const auto witnesses = std::ranges::count_if(
      others, [&](Rank other) { return IsWitness(job.members[other].pace, pace); });
  const double typical = TypicalStepOfOthers(job, rank);
  if (2 * static_cast<size_t>(witnesses) < others.size() || typical == 0) return {};
  const StepTotals& slow = pace.in_excess;
  return {2 * slow.data_seconds >= slow.own_seconds ? "data" : "compute", slow.own_step() / typical,
          slow.own_step(), typical};
}

Decision JudgeMember(const ClusterState& state, const Job& job, Rank rank, absl::Time now) {
  const JobMember& member = job.members[rank];
  if (member.worker.takes_tuning && member.progress.measured_steps == 0) return {};  // start-up
  const bool named = !member.slow_cause.empty();
  const bool persistent = named && now >= member.slow_since + kPatience;
  const Slowness lately =
      SlownessOf(job, rank, job.spec.workers.straggler_factor * (persistent ? kRecovered : 1));
  const absl::Time since =
      lately.cause.empty() ? absl::InfiniteFuture() : std::min(member.slow_since, now);
  const absl::Duration step = absl::Seconds(Whole(member.progress));
  const bool for_long = now >= since + std::max(kPatience, kPatienceSteps * step);
  const Slowness slow = for_long ? lately : SlownessByExcess(job, rank);

  Decision decision;
  decision.job_id = job.id;
  const auto tell = [&](bool warning, const char* word, const std::string& line) {
    Record(job, {now, warning, word, line, member.worker.worker_id}, &decision);
  };
  // "network" gives way to a cause of its own, which the job can do something about.
  const bool is_news = !named || (member.slow_cause == "network" && slow.cause != "network");
  if (!slow.cause.empty() && is_news) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, slow.cause, true});
    tell(true, "Straggler", Tale(job, rank, slow) + WhyItIsWaitedFor(job));
  } else if (named && lately.cause.empty() && HasRecovered(member.pace)) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, ""});
    tell(false, "StragglerRecovered",
         absl::StrCat(Describe(job, rank), " is as fast as the others again"));
  } else if (since != member.slow_since) {
    decision.events.emplace_back(event::MemberPaced{job.id, rank, since, member.slow_cause});
  }
  if (!for_long || job.spec.workers.stragglers != "evict" ||
      Remaining(job, rank).size() < LeastLeft(job.spec) || WithModel(job, rank).empty()) {
    return decision;
  }
  return Then(decision, Evict(state, JobAfter(state, job, decision.events), rank,
                              Tale(job, rank, slow), now));
}

}  // namespace

Slowness SlownessOf(const Job& job, Rank rank, double limit) {
  const ProgressReport& report = job.members[rank].progress;
  if (!(report.step_seconds > 0)) return {};
  const auto against_others = [&](auto value) -> Slowness {
    const double others = MedianOfOthers(job, rank, value);
    const double factor = others > 0 ? value(report) / others : 1;
    return {"", factor, value(report), others};
  };
  Slowness slow = against_others(Own);
  if (slow.factor >= limit) {
    slow.cause = 2 * report.step_data_seconds >= report.step_seconds ? "data" : "compute";
    return slow;
  }
  slow = against_others(Whole);
  if (slow.factor >= limit) slow.cause = "network";
  return slow;
}

double TypicalStepOfOthers(const Job& job, Rank rank) {
  std::vector<double> steps;
  for (const Rank other : Remaining(job, rank)) {
    const double step = job.members[other].pace.typical_step;
    if (step > 0) steps.push_back(step);
  }
  return UpperMedian(std::move(steps));
}

Decision JudgePace(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kRunning || job.complaint.has_value()) continue;
    if (!IsProgressDue(state, job, now)) continue;
    for (const Rank rank : Remaining(job, -1)) {
      Decision decision = JudgeMember(state, job, rank, now);
      if (!decision.events.empty()) return decision;
    }
  }
  return {};
}

}  // namespace gg
