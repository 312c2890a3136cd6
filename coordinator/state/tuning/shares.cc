// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/shares.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <map>
#include <numeric>
#include <utility>

#include "absl/strings/string_view.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// Shares change for the first gain and are given up below the second, so that a job does not flap.
// A job that has shares has no reproducibility to lose, so only the second must be proven.
constexpr double kMinGain = 0.05;
constexpr double kNegligibleGain = 0.025;
// One member of many gains the job little. It still gets a share that is so many times as large.
constexpr double kIdleFactor = 1.25, kProvenIdleFactor = 1.1;
// Beside equal shares, a former speed counts if it differs by so much. Own times include the waits
// for a core, so a job that has never had shares needs more.
constexpr double kFormerSpeedFactor = 1.25, kFirstFormerSpeedFactor = 2;
// Speeds count as equal within so many standard errors, once those are small.
constexpr double kEqualErrors = 2, kMaxErrorOfEqualSpeeds = 0.025;

constexpr double kPaceSeconds = 1;  // for the time that is left
// A view that is ordered so shortly before a script's loop ends waits for that end.
constexpr double kHeldSeconds = 2, kHeldSteps = 2;
// With less time left, the order would arrive in the next loop.
constexpr double kOrderSeconds = 0.5;

double PartOf(const std::vector<int64_t>& shares, size_t rank, double sum) {
  return static_cast<double>(shares[rank]) / sum;
}

double SumOf(const std::vector<int64_t>& shares) {
  return static_cast<double>(std::reduce(shares.begin(), shares.end()));
}

bool IsGainProven(const Job& job, const StepTimes& times) {
  const std::vector<int64_t>& shares = job.tuning.shares;
  return std::ranges::any_of(times.proven, [&](const ProvenTimes& proven) {
    return (proven.has_difference || !shares.empty()) &&
           BestDivision(proven.model).GainOver(Divide(proven.model, shares)) >=
               (shares.empty() ? kMinGain : kNegligibleGain);
  });
}

// Returns whether `best` gives much more to a member that is proven to have time to spare.
bool UsesIdleMember(const StepTimes& times, const Division& present, const Division& best) {
  if (present.shares.empty() || best.GainOver(present) <= 0) return false;
  const std::vector<int64_t> shares =
      best.shares.empty() ? std::vector<int64_t>(present.shares.size(), 1) : best.shares;
  const double sum = SumOf(shares), present_sum = SumOf(present.shares);
  for (size_t rank = 0; rank < shares.size(); ++rank) {
    const auto is_idle = [&](const ProvenTimes& proven) {
      return kProvenIdleFactor * proven.model.members[rank].seconds < proven.common_seconds;
    };
    if (best.samples[rank] > present.samples[rank] &&
        PartOf(shares, rank, sum) >= kIdleFactor * PartOf(present.shares, rank, present_sum) &&
        std::ranges::any_of(times.proven, is_idle))
      return true;
  }
  return false;
}

// The slowest of many estimates is always a little slow, so each is first moved towards the median.
// A fixed part makes a member with a small share look slow, so it counts in full.
bool AreEqualSharesAsFast(const Job& job, StepModel model, const Division& equal) {
  std::vector<double> seconds;
  for (size_t rank = 0; rank < model.members.size(); ++rank) {
    if (model.members[rank].error > kMaxErrorOfEqualSpeeds) return false;
    model.members[rank].fixed_samples = FixedSamples(job.members[rank].pace, /*caution=*/0);
    seconds.push_back(model.members[rank].SecondsFor(equal.samples[rank]));
  }
  const double median = UpperMedian(seconds);
  for (size_t rank = 0; rank < seconds.size(); ++rank) {
    MemberStep& member = model.members[rank];
    const double margin = 1 + kEqualErrors * member.error;
    member.seconds *= std::clamp(median / seconds[rank], 1 / margin, margin);
  }
  return BestDivision(model).GainOver(Divide(model, {})) < kNegligibleGain;
}

// Returns the speeds that workers had when they left, by id. Those of a job that has never had
// shares differ only by noise, unless the worker was set aside.
std::map<absl::string_view, double> FormerSpeeds(const Job& job) {
  std::map<absl::string_view, double> speeds;
  for (const JobMember& former : job.gone) {
    const std::string& id = former.worker.worker_id;
    if (SpeedOf(former) > 0 && (job.watch.has_shared || WasSetAside(job, id)))
      speeds[id] = SpeedOf(former);
  }
  return speeds;
}

}  // namespace

