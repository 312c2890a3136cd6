// SPDX-License-Identifier: Apache-2.0
//
// Everything the coordinator decides by. Changed by Apply(event) alone; the same events always give
// the same state. Thread-safety: a value, owned by the coordinator's loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_CLUSTER_STATE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_CLUSTER_STATE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/state/job.h"
#include "core/reach.h"

namespace gg {

// Set by the shell, which may lengthen `lease` and `heartbeat` as the cluster grows.
struct ClusterOptions {
  absl::Duration lease = absl::Seconds(3);  // a worker silent for longer is lost
  absl::Duration heartbeat = absl::Seconds(0.5);
  // With `min` but not `max` workers idle, a job waits until nobody new has come for this long.
  absl::Duration settle = absl::Seconds(2);
  absl::Duration progress_interval =
      absl::Milliseconds(200);  // between two changes of a job's progress
  absl::Duration finished_ttl = absl::Hours(24 * 7);
  absl::Time restored = absl::InfinitePast();  // from a snapshot; finished_ttl begins no earlier
  // After a restart of the coordinator the workers of running jobs have so long to come back: they look for it with growing pauses.
  absl::Duration comeback = absl::Seconds(30);
  size_t finished_max = 200;
  bool keeps_files = false;  // a job that had workers then has a log, so finished_max spares it
  size_t live_max = 1000;    // unfinished jobs; more are refused
  size_t live_of_one_owner = 100;  // likewise, of those that are known
  size_t notes_max = 200;  // history lines per job, and as many of the workers that it has lost
  friend bool operator==(const ClusterOptions&, const ClusterOptions&) = default;
};

// A worker's announcement that it is about to exit (handover.h).
struct DepartureNotice {
  std::string job_id;
  std::string reason;
  friend bool operator==(const DepartureNotice&, const DepartureNotice&) = default;
};

// Whether one worker reaches another (scheduling/reachability.h).
struct PathProbe {
  uint64_t peer_session = 0;
  absl::Time first_asked = absl::InfinitePast(), asked = absl::InfinitePast();
  Reachability outcome = Reachability::kUnknown;
  std::string detail = {};
  bool via_nat = false;  // the peer answers at the address of its NAT
  friend bool operator==(const PathProbe&, const PathProbe&) = default;
};

// Which checkpoint of a waiting job a worker has (recovery/holders.h).
struct CheckpointSearch {
  absl::Time first_asked = absl::InfinitePast(), asked = absl::InfinitePast();
  bool fetches = false;
  std::optional<std::string> found = std::nullopt;  // "" = none
  std::string fetch_error = {};
  friend bool operator==(const CheckpointSearch&, const CheckpointSearch&) = default;
};

// A registered worker. One that has a job stays for a while when its stream breaks: it trains on meanwhile.
struct Worker {
  WorkerInfo info;
  uint64_t session = 0;  // of its control stream; 0 = absent, it has none
  uint64_t order = 0;    // of registration
  absl::Time last_heartbeat = absl::InfinitePast();
  absl::Time last_report = absl::InfinitePast();  // about its job; a heartbeat is none
  std::string job_id;                             // "" = idle
  // It is lost to its job unless it has come back with the job by then, or has finished.
  absl::Time due = absl::InfiniteFuture();
  // The same for an absent worker that its partners do not reach either.
  absl::Time due_if_missed = absl::InfiniteFuture();
  absl::Time missed = absl::InfinitePast();  // when a partner last said that it could not reach it
  std::string absence;                       // why it has no stream
  // The view in which it trains on without checkpoints, and since when this coordinator listens for who is there (roll_calls.h).
  uint64_t unmet_view = 0;
  absl::Time unmet_since = absl::InfinitePast();
  std::optional<absl::Time> awaits_ready;  // since when; infinite past: it has failed to join
  std::optional<DepartureNotice> departing;
  std::set<std::string> saved_jobs;        // waiting jobs that it can resume from a saved model
  std::map<std::string, PathProbe> paths;  // by the peer's id
  absl::Time probing_until = absl::InfinitePast();  // unless it answers earlier
  std::set<uint64_t> skipped_by;  // numbers of the jobs that have reported it as unreachable
  absl::Time readdressed = absl::InfinitePast();  // when it was told to announce its NAT's address
  std::map<std::string, CheckpointSearch> searches;  // by job id
  std::string held_job;                              // as in gossipgrad.v1.Holding
  // What it has done with its jobs (policy/machine_health.h).
  bool has_succeeded = false;
  std::set<std::string> failed_jobs;  // ids, since its last success
  friend bool operator==(const Worker&, const Worker&) = default;
};

// A coordinator whose store took nothing has named views before it died that the next one does not know, and workers that have not
// registered yet may be in later ones: so many at most.
constexpr uint64_t kForgottenViews = 1000;

// Whether a worker that is in view `told` shows that views after `known` were forgotten. What is out of all proportion is nonsense.
constexpr bool IsForgotten(uint64_t known, uint64_t told) {
  return told > known && told - known < 1000 * kForgottenViews;
}

struct ClusterState {
  ClusterOptions options;
  std::map<std::string, Worker> workers;       // by worker_id
  std::map<std::string, std::string> drained;  // by worker_id, registered or not: why
  std::set<std::string> revoked;               // subjects, as in core/revocation.h
  std::map<uint64_t, Job> jobs;                // by Job::number
  std::map<std::string, uint64_t> job_number;  // id -> number
  // By job id: those of which not all workers have told yet, oldest first; also of jobs that are over (known_checkpoints.h).
  std::map<std::string, std::vector<JobCheckpoint>> unfinished_checkpoints;
  std::map<std::string, uint64_t> request_job;  // request_id -> number
  uint64_t last_job_number = 0;
  uint64_t last_view = 0;
  uint64_t last_order = 0;
  absl::Time last_registration = absl::InfinitePast();
  absl::Time last_sweep = absl::InfinitePast();  // of a large cluster (event::ClusterSwept)
  friend bool operator==(const ClusterState&, const ClusterState&) = default;
};

inline bool IsLarge(const ClusterState& state) {
  return state.workers.size() > kMaxSmallSize;
}

// Whether the worker has no stream, or its heartbeat is overdue.
bool IsSuspect(const ClusterState& state, const Worker& worker, absl::Time now);
// The registered workers of the job's remaining members.
std::vector<const Worker*> RemainingWorkers(const ClusterState& state, const Job& job);

// Returns whether the worker has left a DDP job, and still stops its program or uploads its save.
bool IsDeliveringSave(const ClusterState& state, const Worker& worker);
// Returns the ids of the workers that the job has released, and that still hold it.
std::vector<std::string> DeliveringWorkers(const ClusterState& state, const Job& job);

// By id, else the newest job of that name. Null when there is none.
const Job* FindJob(const ClusterState& state, absl::string_view name_or_id);
const Job* FindJobById(const ClusterState& state, absl::string_view id);
// What is said where there is none.
absl::Status NoSuchJob(absl::string_view name_or_id);
// Whether members have reported what the job's progress does not show, long enough after it changed last.
bool IsProgressDue(const ClusterState& state, const Job& job, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_CLUSTER_STATE_H_
