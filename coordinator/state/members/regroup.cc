// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/regroup.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/ending.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/sides.h"
#include "coordinator/state/tuning/shares.h"

namespace gg {
namespace {

// A network that damages one message after the other is left to the workers' own patience.
constexpr int kMostMeetings = 20;
// Links that are broken in so many new views in a row stay broken.
constexpr int kMeetingsBeforeParting = 2;

// By rank; null for one that stays.
using LeaverTable = std::vector<const Leaver*>;

// Members of the old view who are in the new one neither as members nor as finished: the leavers, and who has given up.
std::vector<event::Departure> Departures(const Job& job, const LeaverTable& leavers) {
  std::vector<event::Departure> gone;
  for (Rank rank = 0; rank < job.view_size; ++rank) {
    const JobMember& member = job.members[rank];
    const Leaver* const leaver = leavers[rank];
    const bool gave_up = !member.reason.empty();
    if (member.finished.has_value() || (leaver == nullptr && !gave_up)) continue;
    event::Departure& departure = gone.emplace_back();
    departure.worker_id = member.worker.worker_id;
    departure.end = EndOf(member);
    departure.end.phase = leaver != nullptr ? leaver->phase : MemberPhase::kFailed;
    departure.end.reason = leaver != nullptr ? leaver->reason : member.reason;
    if (leaver != nullptr) departure.set_aside_for = leaver->set_aside_for;
  }
  return gone;
}

// No events: nobody misses anybody, or the job may not go on with that side alone.
Decision GoOnWithLargestSide(const ClusterState& state, const Job& job, absl::Time now) {
  const std::vector<Rank> side = LargestSide(job);
  const auto stays = [&](Rank rank) { return std::binary_search(side.begin(), side.end(), rank); };
  const std::vector<Rank> with_model = WithModel(job, -1);
  if (job.spec.workers.lost != "continue" || side.size() < LeastLeft(job.spec) ||
      std::none_of(with_model.begin(), with_model.end(), stays)) {
    return {};
  }
  Regrouping how;
  std::vector<std::string> ids;
  for (const Rank rank : Remaining(job, -1)) {
    if (stays(rank)) continue;
    how.leavers.push_back({rank, MemberPhase::kStopped, "cut off from other members"});
    ids.push_back(job.members[rank].worker.worker_id);
  }
  if (ids.empty()) return {};
  how.change = ViewChange::kEvicted;
  how.note = kPartitioned;
  how.message = absl::StrCat("the network is still partitioned: ", ListSome(job, ids, ", "),
                             " must leave; `ggctl doctor` says more");
  if (ids.size() == 1) how.worker_id = ids.front();
  Decision decision = Regroup(state, job, how, now);
  for (const std::string& id : ids) Tell(state, id, command::Stop{job.id, how.message}, &decision);
  return decision;
}

// A report from an earlier view may be ahead of where this one began.
uint64_t EpochReachedBy(const Job& job, const JobMember& member) {
  const bool is_known = member.pace.entered.has_value() && member.progress.epoch >= 0;
  return is_known ? static_cast<uint64_t>(std::min(member.progress.epoch, 1e15))
                  : job.shared.first_epoch;
}

uint64_t OldestEpochOfMembers(const Job& job) {
  uint64_t oldest = std::numeric_limits<uint64_t>::max();
  for (const Rank rank : Remaining(job, -1))
    oldest = std::min(oldest, EpochReachedBy(job, job.members[rank]));
  return oldest;
}

// Without the sample ring nothing tells workers that one of them has not finished an epoch.
std::optional<uint64_t> EpochToReopen(const Job& job, const LeaverTable& leavers) {
  std::optional<uint64_t> oldest;
  if (!job.tuning.ring_paused) return oldest;
  for (const Rank rank : Remaining(job, -1)) {
    if (leavers[rank] == nullptr) continue;
    const uint64_t epoch = EpochReachedBy(job, job.members[rank]);
    oldest = std::min(oldest.value_or(epoch), epoch);
  }
  return oldest;
}

}  // namespace

Decision Regroup(const ClusterState& state, const Job& job, const Regrouping& how, absl::Time now) {
  event::JobRegrouped regrouped;
  regrouped.job_id = job.id;
  regrouped.time = now;
  regrouped.change = how.change;
  regrouped.note = how.note;
  regrouped.worker_id = how.worker_id;
  LeaverTable leavers(job.members.size());
  for (const Leaver& leaver : how.leavers) leavers[leaver.rank] = &leaver;
  std::vector<const WorkerInfo*> members;
  for (const Rank rank : Remaining(job, -1)) {
    if (leavers[rank] == nullptr) members.push_back(&job.members[rank].worker);
  }
  // Listing all would write megabytes to the store for each view.
  if (members.size() > kMaxSmallSize) regrouped.kept = static_cast<uint32_t>(members.size());
  for (const WorkerInfo& newcomer : how.newcomers) members.push_back(&newcomer);
  const size_t size = members.size();
  for (size_t i = regrouped.kept; i < size; ++i) regrouped.members.push_back(*members[i]);
  regrouped.gone = Departures(job, leavers);
  regrouped.renewed = how.renewed;
  regrouped.tuning = how.tuning.has_value() ? *how.tuning : CarriedTuning(job, members);
  regrouped.view = size == 0 ? job.view : state.last_view + 1;
  regrouped.message =
      size == 0 ? absl::StrCat(how.message, "; all others have finished")
                : absl::StrCat(how.message, "; ", CountWorkers(size),
                               size == 1 ? " continues" : " continue", " as view ", regrouped.view);
  Decision decision;
  decision.job_id = job.id;
  decision.log.push_back(absl::StrCat(Describe(job), ": ", regrouped.message));
  SharedView shared = ShareView(regrouped.view, members, regrouped.tuning);
  shared.first_epoch = OldestEpochOfMembers(job);
  regrouped.shared = shared;
  decision.events.push_back(std::move(regrouped));
  if (size == 0) return Then(decision, Conclude(state, JobAfter(state, job, decision.events), now));
  const std::optional<uint64_t> reopen = EpochToReopen(job, leavers);
  const bool in_order = how.change == ViewChange::kLeft && !how.leavers.empty();
  const std::set<absl::string_view> renewed(how.renewed.begin(), how.renewed.end());
  decision.commands.reserve(size);
  for (Rank rank = 0; rank < shared.view->size(); ++rank) {
    const std::string& id = members[rank]->worker_id;
    Tell(state, id,
         command::NewView{job.id, shared.view, rank, renewed.contains(id), shared.tuning, reopen,
                          in_order},
         &decision);
  }
  return decision;
}

Decision Evict(const ClusterState& state, const Job& job, const std::vector<Leaver>& leavers,
               absl::Time now) {
  Regrouping how;
  how.change = ViewChange::kEvicted;
  how.leavers = leavers;
  how.note = "WorkerEvicted";
  std::vector<std::string> reasons;
  reasons.reserve(leavers.size());
  for (const Leaver& leaver : leavers) reasons.push_back(leaver.reason);
  how.message = ListSome(job, reasons, "; ");
  if (leavers.size() == 1) how.worker_id = job.members[leavers.front().rank].worker.worker_id;
  Decision decision = Regroup(state, job, how, now);
  for (const Leaver& leaver : leavers) {
    Tell(state, job.members[leaver.rank].worker.worker_id, command::Stop{job.id, leaver.reason},
         &decision);
  }
  return decision;
}

Decision MeetAgain(const ClusterState& state, const Job& job, Rank rank,
                   const input::WorkerIncident& in, absl::Time now) {
  if (in.kind() != IncidentKind::kInterrupted || in.about.view != job.view || !Trains(job.state) ||
      CountRemaining(job, -1) < 2 || job.gathered.has_value()) {
    return {};
  }
  // Each member says it, and each search for sides would look at them all.
  if (IsLarge(job) && job.interruptions >= kMostMeetings) return {};
  if (job.interruptions >= kMeetingsBeforeParting) {
    Decision parted = GoOnWithLargestSide(state, job, now);
    if (!parted.events.empty()) return parted;
  }
  if (job.interruptions >= kMostMeetings) return {};
  Regrouping how;
  how.change = ViewChange::kRenewed;
  how.note = "Interrupted";
  how.message = absl::StrCat(Describe(job, rank), ": ", in.detail, "; no worker was lost");
  how.worker_id = in.from.worker_id;
  return Regroup(state, job, how, now);
}

}  // namespace gg
