// SPDX-License-Identifier: Apache-2.0
//
// What can happen to a cluster, as the shell tells it.
// Thread-safety: values.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_INPUT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_INPUT_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "coordinator/state/job.h"
#include "core/incident.h"
#include "core/reach.h"
#include "core/spec/job_spec.h"

namespace gg::input {

// `job_id` is made by the shell, new for each submit; a known request_id makes it unused. The spec
// is valid.
struct SubmitJob {
  std::string job_id;
  std::string request_id;  // "" = none
  JobSpec spec;
  std::string owner = "";  // as Job::owner
};
struct CancelJob {
  std::string name;  // or id
  std::string reason;
  std::string caller = {};  // name in the certificate; "" = not known
};
struct PauseJob {
  std::string name;  // or id
  std::string reason;
};
struct ResumeJob {
  std::string name;  // or id
};
// To forget one that is over.
struct DeleteJob {
  std::string name;         // or id
  bool is_expired = false;  // The file service asks for it, and not a user.
};
// How many workers the job may have from now on; absent: as many as so far.
struct ScaleJob {
  std::string name;  // or id
  std::optional<int64_t> min, max;
};
// The worker leaves its job in order and gets no other, also when it comes again, until it is taken back.
struct DrainWorker {
  std::string worker_id;
  bool take_back = false;
  std::string reason = "";
};

struct Revoke {
  std::string subject;  // as in gossipgrad.v1.RevokeRequest
  bool undo = false;
  std::string caller = {};
  std::string issued = {};  // the certificate that the CA has issued under that name, if any
};

// Who speaks: a control stream. Inputs of a stream that has been replaced or given up change
// nothing.
struct Speaker {
  std::string worker_id;
  uint64_t session = 0;
};
// A worker message about a job: those of another job, or of a view of an earlier start, change nothing.
struct About {
  std::string job_id;
  uint64_t view = 0;
};

struct WorkerRegistered {
  uint64_t session = 0;
  WorkerInfo info;
  std::string job_id = "";  // what this process is busy with; "" = nothing
  uint64_t view = 0;        // of that job, the newest that it knows
  bool awaits_ready = false;
  std::set<std::string> saved_jobs = {};  // ids of the jobs whose saved model it can read
  std::string held_job = {};              // as in gossipgrad.v1.Holding
};
struct WorkerHolding {
  Speaker from;
  std::string job_id;  // "" = none
};
struct WorkerHeartbeat {
  Speaker from;
};
struct WorkerPrepared {
  Speaker from;
  About about;
  PreparedReport report;
};
struct WorkerProgress {
  Speaker from;
  About about;
  ProgressReport report;
  std::string transport = "";  // what the exchange runs over, where that has changed
};
struct WorkerEpoch {
  Speaker from;
  About about;
  EpochReport report;
};
struct WorkerIncident {
  Speaker from;
  About about;
  uint64_t step = 0;
  std::string partner;  // worker_id
  std::string reason;   // as on the wire
  std::string detail;
  IncidentKind kind() const { return ParseIncident(reason).kind; }
};
struct WorkerFinished {
  Speaker from;
  About about;
  FinishedReport report;
};
struct WorkerCheckpointed {
  Speaker from;
  About about;
  CheckpointReport report;
};
struct WorkerOrigin {
  Speaker from;
  About about;
  std::string checkpoint;                       // that it begins with; "" = none
  double epoch = 0;                             // of that
  std::optional<bool> loaded = std::nullopt;    // as in gossipgrad.v1.Origin
  std::optional<uint64_t> step = std::nullopt;  // likewise
};
struct WorkerFailed {
  Speaker from;
  About about;
  absl::StatusCode code = absl::StatusCode::kUnknown;
  std::string message;
  FailureCause cause = FailureCause::kOther;
  FailurePhase phase = FailurePhase::kStarting;
  std::string traceback = {};  // as in gossipgrad.v1.Failed
};
struct WorkerProbed {
  struct Result {
    std::string peer;
    Reachability outcome = Reachability::kUnknown;
    std::string detail;
  };
  Speaker from;
  std::vector<Result> results;
};
struct WorkerFoundCheckpoint {
  Speaker from;
  std::string job_id, name, fetch_error;
};
// From the file store: all that it has of this job.
struct CheckpointsUploaded {
  std::string job_id;
  std::map<std::string, absl::Time> uploads;  // as in Job
};
// From the file service: a worker's download for this job has advanced.
struct DownloadAdvanced {
  std::string job_id;
};
// From the file service: it could not store this job's model.
struct ModelTooLarge {
  std::string job_id;
  std::string reason;
};
struct WorkerLeaving {
  Speaker from;
  std::string reason;
};
// It is about to exit, and keeps training until it is told to stop.
struct WorkerDeparting {
  Speaker from;
  std::string job_id;
  std::string reason;
};
// The stream ended without WorkerLeaving.
struct WorkerDisconnected {
  Speaker from;
  std::string how;  // "its control stream closed"
};

// Time passed. The shell repeats it until a decision has no events: each one takes care of one
// thing. A large cluster ignores ticks that follow each other closely, so the shell may send one
// after every message. `stalled` is how long the shell itself could not listen before this tick: silence of that
// time is not held against the workers.
struct Tick {
  absl::Duration stalled = absl::ZeroDuration();
};
// Once, after the store was replayed.
struct Recovered {};

}  // namespace gg::input

namespace gg {

using Input = std::variant<
    input::SubmitJob, input::CancelJob, input::PauseJob, input::ResumeJob, input::DeleteJob,
    input::ScaleJob, input::DrainWorker, input::WorkerRegistered, input::WorkerHeartbeat,
    input::WorkerPrepared, input::WorkerProgress, input::WorkerEpoch, input::WorkerIncident,
    input::WorkerFinished, input::WorkerFailed, input::WorkerCheckpointed, input::WorkerOrigin,
    input::WorkerLeaving, input::WorkerDeparting, input::WorkerDisconnected, input::Tick,
    input::Recovered, input::WorkerProbed, input::WorkerFoundCheckpoint, input::CheckpointsUploaded,
    input::Revoke, input::WorkerHolding, input::DownloadAdvanced, input::ModelTooLarge>;

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_INPUT_H_
