// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/sickness.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/policy/worker_lost.h"

namespace gg {
namespace {

// A training that diverges makes all members sick one soon after the other: so long it is waited for more.
constexpr absl::Duration kGathering = absl::Seconds(1);
// A member that is sick again and again is not helped by another model.
constexpr int kMostRenewals = 3;
constexpr char kRejectedAsDiverged[] =
    "the other workers keep rejecting its model as too large or not finite: training has probably "
    "diverged; lower the learning rate, or clip the gradients";

// Refused by most of the others, and by two at least: of two workers that refuse each other nobody knows which one is sick.
bool IsRefused(const Job& job, const JobMember& member) {
  // In a large job a member meets few of the others.
  const size_t others = std::min(CountRemaining(job, -1), kMaxSmallSize) - 1;
  return member.refused_by.size() >= 2 && 2 * member.refused_by.size() > others;
}

bool IsSick(const Job& job, Rank rank) {
  return !job.members[rank].sickness.empty() || IsRefused(job, job.members[rank]);
}

std::string DescribeDivergence(const Job& job, Rank rank) {
  const JobMember& member = job.members[rank];
  return absl::StrCat(Describe(job, rank), ": ",
                      member.sickness.empty() ? absl::StrCat("its updates are rejected by ",
                                                             absl::StrJoin(member.refused_by, ", "))
                                              : member.sickness);
}

}  // namespace

std::vector<Event> SignsOfSickness(const Job& job, Rank rank, const input::WorkerIncident& in,
                                   absl::Time now) {
  // A later view may have replaced the model. If it has not, the workers find the fault again.
  if (in.about.view != job.view) return {};
  if (in.kind() == IncidentKind::kDiverged) {
    return {event::MemberSickened{job.id, rank, now, in.detail, ""}};
  }
  const Rank partner = RankOf(job, in.partner);
  if (in.kind() != IncidentKind::kQuarantine || partner < 0) return {};
  return {event::MemberSickened{job.id, partner, now, "", in.from.worker_id}};
}

Decision RenewModels(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!Trains(job.state) || job.gathered.has_value()) continue;
    const std::vector<Rank> members = Remaining(job, -1);
    std::vector<Rank> sick;
    absl::Time first = absl::InfiniteFuture();
    for (const Rank rank : members) {
      if (!IsSick(job, rank)) continue;
      sick.push_back(rank);
      first = std::min(first, job.members[rank].sick_since);
    }
    if (sick.empty()) continue;
    const auto hopeless = std::find_if(sick.begin(), sick.end(), [&all = job.members](Rank rank) {
      return all[rank].renewals >= kMostRenewals;
    });
    if (sick.size() == members.size() || hopeless != sick.end()) {
      const Rank rank = hopeless != sick.end() ? *hopeless : sick.front();
      // Its partners may notice before the member does.
      const std::string& own = job.members[rank].sickness;
      const std::string said = own.empty() ? kRejectedAsDiverged : own;
      Decision decision = FailJob(
          state, job, {rank, WorkerLoss::Way::kFailed, said, absl::StatusCode::kInternal}, now);
      // Unlike one that has failed it waits for what becomes of it.
      Tell(state, job.members[rank].worker.worker_id, command::Stop{job.id, said}, &decision);
      return decision;
    }
    if (now - first < kGathering) continue;
    Regrouping how;
    how.change = ViewChange::kRenewed;
    std::vector<std::string> tales;
    for (const Rank rank : sick) {
      how.renewed.push_back(job.members[rank].worker.worker_id);
      tales.push_back(DescribeDivergence(job, rank));
    }
    how.note = "ModelRenewed";
    how.message =
        absl::StrCat(ListSome(job, tales, "; "), sick.size() == 1 ? "; it gets" : "; they get",
                     " another worker's model");
    if (sick.size() == 1) how.worker_id = how.renewed.front();
    return Regroup(state, job, how, now);
  }
  return {};
}

}  // namespace gg
