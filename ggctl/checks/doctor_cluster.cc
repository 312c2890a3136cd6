// SPDX-License-Identifier: Apache-2.0
#include "ggctl/checks/doctor_cluster.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "core/reach.h"
#include "ggctl/output/format.h"
#include "ggctl/output/tables.h"
#include "platform/host.h"
#include "proto/codec/link_notes.h"
#include "proto/version.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

using Names = std::vector<std::string>;

// Logs that are further apart cannot be read side by side, and certificates begin to be refused.
constexpr double kClocksApartSeconds = 1;
// What the coordinator takes beside the patience, and what the way takes.
constexpr absl::Duration kProbeWay = absl::Seconds(4);

std::string InMilliseconds(double seconds) {
  return absl::StrFormat("%.1f ms", seconds * 1e3);
}

const v1::WorkerStatus* Find(const v1::ProbeWorkersResponse& workers, const std::string& id) {
  for (const v1::ProbedWorker& worker : workers.workers()) {
    if (worker.status().worker_id() == id) return &worker.status();
  }
  return nullptr;
}

Check Unreached(v1::ReachOutcome outcome, const std::string& detail, const std::string& who,
                const v1::WorkerStatus& peer) {
  const std::string at = ShortAddress(peer.address());
  const ReachAdvice advice =
      ExplainUnreached(static_cast<Reachability>(outcome), detail,
                       {peer.worker_id(), peer.host(), at, peer.nat_address()});
  return {"reach", Verdict::kFailed,
          absl::StrCat(who, " cannot reach ", peer.worker_id(), " at ", at, ": ", advice.cause),
          advice.remedy};
}

// Lists the long links that were measured: by the probe, or by the job of a busy worker.
std::vector<Check> LongLinks(const v1::ProbeWorkersResponse& workers) {
  std::vector<Check> checks;
  for (const v1::ProbedWorker& worker : workers.workers()) {
    absl::string_view note = LinkNoteIn(worker.status().transport());
    std::string to;
    for (const v1::ProbedPeer& peer : worker.peers()) {
      if (LinkNoteIn(peer.reach().detail()).empty()) continue;
      note = LinkNoteIn(peer.reach().detail());
      to = absl::StrCat("to ", peer.worker_id(), ", ");
    }
    if (!note.empty())
      checks.push_back(Fine("link", absl::StrCat(worker.status().worker_id(), " ", to, note)));
  }
  if (checks.size() > kMostProblemsShown) {
    const size_t more = checks.size() - kMostProblemsShown;
    checks.resize(kMostProblemsShown);
    checks.push_back(Fine("link", absl::StrCat("... and ", more, " more")));
  }
  return checks;
}

// Gives no line if there is no bucket, or if this user may not ask.
std::optional<Check> CheckBucket(const absl::StatusOr<v1::ProbeBucketResponse>& probe) {
  constexpr char kRemedy[] = "check the coordinator's key and its route to the bucket";
  if (absl::IsDeadlineExceeded(probe.status()))
    return Check{"bucket", Verdict::kFailed, "does not answer the coordinator in time", kRemedy};
  if (!probe.ok() || probe->bucket().empty()) return std::nullopt;
  if (!probe->problem().empty())
    return Check{"bucket", Verdict::kFailed, probe->problem(), kRemedy};
  return Fine("bucket", absl::StrCat("the coordinator can list, write, read and delete in ",
                                     probe->bucket()));
}

}  // namespace

ClusterFacts AskCluster(const Session& session, const std::string& version, absl::Duration patience,
                        uint64_t seed) {
  ClusterFacts facts{.server = session.server, .version = version};
  Session brief = session;
  brief.request_timeout = std::min(session.request_timeout, patience);
  JobClient client = brief.Client();
  const absl::Time begin = facts.asked = absl::Now();
  facts.info = client.ServerInfo();
  facts.connect_seconds = absl::ToDoubleSeconds(absl::Now() - begin);
  if (!facts.info.ok()) return facts;
  const absl::Time asked = absl::Now();
  if (const auto again = client.ServerInfo(); again.ok() && again->has_time()) {
    const absl::Duration trip = absl::Now() - asked;
    facts.round_trip_seconds = absl::ToDoubleSeconds(trip);
    facts.clock_ahead_seconds = absl::ToDoubleSeconds(ToTime(again->time()) - (asked + trip / 2));
  }
  if (client.tls().ok() && *client.tls() != nullptr) {
    facts.own = (*client.tls())->own();
    if (auto shown = client.ServerCertificate(); shown.ok()) facts.coordinator = *std::move(shown);
  }
  brief.request_timeout = patience + kProbeWay;
  JobClient patient = brief.Client();
  facts.workers = patient.ProbeWorkers(patience, seed);
  facts.bucket = patient.ProbeBucket();
  return facts;
}

