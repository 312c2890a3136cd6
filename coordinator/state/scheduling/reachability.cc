// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/scheduling/reachability.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "coordinator/state/lifecycle/orders.h"

namespace gg {
namespace {

constexpr absl::Duration kProbeTimeout = absl::Seconds(5);        // TCP tries three times
constexpr absl::Duration kProbeAnswerTimeout = absl::Seconds(8);  // then it counts as a success
constexpr absl::Duration kProbeRetry = absl::Seconds(15);
constexpr absl::Duration kProbeLifetime = absl::Minutes(1);
constexpr size_t kAllPairsSize = 16;  // in a larger group, each tries two neighbours on either side
constexpr size_t kProbingMembers = 8;
constexpr char kViaNat[] = " via NAT";  // after a peer's id

bool ShareMachine(const WorkerInfo& a, const WorkerInfo& b) {
  const size_t at = a.address.rfind(";host=");
  return at != std::string::npos &&
         absl::EndsWith(b.address, absl::string_view(a.address).substr(at));
}

// Where others could reach it if its port is forwarded as it is, as in most clouds; "" = no use.
std::string AddressAtNat(const WorkerInfo& worker) {
  const UnreachedWorker at = EndpointOf(worker);
  if (!worker.finds_address || at.nat_address.empty() || AnnouncesNat(at)) return "";
  const bool is_v6 = absl::StrContains(at.nat_address, ':');
  return absl::StrCat("grpc:", is_v6 ? "[" : "", at.nat_address, is_v6 ? "]:" : ":",
                      at.address.substr(at.address.rfind(':') + 1));
}

bool HasFailed(const PathProbe& path) {
  return path.outcome != Reachability::kUnknown && path.outcome != Reachability::kConnected;
}

class Screener {
 public:
  Screener(const ClusterState& state, const Job& job, absl::Time now)
      : state_(state), job_(job), now_(now) {}

  Screening Run(std::vector<const Worker*> candidates) {
    group_ = RemainingWorkers(state_, job_);
    std::erase_if(group_, [&](const Worker* member) { return IsSuspect(state_, *member, now_); });
    members_ = std::min(group_.size(), kProbingMembers);
    group_.resize(members_);
    std::ranges::move(candidates, std::back_inserter(group_));
    // Skipping a worker gives others new neighbours.
    while (!result_.waits && result_.decision.events.empty()) {
      failures_.assign(group_.size(), {});
      for (size_t from = 0; from < group_.size(); ++from) ProbeFrom(from);
      if (result_.waits || !SkipUnreachable()) break;
    }
    result_.reachable.assign(group_.begin() + static_cast<ptrdiff_t>(members_), group_.end());
    return std::move(result_);
  }

 private:
  struct Failure {
    size_t from, to;
    const PathProbe* path;
  };

  // Null if there is none, or it says nothing about this job's time.
  const PathProbe* FindPath(const Worker& from, const Worker& to) const {
    const auto found = from.paths.find(to.info.worker_id);
    if (found == from.paths.end()) return nullptr;
    const PathProbe& path = found->second;
    const bool is_old =
        now_ > path.asked + kProbeLifetime || (HasFailed(path) && path.first_asked < job_.created);
    return is_old || path.peer_session != to.session ? nullptr : &path;
  }

  void ProbeFrom(size_t from) {
    const Worker& worker = *group_[from];
    command::Probe probe{{}, {}, kProbeTimeout};
    event::PathsProbed asked{worker.info.worker_id, {}, now_ + kProbeAnswerTimeout};
    const size_t size = group_.size();
    for (size_t step = 1; step < size;
         step = step == 2 && size > kAllPairsSize ? size - 2 : step + 1) {
      const size_t to = (from + step) % size;
      const Worker& peer = *group_[to];
      if (std::max(from, to) < members_ || ShareMachine(worker.info, peer.info)) continue;
      const PathProbe* const path = FindPath(worker, peer);
      if (path == nullptr) {
        result_.waits = true;
      } else if (HasFailed(*path)) {
        for (const size_t end : {from, to}) failures_[end].push_back({from, to, path});
        if (path->via_nat && to >= members_) Readdress(peer);
        if (now_ < path->asked + kProbeRetry) continue;
      } else {
        result_.waits |=
            path->outcome == Reachability::kUnknown && now_ < path->asked + kProbeAnswerTimeout;
        continue;
      }
      const std::string& id = peer.info.worker_id;
      asked.paths[id] = path != nullptr ? *path : PathProbe{peer.session, now_};
      asked.paths[id].asked = now_;
      probe.peers.push_back(id);
      probe.addresses.push_back(peer.info.address);
      if (std::string outside = AddressAtNat(peer.info); !outside.empty()) {
        probe.peers.push_back(id + kViaNat);
        probe.addresses.push_back(std::move(outside));
      }
    }
    if (probe.peers.empty() || now_ < worker.probing_until) return;
    for (const auto& known : worker.paths) {
      if (now_ <= known.second.asked + kProbeLifetime) asked.paths.insert(known);
    }
    Tell(state_, worker.info.worker_id, std::move(probe), &result_.decision);
    result_.decision.events.emplace_back(std::move(asked));
  }