double SpeedOf(const JobMember& member) {
  return member.pace.speed.samples_per_second;
}

bool SharesBySpeed(const Job& job) {
  return MayShareBySpeed(job.spec) && job.spec.workers.stragglers != "evict" &&
         !job.spec.exchange.proportional_batches;
}

ExchangeTuning CarriedTuning(const Job& job, const std::vector<const WorkerInfo*>& members) {
  ExchangeTuning tuning = job.tuning;
  const std::vector<int64_t> before = std::exchange(tuning.shares, {});
  if (members.size() < 2) return tuning;
  std::vector<double> shares, staying, shares_per_speed;
  for (const WorkerInfo* const member : members) {
    const Rank rank = RankOf(job, member->worker_id);
    if (rank < 0 || rank >= job.view_size) {
      shares.push_back(0);
      continue;
    }
    shares.push_back(before.empty() ? 1 : static_cast<double>(before[rank]));
    staying.push_back(shares.back());
    const JobMember& known = job.members[rank];
    if (SpeedOf(known) > 0 && known.progress.sharing.rule().has_choice())
      shares_per_speed.push_back(shares.back() / SpeedOf(known));
  }
  if (staying.empty()) return tuning;
  const double median = UpperMedian(std::move(staying));
  const double share_per_speed = SharesBySpeed(job) ? UpperMedian(std::move(shares_per_speed)) : 0;
  const double factor = job.watch.has_shared ? kFormerSpeedFactor : kFirstFormerSpeedFactor;
  const std::map<absl::string_view, double> former = FormerSpeeds(job);
  for (size_t rank = 0; rank < shares.size(); ++rank) {
    if (shares[rank] > 0) continue;
    const auto speed = former.find(members[rank]->worker_id);
    const double share = speed == former.end() ? 0 : speed->second * share_per_speed;
    const bool is_near = std::max(share, median) < factor * std::min(share, median);
    shares[rank] = share == 0 || (is_near && before.empty()) ? median : share;
  }
  if (std::ranges::min(shares) < std::ranges::max(shares)) tuning.shares = SharesOf(shares);
  return tuning;
}

std::optional<ShareChange> BetterShares(const Job& job, const StepTimes& times) {
  const StepModel& model = times.estimate;
  const bool has_shares = !job.tuning.shares.empty();
  if (!has_shares && std::ranges::none_of(times.proven, &ProvenTimes::has_difference))
    return std::nullopt;
  const Division present = Divide(model, job.tuning.shares);
  const Division equal = Divide(model, {});
  Division best = BestDivision(model);
  const bool pays = (best.GainOver(present) >= kMinGain && IsGainProven(job, times)) ||
                    UsesIdleMember(times, present, best);
  if (has_shares && ((pays && best.GainOver(equal) < kNegligibleGain) ||
                     AreEqualSharesAsFast(job, model, equal))) {
    best = equal;
  } else if (!pays) {
    return std::nullopt;
  }
  ShareChange change = {best.shares, best.samples, {}, best.GainOver(present)};
  for (const MemberStep& member : model.members)
    change.speeds.push_back(member.samples / member.seconds);
  return change;
}

// Members may be further apart than the time for an order lasts, so only the first one counts. The
// others catch up with it before the view ends.
bool AreSharesHeld(const Job& job) {
  const auto first = std::ranges::max_element(job.members, {}, [](const JobMember& member) {
    return std::pair(member.progress.sharing.held_until > 0, member.progress.step);
  });
  if (first == job.members.end() || first->progress.sharing.held_until == 0) return false;
  const double steps = static_cast<double>(first->progress.sharing.held_until) -
                       static_cast<double>(first->progress.step);
  const double step_seconds = RecentSteps(first->pace, 0).whole_step();
  const auto is_long = [&](double count) {
    return count > kHeldSteps && count * step_seconds > kHeldSeconds;
  };
  const bool has_long_loops =
      first->prepared.has_value() && is_long(static_cast<double>(first->prepared->steps_per_epoch));
  return is_long(steps) || (has_long_loops && steps * step_seconds < kOrderSeconds);
}

double SecondsLeft(const Job& job) {
  if (job.spec.script.ddp || job.progress.total_steps == 0) return HUGE_VAL;
  double longest = 0;
  for (const JobMember& member : job.members) {
    const double steps =
        static_cast<double>(job.progress.total_steps) - static_cast<double>(member.progress.step);
    longest = std::max(longest, steps * RecentSteps(member.pace, kPaceSeconds).whole_step());
  }
  return longest;
}

}  // namespace gg