std::string OutcomeName(v1::ReachOutcome outcome) {
  switch (outcome) {
    case v1::REACH_OUTCOME_CONNECTED:
      return "connected";
    case v1::REACH_OUTCOME_REFUSED:
      return "refused";
    case v1::REACH_OUTCOME_TIMED_OUT:
      return "timed-out";
    case v1::REACH_OUTCOME_NO_ROUTE:
      return "no-route";
    case v1::REACH_OUTCOME_UNKNOWN_NAME:
      return "unknown-name";
    case v1::REACH_OUTCOME_MISDIRECTED:
      return "misdirected";
    case v1::REACH_OUTCOME_NOT_TRUSTED:
      return "not-trusted";
    case v1::REACH_OUTCOME_MTU:
      return "mtu";
    default:
      return "failed";
  }
}

Check CheckCoordinator(const ClusterFacts& facts) {
  if (!facts.info.ok()) {
    const absl::Status& why = facts.info.status();
    return {"coordinator", Verdict::kFailed,
            absl::IsDeadlineExceeded(why)
                ? absl::StrCat("no answer from ", facts.server, " in time")
                : std::string(why.message()),
            "start `gg-coordinator --listen` with an address that other machines can reach, and "
            "open its TCP port"};
  }
  return Fine("coordinator",
              absl::StrCat(facts.server, ", up ", ShortDuration(facts.info->uptime_seconds()),
                           "; first answer after ", InMilliseconds(facts.connect_seconds),
                           ", the next after ", InMilliseconds(facts.round_trip_seconds)));
}

Check CheckStore(const v1::GetServerInfoResponse& info) {
  if (info.not_ready().empty()) return Fine("store", "accepts jobs");
  return {"store", Verdict::kFailed, info.not_ready(),
          "free space on the coordinator's disk, or start it with a writable --store; running jobs "
          "continue"};
}

Check CheckClocks(const ClusterFacts& facts) {
  const auto apart = [](double ahead, double error) {
    return std::abs(ahead) - error > kClocksApartSeconds;
  };
  Names wrong;
  double most = std::abs(facts.clock_ahead_seconds);
  const auto say = [&](const std::string& who, double ahead, const char* than) {
    wrong.push_back(absl::StrFormat("the clock of %s is %.1f s %s that of %s", who, std::abs(ahead),
                                    ahead > 0 ? "ahead of" : "behind", than));
  };
  if (apart(facts.clock_ahead_seconds, facts.round_trip_seconds / 2)) {
    say("the coordinator", facts.clock_ahead_seconds, "this machine");
  }
  if (facts.workers.ok()) {
    for (const v1::ProbedWorker& worker : facts.workers->workers()) {
      if (!worker.answered()) continue;
      most = std::max(most, std::abs(worker.clock_ahead_seconds()));
      if (apart(worker.clock_ahead_seconds(), worker.clock_error_seconds())) {
        say(worker.status().worker_id(), worker.clock_ahead_seconds(), "the coordinator");
      }
    }
  }
  if (wrong.empty()) {
    return Fine("clocks", absl::StrCat("no more than ", InMilliseconds(most),
                                       " apart, within measurement error"));
  }
  return {
      "clocks", Verdict::kWarning, Listed(wrong),
      "start chrony or systemd-timesyncd there: logs and certificates need synchronized clocks"};
}

Check CheckVersions(const ClusterFacts& facts) {
  std::map<std::string, Names> who;
  who[facts.version].push_back("ggctl");
  who[facts.info->version()].push_back("coordinator");
  if (facts.workers.ok()) {
    for (const v1::ProbedWorker& worker : facts.workers->workers())
      who[worker.software_version()].push_back(worker.status().worker_id());
  }
  if (who.size() == 1 && facts.info->protocol_version() == kProtocolVersion) {
    return Fine("versions", absl::StrCat(facts.version, " everywhere"));
  }
  const std::string found = absl::StrJoin(who, "; ", [](std::string* out, const auto& version) {
    absl::StrAppend(out, version.first, ": ", Listed(version.second));
  });
  const bool same = facts.info->protocol_version() == kProtocolVersion;
  return {"versions", same ? Verdict::kWarning : Verdict::kFailed,
          same ? found
               : absl::StrCat(found, "; ggctl speaks protocol ", kProtocolVersion,
                              ", the coordinator ", facts.info->protocol_version()),
          "install the same release everywhere"};
}

Check CheckWorkers(const v1::ProbeWorkersResponse& workers) {
  if (workers.workers().empty()) {
    return {"workers", Verdict::kWarning, "none is registered",
            "start `gg-worker --coordinator HOST:PORT --tls DIR` on each machine, or what `ggctl "
            "join-command` prints; its log says why it cannot register"};
  }
  Names absent, silent;
  std::map<std::string, int> states;
  for (const v1::ProbedWorker& worker : workers.workers()) {
    const v1::WorkerStatus& status = worker.status();
    ++states[status.state()];
    if (worker.answered()) continue;
    (status.state() == "absent" ? absent : silent)
        .push_back(absl::StrCat(status.worker_id(), " (", status.host(), ")"));
  }
  const std::string found =
      absl::StrCat(workers.workers_size(), ": ",
                   absl::StrJoin(states, ", ", [](std::string* out, const auto& s) {
                     absl::StrAppend(out, s.second, " ", s.first);
                   }));
  if (absent.empty() && silent.empty()) return Fine("workers", found);
  return {"workers", Verdict::kFailed,
          absl::StrCat(found, absent.empty() ? "" : "; no connection to ", Listed(absent),
                       silent.empty() ? "" : "; no answer from ", Listed(silent)),
          "check the log there: the process may be dead or frozen"};
}