  void Readdress(const Worker& worker) {
    if (worker.readdressed != absl::InfinitePast()) {
      result_.waits |= now_ < worker.readdressed + kProbeAnswerTimeout;
      return;
    }
    // Another worker behind the same NAT may be the one that answered.
    const std::string outside = AddressAtNat(worker.info);
    const auto could_answer = [&](const auto& other) {
      const WorkerInfo& info = other.second.info;
      return info.nat_address == worker.info.nat_address &&
             (AddressAtNat(info) == outside || info.address.starts_with(outside));
    };
    if (std::ranges::count_if(state_.workers, could_answer) > 1) return;
    result_.waits = true;
    result_.decision.events.emplace_back(event::WorkerReaddressed{worker.info.worker_id, now_});
    Tell(state_, worker.info.worker_id, command::Announce{worker.info.nat_address},
         &result_.decision);
  }

  // Keeps the members, and then each worker that fits with those kept, the least suspect first.
  // Returns whether it has skipped any.
  bool SkipUnreachable() {
    std::vector<size_t> order(group_.size() - members_);
    std::iota(order.begin(), order.end(), members_);
    std::ranges::stable_sort(order, {}, [&](size_t i) {
      return std::ssize(failures_[i]) + std::ranges::count(failures_[i], i, &Failure::to);
    });
    std::vector<const Worker*> kept(group_.size());
    std::copy_n(group_.begin(), members_, kept.begin());
    for (const size_t i : order) {
      std::stable_partition(failures_[i].begin(), failures_[i].end(),
                            [i](const Failure& one) { return one.to == i; });
      const auto conflict = std::ranges::find_if(failures_[i], [&](const Failure& one) {
        return kept[one.from] != nullptr || kept[one.to] != nullptr;
      });
      if (conflict == failures_[i].end()) {
        kept[i] = group_[i];
      } else {
        Report(*group_[i], *conflict);
      }
    }
    group_ = std::move(kept);
    return std::erase(group_, nullptr) > 0;
  }

  void Report(const Worker& skipped, const Failure& failure) {
    const UnreachedWorker peer = EndpointOf(group_[failure.to]->info);
    const ReachAdvice advice = ExplainUnreached(failure.path->outcome, failure.path->detail, peer);
    const std::string& id = skipped.info.worker_id;
    const std::string message = absl::StrCat(
        "worker ", id, " is not used, because ", group_[failure.from]->info.worker_id,
        " cannot reach ", peer.id, " at ", peer.address, ": ", advice.cause, "; ", advice.remedy);
    if (result_.obstacle.empty()) result_.obstacle = message;
    result_.since = std::max(result_.since, failure.path->first_asked);
    if (!skipped.skipped_by.contains(job_.number))
      Record(job_, {now_, true, kWorkerUnreachable, message, id}, &result_.decision);
  }

  const ClusterState& state_;
  const Job& job_;
  const absl::Time now_;
  std::vector<const Worker*> group_;  // so many `members_`, then the candidates
  size_t members_ = 0;
  std::vector<std::vector<Failure>> failures_;  // from or to each of the group
  Screening result_;
};

}  // namespace

UnreachedWorker EndpointOf(const WorkerInfo& worker) {
  const absl::string_view address = absl::StripPrefix(worker.address, "grpc:");
  return {worker.worker_id, worker.host, std::string(address.substr(0, address.find(';'))),
          worker.nat_address};
}

Screening ScreenWorkers(const ClusterState& state, const Job& job,
                        std::vector<const Worker*> candidates, absl::Time now) {
  return Screener(state, job, now).Run(std::move(candidates));
}

Decision OnProbed(const Worker& worker, const input::WorkerProbed& in) {
  event::PathsProbed probed{worker.info.worker_id, worker.paths, absl::InfinitePast()};
  for (const auto& [peer, outcome, detail] : in.results) {
    const auto path = probed.paths.find(std::string(absl::StripSuffix(peer, kViaNat)));
    if (path == probed.paths.end()) continue;
    if (path->first == peer) {
      path->second.outcome = outcome;
      path->second.detail = detail;
    } else {
      path->second.via_nat = outcome == Reachability::kConnected;
    }
  }
  Decision decision;
  decision.events.emplace_back(std::move(probed));
  return decision;
}

}  // namespace gg
