// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/set_aside.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/scheduling/placement.h"
#include "coordinator/state/scheduling/view_fit.h"
#include "coordinator/state/tuning/shares.h"

namespace gg {
namespace {

constexpr double kMinSetAsideGain = 0.1;
constexpr double kMinGainWithoutWriter = 0.3;  // A script's files stay on the writer's machine.
constexpr double kMinLostSeconds = 1.5;        // The members must have cost so much,
constexpr double kMinSavedSeconds = 5;         // and the rest of the job must save so much,
constexpr double kMinStepsLeft = 20;           // in at least so many steps.
// The search tries to do without the slowest, then also without those that are so many times as
// fast, and so on.
constexpr double kNextGroupFactor = 1.1;
constexpr int kMaxGroups = 8;

// A member that keeps up its heartbeats may just have a few long steps, so its stalls are judged
// over a longer time. Their count must exceed the others' by so many standard deviations too.
constexpr int kMinStalls = 5;
constexpr double kStallDeviations = 8;
constexpr size_t kMinStallReports = 32;
constexpr double kMinStallSeconds = 20;

// A trial costs a few slow steps, so the first rest lasts for many. Each further one doubles.
constexpr double kRestSteps = 40;
constexpr absl::Duration kMinRest = absl::Seconds(10), kMaxRest = absl::Minutes(30);
constexpr absl::Duration kRelapseTime = absl::Minutes(5);

bool IsWriter(const Job& job, Rank rank) {
  return job.spec.runs_script() && rank == 0;
}

// Nobody can join a script's later training, so nobody could be tried again.
bool MaySetAside(const Job& job) {
  const auto trains = [](const JobMember& member) { return member.phase == MemberPhase::kRunning; };
  return job.state == JobState::kRunning && SharesBySpeed(job) &&
         job.spec.workers.lost == "continue" && !IsUnsettled(job) && !job.pause.has_value() &&
         TrainingOf(job) == 0 && CountWithModel(job, -1) == job.members.size() &&
         std::ranges::all_of(job.members, trains);
}

bool MayLeave(const JobMember& member) {
  const SharingReport& sharing = member.progress.sharing;
  const bool loses_samples = sharing.draws_own_batches && sharing.global_batch == 0;
  const bool is_straggler = !member.slow_cause.empty() && member.slow_cause != "network";
  if (sharing.batch == 0) return false;  // The others could not take over its samples.
  // A launcher starts its script only once.
  return !ServesOneScript(member.worker) && (!loses_samples || is_straggler);
}

double NeededGain(const Job& job, const std::vector<Rank>& ranks) {
  const bool has_writer = std::ranges::any_of(ranks, [&](Rank r) { return IsWriter(job, r); });
  return has_writer ? kMinGainWithoutWriter : kMinSetAsideGain;
}

template <typename T>
std::vector<T> Without(const std::vector<T>& all, std::vector<Rank> ranks) {
  std::ranges::sort(ranks);
  std::vector<T> rest;
  for (Rank rank = 0; rank < std::ssize(all); ++rank) {
    if (!std::ranges::binary_search(ranks, rank)) rest.push_back(all[rank]);
  }
  return rest;
}

bool IsWorthIt(const Job& job, const std::vector<Rank>& ranks, double gain) {
  const auto steps_left =
      static_cast<double>(job.progress.total_steps) - static_cast<double>(job.progress.step);
  if (gain < NeededGain(job, ranks) || job.members.size() < LeastLeft(job.spec) + ranks.size() ||
      (job.progress.total_steps > 0 && steps_left < kMinStepsLeft) ||
      SecondsLeft(job) * gain / (1 + gain) < kMinSavedSeconds)
    return false;
  const std::vector<WorkerInfo> all(std::from_range,
                                    job.members | std::views::transform(&JobMember::worker));
  return CheckNewMembers(job.spec, Without(all, ranks)).ok();
}

Division BestWithout(StepModel model, const std::vector<Rank>& ranks) {
  model.members = Without(model.members, ranks);
  return BestDivision(model);
}

double LeastSeconds(const StepModel& model, Rank rank) {
  const MemberStep& member = model.members[rank];
  return member.SecondsFor(LeastSamples(model.rule, member.batch));
}

// Returns the group of the slowest members that the estimate gains most without, if any.
Hindrance SlowestGroup(const Job& job, const StepModel& model) {
  std::vector<Rank> order = Remaining(job, -1);
  const auto least = [&](Rank rank) { return LeastSeconds(model, rank); };
  std::ranges::stable_sort(order, std::greater(), least);
  const Division with_all = BestDivision(model);
  Hindrance best;
  // A member that can be done before all others holds nobody up.
  const auto needs_longer = [&](Rank rank) {
    return model.members[rank].SecondsFor(with_all.samples[rank]) > least(order.front());
  };
  if (std::ranges::all_of(order, needs_longer)) return best;
  auto end = order.begin();
  for (int group = 0; group < kMaxGroups; ++group) {
    const double limit = least(*end) / kNextGroupFactor;
    end = std::find_if(end, order.end(), [&](Rank rank) { return least(rank) < limit; });
    std::vector<Rank> ranks(order.begin(), end);
    if (end == order.end() ||
        !std::ranges::all_of(ranks, [&](Rank rank) { return MayLeave(job.members[rank]); }))
      break;
    const double gain = BestWithout(model, ranks).GainOver(with_all);
    // More members leave only for a further tenth.
    if (1 + gain >= (1 + kMinSetAsideGain) * (1 + best.gain) && IsWorthIt(job, ranks, gain))
      best = {.ranks = std::move(ranks), .reasons = {}, .gain = gain};
  }
  return best;
}

struct Stalls {
  int count = 0;
  double lost_seconds = 0;
  double seconds = 0;  // of the reports that were searched
};

// Searches the member's last reports, until they cover `seconds` or hold `count` stalls.
Stalls LastStalls(const MemberPace& pace, double seconds, int count) {
  Stalls stalls;
  for (size_t i = pace.reports.size(); i > 0 && stalls.seconds < seconds && stalls.count < count;
       --i) {
    const double lost = StallIn(pace, i - 1);
    stalls.count += lost > 0 ? 1 : 0;
    stalls.lost_seconds += lost;
    stalls.seconds += pace.reports[i - 1].seconds();
  }
  return stalls;
}

// A member that is silent after an earlier stall is taken to freeze at that interval. Otherwise the
// stalls of a script's writer are its evaluations and saves, which its successor would take over.
std::optional<Hindrance> FindStalling(const Job& job, Rank rank, bool is_silent) {
  constexpr int kAll = std::numeric_limits<int>::max();
  const JobMember& member = job.members[rank];
  if (!MayLeave(member) || (IsWriter(job, rank) && !is_silent)) return std::nullopt;
  const Stalls stalls = LastStalls(member.pace, HUGE_VAL, is_silent ? 1 : kAll);
  const bool recurs = is_silent
                          ? stalls.count > 0
                          : stalls.count >= kMinStalls && stalls.seconds >= kMinStallSeconds &&
                                member.pace.reports.size() >= kMinStallReports;
  if (!recurs) return std::nullopt;
  // Stalls that the others have too would stay.
  std::vector<double> others;
  double usual = 0;  // their mean count
  auto all_samples = static_cast<double>(member.progress.sharing.samples);
  for (const Rank other : Remaining(job, rank)) {
    const Stalls theirs = LastStalls(job.members[other].pace, stalls.seconds, kAll);
    others.push_back(theirs.lost_seconds);
    usual += theirs.count / static_cast<double>(CountRemaining(job, rank));
    all_samples += static_cast<double>(job.members[other].progress.sharing.samples);
  }
  const bool stands_out =
      is_silent ? stalls.count > usual : stalls.count > usual + kStallDeviations * std::sqrt(usual);
  if (all_samples == 0 || !stands_out) return std::nullopt;
  const double lost = (stalls.lost_seconds - UpperMedian(std::move(others))) / stalls.seconds;
  const double part = static_cast<double>(member.progress.sharing.samples) / all_samples;
  const double gain = (1 - part) / (1 - lost) - 1;
  if (!IsWorthIt(job, {rank}, gain)) return std::nullopt;
  return Hindrance{
      {rank},
      {absl::StrFormat("it stands still again and again, for %.0f %% of the time", 100 * lost)},
      gain};
}

bool IsSilent(const ClusterState& state, const JobMember& member, absl::Time now) {
  const auto worker = state.workers.find(member.worker.worker_id);
  return worker == state.workers.end() || IsSuspect(state, worker->second, now);
}

// Without a stream, the lease decides about a worker.
bool HasStream(const ClusterState& state, const JobMember& member) {
  const auto worker = state.workers.find(member.worker.worker_id);
  return worker != state.workers.end() && worker->second.session != 0;
}

absl::Duration RestOf(const Job& job, const JobMember& member, absl::Time now) {
  std::vector<double> steps;
  for (const StepTotals& report : member.pace.reports | std::views::reverse | std::views::take(5))
    steps.push_back(report.whole_step());
  absl::Duration rest = absl::Seconds(std::ceil(kRestSteps * UpperMedian(std::move(steps))));
  if (const auto last = job.resting.find(member.worker.worker_id); last != job.resting.end()) {
    const Rest& before = last->second;
    if (now <= before.until + std::max(kRelapseTime, before.set_aside_for))
      rest = std::max(rest, 2 * before.set_aside_for);
  }
  return std::clamp(rest, kMinRest, kMaxRest);
}

}  // namespace

std::optional<Hindrance> FindTooSlow(const Job& job, const StepTimes& times) {
  if (std::ranges::none_of(times.proven, &ProvenTimes::has_difference) || !MaySetAside(job))
    return std::nullopt;
  // The others' loops would grow beyond the lengths that they rely on.
  const auto is_held = [](const JobMember& each) { return each.progress.sharing.held_until > 0; };
  if (std::ranges::any_of(job.members, is_held)) return std::nullopt;
  const StepModel& model = times.estimate;
  Hindrance found = SlowestGroup(job, model);
  if (found.ranks.empty()) return std::nullopt;
  double lost_seconds = 0;
  for (const ProvenTimes& proven : times.proven) {
    const Division without = BestWithout(proven.model, found.ranks);
    if (without.GainOver(BestDivision(proven.model)) < kMinSetAsideGain) continue;
    const double gain = without.GainOver(Divide(proven.model, job.tuning.shares));
    lost_seconds = std::max(lost_seconds, proven.seconds * gain / (1 + gain));
  }
  if (lost_seconds == 0) return std::nullopt;
  found.has_lasted = lost_seconds >= kMinLostSeconds;
  const double others = BestWithout(model, found.ranks).own_seconds;
  for (const Rank rank : found.ranks) {
    found.reasons.push_back(
        absl::StrFormat("%s takes %.3f s, and the others need %.3f s without it",
                        model.rule.has_choice() ? "even its least share of a step"
                                                : "its step, which cannot shrink,",
                        LeastSeconds(model, rank), others));
  }
  return found;
}

Decision SetAside(const ClusterState& state, const Job& job, const Hindrance& hindrance,
                  absl::Time now) {
  Regrouping how;
  how.change = ViewChange::kLeft;
  how.note = kSetAside;
  std::vector<std::string> parts;
  for (const auto& [rank, why] : std::views::zip(hindrance.ranks, hindrance.reasons)) {
    const JobMember& member = job.members[rank];
    // The others must not wait for a frozen worker to leave in order.
    if (IsSilent(state, member, now)) how.change = ViewChange::kEvicted;
    const absl::Duration rest = RestOf(job, member, now);
    const std::string what =
        absl::StrCat("set aside, and tried again in ", absl::FormatDuration(rest), ": ", why);
    how.leavers.push_back({rank, MemberPhase::kStopped, what, rest});
    parts.push_back(absl::StrCat(Describe(job, rank), " is ", what));
  }
  how.message = absl::StrFormat("%s. The job gains about %.0f %% more samples per second",
                                ListSome(job, parts, "; "), 100 * hindrance.gain);
  if (parts.size() == 1) how.worker_id = job.members[hindrance.ranks.front()].worker.worker_id;
  Decision decision = Regroup(state, job, how, now);
  for (const Leaver& leaver : how.leavers) {
    Tell(state, job.members[leaver.rank].worker.worker_id,
         command::Stop{.job_id = job.id,
                       .reason = leaver.reason,
                       .others_continue = how.change == ViewChange::kLeft},
         &decision);
  }
  return decision;
}

Decision SetAsideStalling(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    // The reports of a large job are too long to show a stall.
    if (job.state != JobState::kRunning || IsLarge(job)) continue;
    std::vector<Rank> suspects = Remaining(job, -1);
    std::erase_if(suspects, [&](Rank rank) { return !IsSilent(state, job.members[rank], now); });
    const bool is_silent = !suspects.empty();
    if (is_silent ? suspects.size() > 1 : !IsProgressDue(state, job, now)) continue;
    if (job.members.size() < 2 || !MaySetAside(job)) continue;
    for (const Rank rank : is_silent ? suspects : Remaining(job, -1)) {
      if (!HasStream(state, job.members[rank])) continue;
      if (const std::optional<Hindrance> found = FindStalling(job, rank, is_silent))
        return SetAside(state, job, *found, now);
    }
  }
  return {};
}

size_t CountSetAside(const ClusterState& state, const Job& job) {
  return static_cast<size_t>(
      std::ranges::count_if(job.resting | std::views::keys, [&](const std::string& id) {
        const auto worker = state.workers.find(id);
        return WasSetAside(job, id) && RankOf(job, id) < 0 && worker != state.workers.end() &&
               !state.drained.contains(id) &&
               (worker->second.job_id.empty() || worker->second.job_id == job.id);
      }));
}

}  // namespace gg