std::vector<Check> CheckReach(const v1::ProbeWorkersResponse& workers) {
  // By the worker that is not reached, and why.
  std::map<std::pair<std::string, v1::ReachOutcome>, std::pair<Names, std::string>> failures;
  size_t connected = 0;
  double slowest = 0;
  for (const v1::ProbedWorker& worker : workers.workers()) {
    for (const v1::ProbedPeer& peer : worker.peers()) {
      if (peer.reach().outcome() == v1::REACH_OUTCOME_CONNECTED) {
        ++connected;
        slowest = std::max(slowest, peer.reach().seconds());
        continue;
      }
      auto& [from, detail] = failures[{peer.worker_id(), peer.reach().outcome()}];
      from.push_back(worker.status().worker_id());
      detail = peer.reach().detail();
    }
  }
  std::vector<Check> checks;
  for (const auto& [what, whom] : failures) {
    const v1::WorkerStatus* const peer = Find(workers, what.first);
    if (peer != nullptr)
      checks.push_back(Unreached(what.second, whom.second, Listed(whom.first), *peer));
  }
  if (checks.size() > kMostProblemsShown) {
    const size_t more = checks.size() - kMostProblemsShown;
    checks.resize(kMostProblemsShown);
    checks.push_back({"reach", Verdict::kFailed, absl::StrCat("... and ", more, " more like these"),
                      "`-o json` has every pair"});
  }
  if (!checks.empty()) return checks;
  if (connected == 0) return {Fine("reach", "fewer than two workers to test")};
  const bool all = static_cast<int>(workers.peers_each()) + 1 >= workers.workers_size();
  return {
      Fine("reach",
           absl::StrCat(all ? "every worker reaches every other"
                            : absl::StrCat("every worker reaches the ", workers.peers_each(),
                                           " others that it tried (each run picks different ones)"),
                        ", the slowest connection took ", InMilliseconds(slowest)))};
}

Check CheckPathMtu(const v1::ProbeWorkersResponse& workers) {
  std::map<uint32_t, std::string> ways;  // one for each size
  bool all_connected = true;
  for (const v1::ProbedWorker& worker : workers.workers()) {
    for (const v1::ProbedPeer& peer : worker.peers()) {
      if (peer.reach().outcome() == v1::REACH_OUTCOME_MTU) {
        return {"path-mtu", Verdict::kFailed,
                absl::StrCat("large packets from ", worker.status().worker_id(), " to ",
                             peer.worker_id(), " are lost"),
                "lower the MTU, as `reach` above says"};
      }
      all_connected &= peer.reach().outcome() == v1::REACH_OUTCOME_CONNECTED;
      if (peer.reach().mtu_bytes() == 0) continue;
      ways.emplace(peer.reach().mtu_bytes(),
                   absl::StrCat(worker.status().worker_id(), " to ", peer.worker_id()));
    }
  }
  if (ways.empty())
    return Fine("path-mtu", all_connected ? "all on one machine"
                                          : "not measured: no connection between machines");
  if (ways.size() == 1) {
    return Fine("path-mtu", absl::StrCat("packets of ", ways.begin()->first, " bytes everywhere"));
  }
  return {"path-mtu", Verdict::kWarning,
          absl::StrJoin(ways, "; ",
                        [](std::string* out, const auto& way) {
                          absl::StrAppend(out, way.first, " bytes from ", way.second);
                        }),
          "give all interfaces on the cluster's network the same MTU (`ip link set DEVICE mtu "
          "BYTES`): otherwise large packets may be dropped silently"};
}

std::vector<Check> CheckCluster(const ClusterFacts& facts) {
  std::vector<Check> checks = {CheckCoordinator(facts)};
  if (!facts.info.ok()) return checks;
  checks.insert(checks.end(), {CheckConnection(facts), CheckStore(*facts.info), CheckClocks(facts),
                               CheckVersions(facts)});
  if (std::optional<Check> bucket = CheckBucket(facts.bucket)) checks.push_back(*std::move(bucket));
  if (!facts.workers.ok()) {
    checks.push_back({"workers", Verdict::kFailed, std::string(facts.workers.status().message()),
                      "`ggctl get workers` still lists them"});
    return checks;
  }
  checks.push_back(CheckWorkers(*facts.workers));
  const std::vector<Check> reach = CheckReach(*facts.workers);
  checks.insert(checks.end(), reach.begin(), reach.end());
  checks.push_back(CheckPathMtu(*facts.workers));
  for (Check& link : LongLinks(*facts.workers)) checks.push_back(std::move(link));
  return checks;
}

}  // namespace gg
