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
  if (values.empty()) return 0;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

double Own(const ProgressReport& report) {
  return report.step_seconds;
}
double Whole(const ProgressReport& report) {
  return report.step_seconds + report.step_wait_seconds;
}

std::string Tale(const Job& job, Rank rank, const Slowness& slow) {
  return absl::StrFormat(
      "%s is slow: %s takes %.1f times as long as on the other workers (%.3f s per step, against "
      "%.3f s)",
      Describe(job, rank),
      slow.cause == "data"      ? "loading data"
      : slow.cause == "compute" ? "computing"
                                : "exchanging",
      slow.factor, slow.seconds, slow.others);
}

Decision JudgeMember(const ClusterState& state, const Job& job, Rank rank, absl::Time now) {
  const JobMember& member = job.members[rank];
  const double limit =
      job.spec.workers.straggler_factor * (member.slow_cause.empty() ? 1 : kRecovered);
  const Slowness slow = SlownessOf(job, rank, limit);
  const bool suspected = member.slow_since != absl::InfiniteFuture();
  Decision decision;
  decision.job_id = job.id;
  const auto note = [&](absl::Time since, std::string cause) {
    decision.events.push_back(event::MemberPaced{job.id, rank, since, std::move(cause)});
  };
  const auto tell = [&](bool warning, const char* word, const std::string& line) {
    Record(job, {now, warning, word, line, member.worker.worker_id}, &decision);
  };
  if (slow.cause.empty()) {
    if (!suspected) return {};
    note(absl::InfiniteFuture(), "");
    if (!member.slow_cause.empty()) {
      tell(false, "StragglerRecovered",
           absl::StrCat(Describe(job, rank), " is as fast as the others again"));
    }
    return decision;
  }
  if (!suspected) {
    note(now, "");
    return decision;
  }
  const absl::Duration step = absl::Seconds(Whole(member.progress));
  const bool for_long = now - member.slow_since >= std::max(kPatience, kPatienceSteps * step);
  if (!member.slow_cause.empty() || !for_long) return {};
  const std::string line = Tale(job, rank, slow);
  note(member.slow_since, slow.cause);
  tell(true, "Straggler", line);
  if (job.spec.workers.stragglers != "evict" || Remaining(job, rank).size() < LeastLeft(job.spec)) {
    return decision;
  }
  return Then(decision, Evict(state, JobAfter(state, job, decision.events), rank, line, now));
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
