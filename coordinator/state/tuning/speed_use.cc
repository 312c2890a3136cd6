// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/speed_use.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/job.h"
#include "coordinator/state/tuning/links.h"
#include "coordinator/state/tuning/shares.h"
#include "coordinator/state/tuning/step_model.h"
#include "core/first_names.h"

namespace gg {
namespace {

constexpr double kRecentUseSeconds = 5;
constexpr size_t kMaxLimitsKept = 32;
constexpr double kMinLostRatio = 1e-6;
constexpr double kMaxEvaluationRatio = 0.99;  // so that it can be taken out again

// A member and its steps in the time that is looked at.
struct MeasuredMember {
  const JobMember* member;
  StepTotals steps;

  double busy_ratio() const { return steps.own_seconds / steps.seconds(); }
  double data_ratio() const { return steps.data_seconds / steps.seconds(); }
  bool keeps_share() const { return member->progress.sharing.batch == 0; }
  const std::string& id() const { return member->worker.worker_id; }
};
using MeasuredMembers = std::vector<MeasuredMember>;

bool TakesSteps(const Job& job) {
  return std::ranges::contains(job.members, MemberPhase::kRunning, &JobMember::phase);
}

MeasuredMembers MeasureMembers(const Job& job, double seconds) {
  if (job.spec.script.ddp) return {};
  const bool takes_steps = TakesSteps(job);
  MeasuredMembers measured;
  for (const JobMember& member : job.members) {
    if (takes_steps && member.phase != MemberPhase::kRunning) continue;
    if (SpeedOf(member) > 0 && member.progress.sharing.samples > 0 && !member.pace.reports.empty())
      measured.push_back({&member, RecentSteps(member.pace, seconds)});
  }
  return measured;
}

// One that does not return after its rest has left, or serves another job.
std::vector<const JobMember*> MachinesSetAside(const Job& job, absl::Time now) {
  std::vector<const JobMember*> machines;
  for (const JobMember& former : job.gone) {
    const std::string& id = former.worker.worker_id;
    if (WasSetAside(job, id) && SpeedOf(former) > 0 &&
        (job.resting.at(id).until > now || job.newcomers.contains(id)))
      machines.push_back(&former);
  }
  return machines;
}

// Returns whether other shares would win back at least half of what the members lose by waiting
// for the slowest. `balance` is the part of their speed that this waiting leaves.
bool WouldOtherSharesHelp(const MeasuredMembers& members, double balance) {
  StepModel model = {.rule = members.front().member->progress.sharing.rule(), .members = {}};
  double summed_speed = 0;
  for (const MeasuredMember& measured : members) {
    const SharingReport& sharing = measured.member->progress.sharing;
    const auto samples = static_cast<double>(sharing.samples);
    model.members.push_back({sharing.batch, samples, samples / SpeedOf(*measured.member)});
    summed_speed += SpeedOf(*measured.member);
  }
  return BestDivision(model).samples_per_second / summed_speed >= (1 + balance) / 2;
}

std::string WhySharesAreOff(const JobSpec& spec) {
  if (spec.train.deterministic) return "train.deterministic keeps the shares equal";
  if (!spec.exchange.adaptive_deadline)
    return "exchange.adaptive_deadline is false, which keeps the shares equal; set it to true";
  if (spec.workers.stragglers == "evict")
    return "workers.stragglers is evict, which keeps the shares equal";
  return "this job's exchange settings allow no shares by speed";
}

// Says why the members wait for `slowest`, which leaves them busy for `busy_ratio` of the time.
SpeedUse::Limit ExplainImbalance(const Job& job, const MeasuredMembers& members,
                                 const MeasuredMember& slowest, double busy_ratio) {
  const double least_data = std::ranges::min(members, {}, &MeasuredMember::data_ratio).data_ratio();
  if (slowest.data_ratio() - least_data >= (slowest.busy_ratio() - busy_ratio) / 2) {
    return {.cause = speed_limit::kData,
            .worker_id = slowest.id(),
            .message = absl::StrCat("worker ", slowest.id(),
                                    " waits for its data; give it a faster disk or more loader "
                                    "threads")};
  }
  const auto limit = [](const char* cause, absl::string_view reason) {
    return SpeedUse::Limit{.cause = cause,
                           .message = absl::StrCat("fast machines wait for slow ones: ", reason)};
  };
  if (!SharesBySpeed(job)) return limit(speed_limit::kSharesOff, WhySharesAreOff(job.spec));
  if (std::ranges::any_of(members, &MeasuredMember::keeps_share)) {
    return limit(speed_limit::kLoopLength,
                 "the shares cannot change, since the script counts its batches or epochs itself, "
                 "or calls a collective within a step");
  }
  const SharingReport& sharing = slowest.member->progress.sharing;
  if (!sharing.rule().has_choice() && sharing.draws_own_batches) {
    return limit(speed_limit::kOwnBatches,
                 "the script draws its own batches; pass micro_batches= to job.steps");
  }
  if (!sharing.rule().has_choice()) {
    return limit(speed_limit::kFixedBatch,
                 "batches have a fixed shape; accumulate several in a step, with global_batch=");
  }
  if (!WouldOtherSharesHelp(members, busy_ratio / slowest.busy_ratio())) {
    return sharing.least_batch == 0
               ? limit(
                     speed_limit::kFixedBatch,
                     "a step has too few batches of fixed shape to divide; use more, smaller ones")
               : limit(speed_limit::kSmallBatch,
                       "a step has too few samples to divide by speed; use a larger batch");
  }
  if (AreSharesHeld(job)) {
    return limit(speed_limit::kLoopLength,
                 "the script relies on len(loader), so new shares wait for the end of its loop; "
                 "shorter epochs or rounds get them sooner");
  }
  return {
      .cause = speed_limit::kCompute,
      .worker_id = slowest.id(),
      .message = absl::StrCat("worker ", slowest.id(),
                              " computes longer than the others until its share fits its speed")};
}

// Says why even the slowest member waits.
SpeedUse::Limit ExplainWaiting(const Job& job, const MeasuredMembers& members) {
  const std::optional<LinkFacts> link =
      members.size() == job.members.size() ? MeasuredLinks(job) : std::nullopt;
  if (link.has_value() && LinkMatters(WithSettings(job.spec.exchange, *link, job.tuning), *link)) {
    return {.cause = speed_limit::kLink,
            .message = "all workers wait for the link; a larger global batch exchanges less often"};
  }
  return {.cause = speed_limit::kExchange,
          .message =
              "all workers wait for each other in turn, as with uneven steps or busy CPUs; longer "
              "steps lose less"};
}

// Returns the figures of these members' steps, without evaluation and before Trimmed().
SpeedUse UseOfSteps(const Job& job, const MeasuredMembers& members, absl::Time now) {
  SpeedUse use;
  double used_speed = 0;
  for (const MeasuredMember& measured : members) {
    const double speed = SpeedOf(*measured.member);
    use.seconds = std::max(use.seconds, measured.steps.seconds());
    use.samples_per_second += speed;
    used_speed += speed * measured.busy_ratio();
    use.machines.push_back(
        {.worker_id = measured.id(),
         .samples = static_cast<double>(measured.member->progress.sharing.samples),
         .samples_per_second = speed,
         .used_ratio = measured.busy_ratio()});
  }
  const double member_speed = use.samples_per_second;
  std::vector<std::string> aside;
  for (const JobMember* const machine : MachinesSetAside(job, now)) {
    aside.push_back(machine->worker.worker_id);
    use.samples_per_second += SpeedOf(*machine);
    use.machines.push_back({.worker_id = aside.back(), .samples_per_second = SpeedOf(*machine)});
  }
  use.used_ratio = used_speed / use.samples_per_second;
  const double fastest =
      std::ranges::max(use.machines, {}, &SpeedUse::Machine::samples_per_second).samples_per_second;
  for (SpeedUse::Machine& machine : use.machines)
    machine.relative_speed = machine.samples_per_second / fastest;

  const auto add = [&](double lost_speed, const auto& explain) {
    const double lost_ratio = lost_speed / use.samples_per_second;
    if (lost_ratio >= kMinLostRatio) use.limits.emplace_back(explain()).lost_ratio = lost_ratio;
  };
  const MeasuredMember slowest = std::ranges::max(members, {}, &MeasuredMember::busy_ratio);
  add(member_speed * slowest.busy_ratio() - used_speed,
      [&] { return ExplainImbalance(job, members, slowest, used_speed / member_speed); });
  add(member_speed * (1 - slowest.busy_ratio()), [&] { return ExplainWaiting(job, members); });
  add(use.samples_per_second - member_speed, [&] {
    return SpeedUse::Limit{
        .cause = speed_limit::kSetAside,
        .message = absl::StrCat("machines that would only slow the job are set aside: ",
                                FirstNames(aside, 3), "; replace them, or stop paying for them")};
  });
  return use;
}

// Replaces the part of the time that goes into evaluation, and scales everything else to the rest.
void SetEvaluationRatio(double ratio, SpeedUse& use) {
  const auto former =
      std::ranges::find(use.limits, speed_limit::kEvaluation, &SpeedUse::Limit::cause);
  double scale = 1 - ratio;
  if (former != use.limits.end()) {
    scale /= 1 - former->lost_ratio;
    use.limits.erase(former);
  }
  use.used_ratio *= scale;
  for (SpeedUse::Machine& machine : use.machines) machine.used_ratio *= scale;
  for (SpeedUse::Limit& limit : use.limits) limit.lost_ratio *= scale;
  if (ratio == 0) return;
  use.limits.push_back({.cause = speed_limit::kEvaluation,
                        .lost_ratio = ratio,
                        .message = "workers evaluate or save; do that less often"});
}

// Workers report it for the whole of the present start, since a few seconds would say nothing.
double EvaluationRatioOf(const MeasuredMembers& members) {
  double sum = 0;
  for (const MeasuredMember& measured : members) sum += measured.member->progress.evaluation_ratio;
  return sum > 0 ? std::min(sum / static_cast<double>(members.size()), kMaxEvaluationRatio) : 0;
}

// Each span counts by the samples that the machines could have trained in it.
void AddSpan(const SpeedUse& span, SpeedUse& total) {
  const double capacity = span.seconds * span.samples_per_second;
  const double weight = capacity / (capacity + total.seconds * total.samples_per_second);
  total.seconds += span.seconds;
  total.samples_per_second =
      std::lerp(total.samples_per_second, span.samples_per_second, span.seconds / total.seconds);
  total.used_ratio = std::lerp(total.used_ratio, span.used_ratio, weight);
  for (SpeedUse::Limit& limit : total.limits) limit.lost_ratio *= 1 - weight;
  for (const SpeedUse::Limit& limit : span.limits) {
    auto known = std::ranges::find_if(total.limits, [&](const SpeedUse::Limit& each) {
      return std::tie(each.cause, each.worker_id) == std::tie(limit.cause, limit.worker_id);
    });
    if (known == total.limits.end())
      known = total.limits.insert(known, {limit.cause, limit.worker_id});
    known->lost_ratio += weight * limit.lost_ratio;
    known->message = limit.message;
  }
  using Machine = SpeedUse::Machine;
  for (const Machine& machine : span.machines) {
    auto known = std::ranges::find(total.machines, machine.worker_id, &Machine::worker_id);
    if (known == total.machines.end()) known = total.machines.insert(known, {machine.worker_id});
    Machine& mean = *known;
    mean.seconds += span.seconds;
    for (double Machine::*const field : {&Machine::samples, &Machine::samples_per_second,
                                         &Machine::relative_speed, &Machine::used_ratio})
      mean.*field = std::lerp(mean.*field, machine.*field, span.seconds / mean.seconds);
  }
}

// Sorts the limits, and bounds both lists. The machines that stayed longest are kept, and of those
// the slowest.
SpeedUse Trimmed(SpeedUse use) {
  std::ranges::stable_sort(use.limits, std::greater(), &SpeedUse::Limit::lost_ratio);
  use.limits.resize(std::min(use.limits.size(), kMaxLimitsKept));
  if (use.machines.size() <= kMaxSmallSize) return use;
  std::ranges::stable_sort(use.machines, {}, [](const SpeedUse::Machine& machine) {
    return std::pair(-machine.seconds, machine.relative_speed);
  });
  use.machines.resize(kMaxSmallSize);
  return use;
}

}  // namespace

std::optional<SpeedUse> RecentSpeedUse(const Job& job, absl::Time now) {
  const MeasuredMembers members = MeasureMembers(job, kRecentUseSeconds);
  if (members.empty() || !TakesSteps(job)) return std::nullopt;
  SpeedUse use = UseOfSteps(job, members, now);
  for (SpeedUse::Machine& machine : use.machines) machine.seconds = use.seconds;
  SetEvaluationRatio(EvaluationRatioOf(members), use);
  return Trimmed(std::move(use));
}

std::optional<SpeedUse> TotalSpeedUse(const Job& job, absl::Time now) {
  const std::optional<SpeedUse>& before = job.progress.total_speed_use;
  const double seconds =
      before.has_value() ? absl::ToDoubleSeconds(now - job.progress.last_updated) : HUGE_VAL;
  const MeasuredMembers members = MeasureMembers(job, seconds);
  if (members.empty()) return before;
  SpeedUse total = before.value_or(SpeedUse());
  // A very short job is measured only once its steps are over.
  if (seconds > 0 && (TakesSteps(job) || !before.has_value())) {
    SpeedUse span = Trimmed(UseOfSteps(job, members, now));
    span.seconds = std::min(span.seconds, seconds);
    SetEvaluationRatio(0, total);
    AddSpan(span, total);
  }
  SetEvaluationRatio(EvaluationRatioOf(members), total);
  return Trimmed(std::move(total));
}

}  // namespace gg
