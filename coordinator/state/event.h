// SPDX-License-Identifier: Apache-2.0
//
// What has happened, decided and past recall. Durable events go to the store before they are
// applied; the others are about live workers, which a restarted coordinator does not know until they
// come back and tell it again.
// Thread-safety: values.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_EVENT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_EVENT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/state/cluster_state.h"
#include "coordinator/state/job.h"

namespace gg::event {

// Durable.
struct JobSubmitted {
  std::string job_id;
  absl::Time time;
  std::string request_id;
  JobSpec spec;
  std::string owner = "";  // as Job::owner
  friend bool operator==(const JobSubmitted&, const JobSubmitted&) = default;
};
struct JobAssigned {  // PENDING -> STARTING
  std::string job_id;
  absl::Time time;
  uint64_t view = 0;
  std::vector<WorkerInfo> members;  // in rank order
  SharedView shared = {};           // not stored
  friend bool operator==(const JobAssigned&, const JobAssigned&) = default;
};
// STARTING -> PENDING: nothing is lost yet. RUNNING, COMPLETING -> PENDING: to go on from a checkpoint.
struct JobPutBack {
  std::string job_id;
  absl::Time time;
  std::string reason;
  // Who was lost; "" = nobody is to blame. With `restarts`: Job::saved_by.
  std::string worker_id;
  bool restarts = false;    // from a checkpoint or a saved model
  bool unfit = false;       // the worker cannot prepare the job; others may
  bool evicted = false;     // the restart does not count against spec.checkpoint.restarts
  bool lost = false;        // with `evicted`: a machine was lost without notice
  bool skips_save = false;  // the next start takes an earlier save
  friend bool operator==(const JobPutBack&, const JobPutBack&) = default;
};
// The job is to pause at its next checkpoint; or, not wanted any more or not possible, to go on as before.
struct PauseWished {
  std::string job_id;
  absl::Time time;
  bool wanted = true;
  std::string reason;  // of the user; or why nothing comes of the pause
  friend bool operator==(const PauseWished&, const PauseWished&) = default;
};
struct JobPaused {  // PENDING, STARTING, RUNNING -> PAUSED: its workers are free
  std::string job_id;
  absl::Time time;
  std::string reason;    // of the user
  JobProgress progress;  // from where it goes on
  friend bool operator==(const JobPaused&, const JobPaused&) = default;
};
struct JobResumed {  // PAUSED -> PENDING
  std::string job_id;
  absl::Time time;
  friend bool operator==(const JobResumed&, const JobResumed&) = default;
};
struct JobAdvanced {  // -> RUNNING, -> COMPLETING
  std::string job_id;
  absl::Time time;
  JobState state = JobState::kRunning;
  // With RUNNING, of a script job: what its workers have prepared.
  int64_t script_epochs = 0;
  bool counts_steps = false;  // as in Job
  bool counts_rounds = false;
  friend bool operator==(const JobAdvanced&, const JobAdvanced&) = default;
};
// One who is no member any more.
struct Departure {
  std::string worker_id;
  MemberEnd end;
  absl::Duration set_aside_for = {};  // As in Rest.
  friend bool operator==(const Departure&, const Departure&) = default;
};
struct JobRegrouped {  // RUNNING, COMPLETING -> RUNNING: the job goes on with other members
  std::string job_id;
  absl::Time time;
  ViewChange change = ViewChange::kLost;
  uint64_t view = 0;
  // Of the new view in rank order, after the `kept` ones.
  std::vector<WorkerInfo> members;
  std::vector<Departure> gone;
  std::vector<std::string> renewed = {};  // members that get the model of another, by id
  std::string note;                       // one CamelCase word
  std::string message;
  std::string worker_id;  // whom it is about; "" = several
  ExchangeTuning tuning = {};
  // Unless 0, the view begins with so many members that are not listed: those of the view before
  // that have not finished and are not `gone`.
  uint32_t kept = 0;
  SharedView shared = {};  // not stored
  // 0: all who are left have finished, and there is no new view.
  size_t size() const { return kept + members.size(); }
  friend bool operator==(const JobRegrouped&, const JobRegrouped&) = default;
};
struct JobScaled {
  std::string job_id;
  absl::Time time;
  int64_t min = 0, max = 0;  // spec.workers
  friend bool operator==(const JobScaled&, const JobScaled&) = default;
};
struct WorkerDrained {
  std::string worker_id;
  absl::Time time;
  std::string why;  // "" = taken back
  friend bool operator==(const WorkerDrained&, const WorkerDrained&) = default;
};
struct Revoked {
  std::string subject;  // core/revocation.h
  bool undo = false;
  friend bool operator==(const Revoked&, const Revoked&) = default;
};
// Carries what the result needs of this member: it may be gone when the others finish.
struct MemberFinished {
  std::string job_id;
  Rank rank = 0;
  FinishedReport report;
  std::map<uint32_t, EpochReport> epochs;
  ProgressReport progress;
  std::string transport;
  friend bool operator==(const MemberFinished&, const MemberFinished&) = default;
};
// Whenever the progress of a job that trains is shown anew: a coordinator that was started anew shows the same, and knows how far a member
// was that does not come back. Of a job the last one counts.
struct MembersReached {
  std::string job_id;
  absl::Time time;
  std::vector<ProgressReport> members;  // in the order of Job::members; none of a large job
  std::optional<JobProgress> progress;  // none in stores of earlier releases
  friend bool operator==(const MembersReached&, const MembersReached&) = default;
};
// What the members begin the present start of the job with.
struct JobOrigin {
  std::string job_id;
  absl::Time time;
  double epoch = 0;  // of the checkpoint; 0 = they begin anew
  std::vector<std::string>
      passed_over;  // newer checkpoints, of which they have found none that is sound
  // The rest is about a DDP program.
  uint64_t step = 0;        // from which it continues
  bool is_exact = false;    // the program has named that step itself
  int64_t lost_steps = -1;  // as in JobProgress
  friend bool operator==(const JobOrigin&, const JobOrigin&) = default;
};
struct SavesJudged {
  std::string job_id;
  SaveHistory saves;
  friend bool operator==(const SavesJudged&, const SavesJudged&) = default;
};
// Durable once the checkpoint is whole. Takes the place of what was known of it, but until then
// `written_by` adds to the writers that are known.
struct JobCheckpointed {
  std::string job_id;
  JobCheckpoint checkpoint;
  friend bool operator==(const JobCheckpointed&, const JobCheckpointed&) = default;
};
struct JobEnded {  // -> SUCCEEDED, FAILED, CANCELLED; ending.h fills in what the job is shown with
  std::string job_id;
  absl::Time time;
  JobState state = JobState::kFailed;
  std::string reason;
  absl::StatusCode failure = absl::StatusCode::kOk;
  std::string note;  // one CamelCase word
  std::optional<JobResult> result;
  Rank culprit = -1;               // -1 = none
  std::vector<MemberEnd> members;  // in rank order
  JobProgress progress;
  std::vector<JobNote> notes;  // all before the one of this event
  uint64_t revision = 0;       // before this event
  ExchangeTuning tuning;       // of the last view, with its defaults; empty from earlier releases
  friend bool operator==(const JobEnded&, const JobEnded&) = default;
};
// The job is dropped from memory and store. Carries what must outlive it, so that earlier events of
// this kind are not needed any more.
struct JobForgotten {
  std::string job_id;
  uint64_t last_view = 0;
  uint64_t last_job_number = 0;
  friend bool operator==(const JobForgotten&, const JobForgotten&) = default;
};

// Volatile.
struct PendingExplained {
  std::string job_id;
  std::string reason;
  friend bool operator==(const PendingExplained&, const PendingExplained&) = default;
};
struct WorkerJoined {
  WorkerInfo info;
  uint64_t session = 0;
  absl::Time time;
  std::string job_id = "";                  // that it is in still, having registered again
  absl::Time due = absl::InfiniteFuture();  // Worker::due
  uint64_t view = 0;                        // that it says it is in
  bool awaits_ready = false;
  std::set<std::string> saved_jobs = {};  // as in input::WorkerRegistered
  std::string held_job = {};              // likewise
  friend bool operator==(const WorkerJoined&, const WorkerJoined&) = default;
};
struct JobHeld {
  std::string worker_id;
  std::string held_job;  // as in Worker
  friend bool operator==(const JobHeld&, const JobHeld&) = default;
};
struct FailureCharged {  // adds to Worker::failed_jobs
  std::string worker_id;
  std::string failed_job;
  friend bool operator==(const FailureCharged&, const FailureCharged&) = default;
};
struct RestartWished {
  std::string job_id;
  std::optional<RestartWish> wish;
  std::vector<std::string> offered = {};  // adds to Job::offered
  friend bool operator==(const RestartWished&, const RestartWished&) = default;
};
struct WorkerReadied {
  std::string worker_id;
  friend bool operator==(const WorkerReadied&, const WorkerReadied&) = default;
};
struct DepartureAnnounced {
  std::string worker_id;
  DepartureNotice notice;
  friend bool operator==(const DepartureAnnounced&, const DepartureAnnounced&) = default;
};
struct WorkerLeft {
  std::string worker_id;
  friend bool operator==(const WorkerLeft&, const WorkerLeft&) = default;
};
struct WorkerAbsent {  // it has a job and no stream
  WorkerInfo info;
  std::string job_id;
  absl::Time time;
  absl::Time due;            // Worker::due
  absl::Time due_if_missed;  // Worker::due_if_missed
  std::string why;
  friend bool operator==(const WorkerAbsent&, const WorkerAbsent&) = default;
};
struct WorkerMissed {  // a partner could not reach it
  std::string worker_id;
  absl::Time time;
  std::string by = "";  // the member that has named it in the present view; "" = none
  friend bool operator==(const WorkerMissed&, const WorkerMissed&) = default;
};
struct WorkerUnmet {  // not all have come to its checkpoint
  std::string worker_id;
  absl::Time time;
  uint64_t view = 0;
  friend bool operator==(const WorkerUnmet&, const WorkerUnmet&) = default;
};
struct WorkerHeard {
  std::string worker_id;
  absl::Time time;
  bool of_job = false;  // it spoke of the job that it is in
  friend bool operator==(const WorkerHeard&, const WorkerHeard&) = default;
};
struct LeasesExtended {
  absl::Time time;
  std::string job_id = "";  // of its workers alone; "" = of all
  friend bool operator==(const LeasesExtended&, const LeasesExtended&) = default;
};
struct ClusterSwept {  // Tick has found nothing more to do in a large cluster
  absl::Time time;
  friend bool operator==(const ClusterSwept&, const ClusterSwept&) = default;
};
struct LossGathered {  // adds to Job::gathered
  std::string job_id;
  absl::Time time;
  std::optional<WorkerLoss> loss;  // none: a member has finished in an earlier view
  friend bool operator==(const LossGathered&, const LossGathered&) = default;
};
struct MemberPrepared {
  std::string job_id;
  Rank rank = 0;
  PreparedReport report;
  uint64_t view = 0;  // that the report is about
  friend bool operator==(const MemberPrepared&, const MemberPrepared&) = default;
};
struct MemberProgressed {
  std::string job_id;
  Rank rank = 0;
  ProgressReport report;
  std::string transport = "";  // "" = as before
  absl::Time time = absl::InfinitePast();
  uint64_t view = 0;  // that the report is about
  friend bool operator==(const MemberProgressed&, const MemberProgressed&) = default;
};
struct MemberPaced {  // it has become, or is no longer, slower than the others
  std::string job_id;
  Rank rank = 0;
  absl::Time slow_since;   // JobMember's
  std::string cause = "";  // JobMember's slow_cause
  bool named = false;      // as a straggler, with this event
  absl::Time time = {};    // if `named`
  friend bool operator==(const MemberPaced&, const MemberPaced&) = default;
};
struct TuningWatched {
  std::string job_id;
  TuningWatch watch;
  friend bool operator==(const TuningWatched&, const TuningWatched&) = default;
};
struct MemberSickened {
  std::string job_id;
  Rank rank = 0;
  absl::Time time;
  std::string why;         // as the member says itself
  std::string refused_by;  // or who refuses what it sends
  friend bool operator==(const MemberSickened&, const MemberSickened&) = default;
};
struct MemberEpochEnded {
  std::string job_id;
  Rank rank = 0;
  EpochReport report;
  friend bool operator==(const MemberEpochEnded&, const MemberEpochEnded&) = default;
};
struct ModelAsked {  // this member, which has finished, is to write the trained model
  std::string job_id;
  std::string worker_id;
  friend bool operator==(const ModelAsked&, const ModelAsked&) = default;
};
struct MemberComplained {
  std::string job_id;
  Complaint complaint;
  bool replaces = false;  // It says more about the cause than the job's earlier complaint.
  friend bool operator==(const MemberComplained&, const MemberComplained&) = default;
};
struct NewcomerAssigned {
  std::string job_id;
  WorkerInfo info;
  absl::Time time;
  friend bool operator==(const NewcomerAssigned&, const NewcomerAssigned&) = default;
};
struct MemberReturned {  // one that was lost, and still trains
  std::string job_id;
  WorkerInfo info;
  absl::Time time;
  friend bool operator==(const MemberReturned&, const MemberReturned&) = default;
};
struct NewcomerPrepared {
  std::string job_id;
  std::string worker_id;
  PreparedReport report;
  uint64_t view = 0;  // that the report is about
  absl::Time time;
  friend bool operator==(const NewcomerPrepared&, const NewcomerPrepared&) = default;
};
struct NewcomerGone {  // before it became a member
  std::string job_id;
  std::string worker_id;
  absl::Time time;
  bool rests = true;  // false after a clean exit
  friend bool operator==(const NewcomerGone&, const NewcomerGone&) = default;
};
struct PathsProbed {
  std::string worker_id;
  std::map<std::string, PathProbe> paths;  // all that it keeps
  absl::Time probing_until;
  friend bool operator==(const PathsProbed&, const PathsProbed&) = default;
};
struct WorkerReaddressed {
  std::string worker_id;
  absl::Time time;
  friend bool operator==(const WorkerReaddressed&, const WorkerReaddressed&) = default;
};
struct CheckpointSought {
  std::string worker_id, job_id;
  CheckpointSearch search;
  friend bool operator==(const CheckpointSought&, const CheckpointSought&) = default;
};
struct UploadsListed {
  std::string job_id;
  std::map<std::string, absl::Time> uploads;
  friend bool operator==(const UploadsListed&, const UploadsListed&) = default;
};
struct DownloadSeen {
  std::string job_id;
  absl::Time time;
  friend bool operator==(const DownloadSeen&, const DownloadSeen&) = default;
};
struct ScriptFailed {
  std::string job_id;
  std::string worker_id;
  ScriptFailures failures;  // All of that worker so far.
  std::string traceback = {};
  friend bool operator==(const ScriptFailed&, const ScriptFailed&) = default;
};
struct JobNoted {
  std::string job_id;
  JobNote note;
  friend bool operator==(const JobNoted&, const JobNoted&) = default;
};

}  // namespace gg::event

