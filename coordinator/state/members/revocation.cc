// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/revocation.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "core/revocation.h"

namespace gg {
namespace {

// The registered ones come first, and then those of ever older jobs.
std::vector<const WorkerInfo*> KnownWorkers(const ClusterState& state) {
  std::vector<const WorkerInfo*> known;
  known.reserve(state.workers.size());
  for (const auto& [id, worker] : state.workers) known.push_back(&worker.info);
  for (auto job = state.jobs.rbegin(); job != state.jobs.rend(); ++job) {
    for (const JobMember& member : job->second.members) known.push_back(&member.worker);
    for (const JobMember& member : job->second.gone) known.push_back(&member.worker);
    for (const WorkerInfo& former : job->second.former) known.push_back(&former);
  }
  return known;
}

absl::StatusOr<std::string> SubjectOfWorker(const ClusterState& state, const WorkerInfo& worker) {
  if (worker.identity.empty())
    return absl::FailedPreconditionError(
        absl::StrCat("worker ", worker.worker_id, " has no certificate"));
  std::string subject = kCertificateSubject + worker.identity;
  for (const auto& [id, other] : state.workers) {
    if (other.info.identity != worker.identity || other.info.host == worker.host) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("worker ", id, " on another machine has the same certificate: `ggctl revoke ",
                     subject, "` removes all that share it"));
  }
  return subject;
}

}  // namespace

absl::StatusOr<std::string> SubjectOf(const ClusterState& state, const input::Revoke& in) {
  const std::string& name = in.subject;
  if (name.starts_with(kCertificateSubject) || name.starts_with(kTokenSubject)) return name;
  const std::vector<const WorkerInfo*> workers = KnownWorkers(state);
  const auto worker = std::ranges::find(workers, name, &WorkerInfo::worker_id);
  if (worker != workers.end()) return SubjectOfWorker(state, **worker);
  if (!in.issued.empty()) return kCertificateSubject + in.issued;
  const auto is_owned = [&name](const auto& job) { return job.second.owner == name; };
  if (std::ranges::any_of(state.jobs, is_owned) ||
      state.revoked.contains(kCertificateSubject + name) ||
      std::ranges::count(workers, name, &WorkerInfo::identity) > 0)
    return kCertificateSubject + name;
  return absl::NotFoundError(absl::StrCat("no worker, user or certificate is known as ", name,
                                          ": see `ggctl get workers` and a job's owner, or write ",
                                          kCertificateSubject, "NAME"));
}

Decision Revoke(const ClusterState& state, const input::Revoke& in) {
  if (in.subject.empty()) return {};
  const absl::StatusOr<std::string> subject = SubjectOf(state, in);
  if (!subject.ok()) return Refusal(subject.status());
  if (*subject == kCertificateSubject + in.caller)
    return Refusal(
        absl::FailedPreconditionError(*subject + " is your own: another admin must revoke it"));
  Decision decision;
  if (state.revoked.contains(*subject) != in.undo) return decision;
  decision.events.emplace_back(event::Revoked{*subject, in.undo});
  decision.log.push_back(absl::StrCat(in.caller, in.undo ? " restored " : " revoked ", *subject));
  return decision;
}

absl::Status CheckNotRevoked(const ClusterState& state, const std::string& name) {
  if (state.revoked.empty()) return absl::OkStatus();
  const std::string subject = kCertificateSubject + name;
  return state.revoked.contains(subject) ? RevokedError(subject) : absl::OkStatus();
}

}  // namespace gg