namespace gg {

using Event = std::variant<
    event::JobSubmitted, event::JobAssigned, event::JobPutBack, event::PauseWished,
    event::JobPaused, event::JobResumed, event::JobAdvanced, event::JobRegrouped, event::JobScaled,
    event::WorkerDrained, event::MemberFinished, event::MembersReached, event::JobOrigin,
    event::JobCheckpointed, event::JobEnded, event::JobForgotten, event::PendingExplained,
    event::WorkerJoined, event::WorkerLeft, event::WorkerAbsent, event::WorkerMissed,
    event::WorkerUnmet, event::WorkerHeard, event::LeasesExtended, event::MemberPrepared,
    event::MemberProgressed, event::MemberPaced, event::MemberSickened, event::MemberEpochEnded,
    event::ModelAsked, event::MemberComplained, event::NewcomerAssigned, event::MemberReturned,
    event::NewcomerPrepared, event::NewcomerGone, event::JobNoted, event::WorkerReadied,
    event::DepartureAnnounced, event::TuningWatched, event::ClusterSwept, event::LossGathered,
    event::PathsProbed, event::WorkerReaddressed, event::CheckpointSought, event::UploadsListed,
    event::Revoked, event::ScriptFailed, event::JobHeld, event::FailureCharged,
    event::RestartWished, event::DownloadSeen, event::SavesJudged>;

bool IsDurable(const Event& event);

// The job the event is about; "" = none.
absl::string_view JobIdOf(const Event& event);

// Events about jobs or workers that are not there change nothing: durable events are replayed
// without the volatile ones between them.
void Apply(const Event& event, ClusterState* state);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_EVENT_H_
