// SPDX-License-Identifier: Apache-2.0
//
// A job as the coordinator knows it, and the workers that run it. Plain values;
// gossipgrad/v1/job.proto describes the same things for users. Thread-safety: values.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_JOB_H_
#define GOSSIPGRAD_COORDINATOR_STATE_JOB_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/state/logged.h"
#include "coordinator/state/tuning/pace.h"
#include "coordinator/state/tuning/speed_use.h"
#include "core/assessment.h"
#include "core/failure.h"
#include "core/ids.h"
#include "core/shares.h"
#include "core/spec/job_spec.h"

namespace gg {

// Values are written to the store: never renumber.
enum class JobState {
  kPending = 1,
  kStarting = 2,
  kRunning = 3,
  kCompleting = 4,
  kSucceeded = 5,
  kFailed = 6,
  kCancelled = 7,
  kPaused = 8,  // by a user: it has no workers until it is resumed
};
inline constexpr JobState kAllJobStates[] = {
    JobState::kPending,   JobState::kStarting, JobState::kRunning,   JobState::kCompleting,
    JobState::kSucceeded, JobState::kFailed,   JobState::kCancelled, JobState::kPaused};

absl::string_view Name(JobState state);  // "PENDING"
bool IsFinal(JobState state);
bool HoldsWorkers(JobState state);  // STARTING, RUNNING, COMPLETING
bool Trains(JobState state);        // RUNNING, COMPLETING

enum class MemberPhase {
  kPreparing = 1,
  kReady = 2,
  kRunning = 3,
  kFinishing = 4,
  kFinished = 5,
  kFailed = 6,
  kLost = 7,
  kStopped = 8,  // told to stop because the job ended
};
absl::string_view Name(MemberPhase phase);  // "preparing"

// What a worker says of itself when it registers.
struct WorkerInfo {
  std::string worker_id;
  uint64_t incarnation = 0;
  std::string software_version;
  std::string host;
  int64_t pid = 0;
  std::string address;
  std::string transport;
  std::string device;
  int cpu_threads = 0;
  std::map<std::string, std::string> topology;  // labels it was started with
  std::string rdma;                             // as Member::rdma
  std::string identity = "";                    // name in its certificate; "" = it has none
  bool runs_scripts = false;
  bool takes_tickets = false;    // it has TLS, and so a key for tickets (security/view_ticket.h)
  std::string nat_address = {};  // where its stream comes from; "" = from its own machine
  bool finds_address = false;    // it follows command::Announce
  std::string bound_job = {};    // as in gossipgrad.v1.Register
  bool exits_with_job = false;   // likewise
  friend bool operator==(const WorkerInfo&, const WorkerInfo&) = default;
};

struct PreparedReport {
  uint64_t schedule_fingerprint = 0;
  uint64_t data_fingerprint = 0;  // of a script: 0 = it draws its own batches
  uint64_t model_fingerprint = 0;
  uint64_t parameter_count = 0;
  uint64_t steps_per_epoch = 0;
  uint64_t total_steps = 0;
  std::string transport;
  uint64_t model_file_checksum = 0;  // 0 = a network of the zoo
  bool sends_16_bits = false;
  uint64_t epochs = 0;  // 0 = they follow from the steps
  uint32_t training = 0;
  std::map<std::string, std::string> traits = {};
  std::string device = {};
  bool rounds = false;
  // These three are about a DDP program, as in gossipgrad.v1.Prepared.
  uint32_t ranks = 0;
  bool saves_on_notice = false;
  uint32_t bits = 0;
  bool mixes_momentum = false;
  std::string set_up_results = {};
  friend bool operator==(const PreparedReport&, const PreparedReport&) = default;
};

// As gossipgrad.v1.Pairing: whom the members of a view have met.
struct PairingReport {
  uint64_t seed = 0;
  uint32_t workers = 0;
  uint64_t first_step = 0;
  uint64_t last_step = 0;
  uint64_t round = 0;
  friend bool operator==(const PairingReport&, const PairingReport&) = default;
};

// As gossipgrad.v1.Sharing. Without `samples` the worker has said nothing.
struct SharingReport {
  int64_t samples = 0;
  int64_t batch = 0;
  int64_t global_batch = 0;
  int64_t least_batch = 0;
  int64_t processes = 0;
  uint64_t held_until = 0;
  bool draws_own_batches = false;
  ShareRule rule() const { return {global_batch, least_batch, processes}; }
  friend bool operator==(const SharingReport&, const SharingReport&) = default;
};

struct ProgressReport {
  uint64_t step = 0;
  double epoch = 0;
  double loss = 0;
  double learning_rate = 0;
  double samples_per_second = 0;
  double comm_wait_ratio = 0;
  uint64_t skipped_exchanges = 0;
  double partner_distance = -1;
  bool completing = false;
  double ring_wait_ratio = 0;
  // Of one of its last steps, 0 = not known: without waiting for others; of that, waiting for its own samples; waiting for others.
  double step_seconds = 0;
  double step_data_seconds = 0;
  double step_wait_seconds = 0;
  double staleness_steps = -1;  // of what it has mixed last; negative = not known
  std::optional<PairingReport> pairing = std::nullopt;  // of the present view
  LoggedValues logged = {};                             // the newest values
  uint32_t measured_steps = 0;  // that step_seconds is the mean of; 0 = start-up
  // 0 = not known.
  double link_bytes_per_second = 0;
  double link_round_trip_seconds = 0;
  double ring_bytes_per_step = 0;
  double step_uncontended_seconds = 0;  // step_seconds without waiting for a free core
  double evaluation_ratio = 0;
  double signs_seconds = 0;
  bool has_rare_rows = false;
  SharingReport sharing = {};
  friend bool operator==(const ProgressReport&, const ProgressReport&) = default;
};

struct EpochReport {
  uint32_t epoch = 0;  // finished epochs
  double train_loss = 0;
  bool evaluated = false;
  uint64_t test_correct = 0;
  uint64_t test_samples = 0;
  uint64_t step = 0;
  double train_seconds = 0;
  double wait_seconds = 0;
  uint64_t sent_bytes = 0;
  double partner_distance = -1;
  double ring_wait_seconds = 0;
  uint64_t ring_bytes = 0;
  bool regression = false;    // test_correct means nothing
  double test_loss_sum = -1;  // over test_samples; negative = not known
  LoggedValues logged = {};   // means over the epoch
  friend bool operator==(const EpochReport&, const EpochReport&) = default;
};

struct FinishedReport {
  uint64_t steps = 0;
  double epochs = 0;
  double train_seconds = 0;
  uint64_t samples = 0;
  uint64_t sent_bytes = 0;
  uint64_t sent_messages = 0;
  double wait_seconds = 0;
  uint64_t skipped_exchanges = 0;
  double squared_distance = 0;
  double squared_parameter_norm = 0;
  double replica_accuracy = 0;
  uint64_t average_correct = 0;
  uint64_t average_samples = 0;
  double average_loss_sum = 0;
  uint64_t model_checksum = 0;
  std::map<std::string, double> phase_seconds;
  uint64_t trades_late = 0;
  uint64_t parameter_count = 0;
  double ring_wait_seconds = 0;
  uint64_t ring_bytes = 0;
  uint64_t ring_messages = 0;
  bool model_written = false;  // to spec.model.output
  bool keeps_model = false;    // until the job is over, to write it if nobody else has
  std::optional<uint64_t> average_top5_correct = std::nullopt;
  std::vector<std::string> class_names = {};
  bool regression = false;   // accuracies and counts of correct samples mean nothing
  uint64_t classes = 0;      // 0 = not known
  LoggedValues logged = {};  // the last values
  Assessment assessment = {};
  friend bool operator==(const FinishedReport&, const FinishedReport&) = default;
};

// What a worker says of its part of a checkpoint.
struct CheckpointReport {
  std::string name;  // of the checkpoint's folder
  uint64_t step = 0;
  double epoch = 0;
  uint64_t bytes = 0;
  int workers = 0;              // that have a part of it
  std::string error;            // "" = written
  bool is_output_only = false;  // as in JobCheckpoint
  friend bool operator==(const CheckpointReport&, const CheckpointReport&) = default;
};

struct JobCheckpoint {
  std::string name;
  uint64_t step = 0;
  double epoch = 0;
  absl::Time time;  // the first part was written
  int workers = 0;
  int replicas = 0;                       // written
  uint64_t bytes = 0;                     // of them all
  std::set<std::string> written_by = {};  // worker ids, while some are missing
  bool is_output_only = false;            // only a DDP program's output differs from the one before
  bool whole() const { return replicas >= workers; }
  friend bool operator==(const JobCheckpoint&, const JobCheckpoint&) = default;
};

// One worker of a job; its place in Job::members is its rank. Of the reports, those are dropped when
// the job ends that its result has been made of.
struct JobMember {
  WorkerInfo worker;
  MemberPhase phase = MemberPhase::kPreparing;
  std::string reason;    // why failed or lost; while the job runs: why this member has given it up
  bool dropped = false;  // it is among Job::gathered
  std::optional<PreparedReport> prepared;
  uint64_t prepared_view = 0;  // that `prepared` is about
  ProgressReport progress;
  std::map<uint32_t, EpochReport> epochs;
  std::optional<FinishedReport> finished;
  std::string transport;    // what the exchange runs over, when prepared
  std::string device = {};  // of its script, likewise
  // It joined the running job, or the coordinator has restarted since: what it has not reported is not due from it.
  bool midway = false;
  // When it joined the running job; infinite once it trains there. Until then it has no model.
  absl::Time joined = absl::InfiniteFuture();
  // Since when each of its reports has been slow, and, while it is named a straggler, why (stragglers.h).
  absl::Time slow_since = absl::InfiniteFuture();
  std::string slow_cause;
  MemberPace pace;
  // While its model is of no use (sickness.h): what it says itself, or who refuses what it sends; since when; and how often it got another.
  std::string sickness;
  std::set<std::string> refused_by;
  absl::Time sick_since = absl::InfiniteFuture();
  int renewals = 0;
  std::set<std::string> misses;  // members that it has not reached in this view, by id
  // How far it was when its stream was new: what it tells of checkpoints before that may be old. Infinite until it has said so.
  double heard_since_epoch = 0;
  friend bool operator==(const JobMember&, const JobMember&) = default;
};

// A worker that prepares to join a running job.
struct Newcomer {
  JobMember member;
  // It was a member, was lost, and has trained on by itself: it joins with what it has learnt, once its rest is over.
  bool returns = false;
  absl::Time since;  // it has been in its phase, preparing or ready
  friend bool operator==(const Newcomer&, const Newcomer&) = default;
};

// After a worker was lost from a job it may not join it again before `until`.
struct Rest {
  int times = 0;
  absl::Time until;
  absl::Duration set_aside_for = {};  // Zero unless it was set aside (members/set_aside.h).
  friend bool operator==(const Rest&, const Rest&) = default;
};

// What is kept of a member when the job ends, beside its identity.
struct MemberEnd {
  MemberPhase phase = MemberPhase::kStopped;
  std::string reason;
  ProgressReport progress;
  std::string transport;
  std::string device = {};
  friend bool operator==(const MemberEnd&, const MemberEnd&) = default;
};

// Why a running job goes on in a new view. Written to the store: never renumber.
enum class ViewChange { kLost = 1, kJoined = 2, kLeft = 3, kEvicted = 4, kRenewed = 5, kTuned = 6 };
absl::string_view Name(ViewChange change);  // "lost"

struct EpochPoint {
  uint32_t epoch = 0;
  uint64_t step = 0;
  double train_seconds = 0;
  double sent_bytes = 0;
  double train_loss = 0;
  double test_accuracy = -1;
  double consensus_distance = -1;
  double comm_wait_ratio = 0;
  double ring_wait_ratio = 0;
  double ring_sent_bytes = 0;
  double test_loss = -1;  // negative = not known
  LoggedValues logged = {};
  friend bool operator==(const EpochPoint&, const EpochPoint&) = default;
};

struct JobProgress {
  uint64_t step = 0;         // slowest worker
  uint64_t total_steps = 0;  // 0 = not known yet
  double epoch = 0;
  int64_t total_epochs = 0;  // of a script: 0 until it first runs
  double loss = 0;           // NaN: a script that logs none
  double learning_rate = 0;
  double samples_per_second = 0;
  double comm_wait_ratio = 0;
  double test_accuracy = -1;
  double eta_seconds = -1;
  absl::Time last_updated = absl::InfinitePast();
  std::vector<EpochPoint> curve;  // once the job is over
  double ring_wait_ratio = 0;
  std::optional<PairingReport> pairing = std::nullopt;
  bool regression = false;  // the job has no accuracy; known from its first epoch report
  double test_loss = -1;    // of the last evaluation; negative = not known
  LoggedValues logged = {};
  double evaluation_ratio = 0;
  uint32_t bits = 0;        // as in gossipgrad.v1.JobProgress
  int64_t lost_steps = -1;  // likewise; negative = not known
  std::optional<SpeedUse> speed_use = std::nullopt;
  std::optional<SpeedUse> total_speed_use = std::nullopt;
  friend bool operator==(const JobProgress&, const JobProgress&) = default;
};

struct JobResult {
  // Negative where there was no final average: test_accuracy, test_loss, consensus_distance.
  double test_accuracy = 0;
  double test_loss = 0;
  std::vector<double> replica_accuracy;
  std::vector<double> train_loss;
  std::vector<double> epoch_test_accuracy;
  double samples_per_second = 0;
  double train_seconds = 0;
  double sent_bytes_per_step = 0;
  double messages_per_step = 0;
  double comm_wait_ratio = 0;
  double consensus_distance = 0;
  uint64_t skipped_exchanges = 0;
  uint64_t steps = 0;
  double epochs = 0;
  double parameter_norm = 0;
  uint64_t parameter_count = 0;
  uint64_t model_checksum = 0;
  std::map<std::string, double> phase_seconds;
  uint64_t trades_late = 0;
  double exchange_wait_seconds = 0;
  double ring_wait_seconds = 0;
  double ring_wait_ratio = 0;
  double ring_sent_bytes_per_step = 0;
  double ring_messages_per_step = 0;
  double test_top5_accuracy = -1;  // negative: not known
  std::vector<std::string> class_names = {};
  uint64_t classes = 0;     // 0 = not known
  bool regression = false;  // accuracies are negative or empty
  LoggedValues logged = {};
  std::vector<std::string> warnings = {};
  Assessment assessment = {};
  std::optional<SpeedUse> speed_use = std::nullopt;
  friend bool operator==(const JobResult&, const JobResult&) = default;
};

// One line of a job's history, for people.
struct JobNote {
  absl::Time time;
  bool warning = false;
  std::string reason;  // one CamelCase word
  std::string message;
  std::string worker_id;  // "" = none
  friend bool operator==(const JobNote&, const JobNote&) = default;
};

// A user wants a running job to pause: it does so at its next checkpoint, from which it can go on with the same bits.
struct PauseWish {
  absl::Time since;
  std::string reason;                       // of the user
  std::optional<JobCheckpoint> checkpoint;  // the newest that has become whole since
  friend bool operator==(const PauseWish&, const PauseWish&) = default;
};

// A running job is to restart with other members at its next checkpoint (members/resizing.h).
struct RestartWish {
  absl::Time since;
  std::string checkpoint;    // The newest at that time; "" = none.
  bool is_demanded = false;  // By a drain or `ggctl scale`, so the wait has a limit.
  friend bool operator==(const RestartWish&, const RestartWish&) = default;
};

// The steps of a DDP program across its starts (recovery/program_steps.h).
struct ProgramSteps {
  uint64_t first = 0;        // The present start continues from it. Its workers count from 0.
  uint64_t reached = 0;      // The last start ended there. It is 0 once the loss has been counted.
  uint64_t kept = 0;         // The furthest step that was saved or loaded.
  uint64_t loaded = 0;       // The furthest step from which the program says that it has resumed.
  bool starts_over = false;  // Its last restart loaded nothing, although there was a save.
  bool is_counted = true;    // No restart has lost an unknown number of steps.
  friend bool operator==(const ProgramSteps&, const ProgramSteps&) = default;
};

// A worker has failed, and another one may be the cause (failure.h).
struct Complaint {
  Rank rank = 0;
  absl::Time time;
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string message;  // with the name of the code
  FailureCause cause = FailureCause::kOther;
  FailurePhase phase = FailurePhase::kTraining;
  std::string traceback = {};  // as in gossipgrad.v1.Failed
  friend bool operator==(const Complaint&, const Complaint&) = default;
};

// What the job's starts have shown about its checkpoints, by name (recovery/save_history.h).
struct SaveHistory {
  JobCheckpoint loaded = {};           // The last that a start has loaded; without a name, none.
  std::set<std::string> skipped = {};  // No start takes these.
  std::set<std::string> suspects =
      {};                              // Starts have failed on these, and none has succeeded since.
  std::set<std::string> cleared = {};  // Skipping these has not helped.
  std::string error = {};              // On the last suspect, without its digits.
  friend bool operator==(const SaveHistory&, const SaveHistory&) = default;
};

enum class RestartCause : uint8_t {
  kPlanned,  // A notice, a drain or a resize. It counts against nothing.
  kMachine,  // A machine was lost or is broken. Only a long row without progress ends the job.
  kProgram,  // It counts against spec.checkpoint.restarts.
  kSave,     // The next start tries an earlier save. It counts against nothing.
};

struct PastRestart {
  absl::Time time;
  RestartCause cause = RestartCause::kProgram;
  std::string reason;
  friend bool operator==(const PastRestart&, const PastRestart&) = default;
};

// When each of a job's conditions (gossipgrad.v1.Condition) has become what it is.
struct ConditionTimes {
  absl::Time scheduled = absl::InfinitePast();
  absl::Time running = absl::InfinitePast();
  absl::Time paused = absl::InfinitePast();
  friend bool operator==(const ConditionTimes&, const ConditionTimes&) = default;
};

// What the next tuning depends on, beside the members' measurements.
struct TuningWatch {
  absl::Time tuned_at = absl::InfinitePast();  // the last tuning view, and its number
  uint64_t tuned_view = 0;
  double step_before = 0;   // The seconds of a whole step before that view.
  bool has_shared = false;  // Some view of the job has had shares.
  // Since when each has held without a break; infinite: it does not hold.
  absl::Time misfit_since = absl::InfiniteFuture();      // the links call for other settings
  absl::Time link_bound_since = absl::InfiniteFuture();  // and the coordinator cannot help it
  bool advised = false;                                  // the job has had its LinkBound event
  friend bool operator==(const TuningWatch&, const TuningWatch&) = default;
};

struct WorkerLoss {
  enum class Way {
    kLost,
    kLeft,    // said that it was leaving
    kFailed,  // gave up the job and is there still
  };
  Rank rank = 0;  // of a member that has not finished
  Way way = Way::kLost;
  std::string how;                                         // "its control stream closed"
  absl::StatusCode code = absl::StatusCode::kUnavailable;  // of the job, if it ends of this
  bool saves = false;  // it saves the model for its successor if it has the last copy
  MemberPhase phase() const {
    return way == Way::kFailed ? MemberPhase::kFailed : MemberPhase::kLost;
  }
  friend bool operator==(const WorkerLoss&, const WorkerLoss&) = default;
};

// Members that a large job's next view will be without (policy/worker_lost.h).
struct GatheredLosses {
  absl::Time first, last;
  std::vector<WorkerLoss> losses = {};  // none: members have finished in an earlier view
  friend bool operator==(const GatheredLosses&, const GatheredLosses&) = default;
};

// The present view as commands carry it. It repeats other fields, so comparisons ignore it.
struct SharedView {
  std::shared_ptr<const View> view;
  std::shared_ptr<const ExchangeTuning> tuning;
  uint64_t first_epoch = 0;  // no member has begun the view before this one; 0 = not known
  friend bool operator==(const SharedView&, const SharedView&) { return true; }
};

// Follows from Job::members, so that a worker's message needs no scan of them. Kept by Apply().
struct MemberIndex {
  std::unordered_map<std::string, Rank> ranks;   // by worker_id
  std::unordered_map<std::string, Rank> former;  // likewise, in Job::former
  std::map<MemberPhase, int> in_phase;
  int remaining = 0;   // as Remaining()
  int with_model = 0;  // as WithModel()
  int finished = 0;
  friend bool operator==(const MemberIndex&, const MemberIndex&) = default;
};

// Notes of one reason that follow each other closely.
struct NoteBurst {
  absl::Time since = absl::InfinitePast();
  int count = 0;
  friend bool operator==(const NoteBurst&, const NoteBurst&) = default;
};

// What a large job remembers where a small one looks at all members. Volatile.
struct JobDigest {
  absl::Time heard = absl::InfinitePast();    // the last message of a remaining member
  absl::Time stepped = absl::InfinitePast();  // the last report of a new step
  uint64_t unmet_view = 0;                    // the newest Worker::unmet_view
  double typical_step = 0;                    // median of MemberPace::typical_step; 0 = not known
  std::map<std::string, NoteBurst> bursts;    // by JobNote::reason
  friend bool operator==(const JobDigest&, const JobDigest&) = default;
};

// The exceptions of a script on one worker (policy/script_failures.h).
struct ScriptFailures {
  int count = 0;
  absl::Time last;
  std::string error;             // The last, without its digits.
  bool was_first_start = false;  // The last came before the first step of a DDP job.
  friend bool operator==(const ScriptFailures&, const ScriptFailures&) = default;
};

struct Job {
  std::string id;
  uint64_t number = 0;  // order of submission
  std::string request_id;
  std::string owner;  // name in the certificate of who has submitted it; "" = not known
  JobSpec spec;
  std::optional<WorkersSpec> first_workers;  // of `spec`, if it was scaled after its start
  JobState state = JobState::kPending;
  std::string reason;                                // a sentence
  absl::StatusCode failure = absl::StatusCode::kOk;  // of what failed the job
  absl::Time created = absl::InfinitePast();
  absl::Time started = absl::InfinitePast();        // left PENDING
  absl::Time first_started = absl::InfinitePast();  // no pause or restart resets it
  absl::Time downloaded = absl::InfinitePast();     // when a worker's download last advanced
  absl::Time training = absl::InfinitePast();       // all workers prepared
  absl::Time finished = absl::InfinitePast();
  // Since when it waits for workers, or has waited for its present ones; infinite future while it is paused.
  absl::Time waits_since = absl::InfinitePast();
  ConditionTimes changed;
  double begun_epoch = 0;  // of the checkpoint that its present start began with
  uint64_t view = 0;       // 0 = none yet
  uint64_t first_view =
      0;  // of its present start: what workers say of earlier ones is of no interest
  // Those of the view in rank order, `view_size` of them; then those who had finished when it was made.
  std::vector<JobMember> members;
  Rank view_size = 0;
  MemberIndex index;
  SharedView shared;  // while it holds workers
  JobDigest digest;
  std::optional<GatheredLosses> gathered;
  // How the present view departs from the spec (tuning/retune.h), or the last of a job that is over.
  ExchangeTuning tuning;
  TuningWatch watch;
  std::map<std::string, Newcomer> newcomers;  // by worker_id
  std::vector<JobMember> gone;          // others go on without them; the oldest first, bounded
  std::map<std::string, Rest> resting;  // by worker_id
  std::vector<WorkerInfo> former;  // members before it lost or gave back all: their logs tell of it
  std::set<std::string>
      unfit;              // workers that could not prepare it: only where there are too few others
  int put_back = 0;       // times that a loss ended a start: PENDING again
  int interruptions = 0;  // new views though nobody was gone, since the job last got further
  bool is_trained = false;     // its present start has been COMPLETING, perhaps in an earlier view
  bool counts_steps = false;   // a script that draws its own batches: each step is one sample
  bool counts_rounds = false;  // what reports call its epochs are rounds
  std::optional<Complaint> complaint;  // the first one, until it is explained or the job ends
  std::optional<PauseWish> pause;
  std::optional<RestartWish> restart_wish;
  std::set<std::string>
      offered;  // Workers for which it has restarted, and which it then did not get.
  ProgramSteps steps;
  uint32_t ranks = 0;        // of a DDP program when it last ran; 0 = not known
  std::string model_writer;  // member that was asked to write the model, having finished; "" = none
  std::string
      saved_by;  // worker that left with the last copy of the model, until the job runs again
  JobProgress progress;
  bool progress_due = false;  // members reported more than `progress` shows
  std::optional<JobResult> result;
  std::vector<JobCheckpoint> checkpoints;  // whole ones, newest last; as many as are kept
  std::vector<JobCheckpoint> passed_over;  // whole ones that a start did not find
  std::map<std::string, absl::Time>
      uploads;  // checkpoints at the coordinator, and when each was begun
  SaveHistory saves;
  std::deque<PastRestart> last_restarts;  // newest last, bounded
  std::vector<std::string> mismatches;    // for the result, since notes get displaced
  std::optional<JobMember> predecessor;   // of an earlier start, with the traits of its data alone
  int64_t restarts = 0;                   // times that it has begun again from one
  int64_t futile_restarts = 0;            // of these, after failures since its last progress
  int64_t futile_losses = 0;              // likewise, after lost machines
  int64_t early_failures = 0;  // starts in a row that have failed soon, whatever they saved
  std::map<std::string, ScriptFailures> script_failures;  // by worker_id
  std::string traceback;                                  // of the last of them
  std::string traceback_worker;                           // its worker_id
  absl::Duration held_before;  // for how long its earlier starts had workers
  std::deque<JobNote> notes;   // newest last, bounded
  uint64_t revision = 0;
  friend bool operator==(const Job&, const Job&) = default;

  // For a job that is pending or starting.
  bool is_first_start() const { return restarts == 0 && checkpoints.empty(); }
};

// A job or cluster with more workers than this is large: it takes changes in batches, which delays
// each a little. A small one reacts to each at once.
inline constexpr size_t kMaxSmallSize = 64;
inline bool IsLarge(const Job& job) {
  return job.members.size() > kMaxSmallSize;
}
// Added to a timeout within which so many workers must all reach the one coordinator.
absl::Duration CrowdAllowance(size_t workers);
// spec.workers.start_timeout_seconds, with that allowance.
absl::Duration StartTimeout(const JobSpec& spec, size_t workers);
// A complaint awaits its explanation, or losses their view. Other changes of view wait meanwhile.
bool IsUnsettled(const Job& job);

// Joins `parts` for a message about `job`. In a large job, all but the first few are only counted.
std::string ListSome(const Job& job, const std::vector<std::string>& parts,
                     absl::string_view separator);
// "job lenet (j-0123456789ab)": how the log names a job.
std::string Describe(const Job& job);
// "worker w3 (rank 2, host nid07, pid 4711)": how every message names a member.
std::string Describe(const Job& job, Rank rank);
// "1 worker", "4 workers".
std::string CountWorkers(size_t count);
SharedView ShareView(uint64_t number, const std::vector<const WorkerInfo*>& members,
                     const ExchangeTuning& tuning);
// Place in Job::members; -1 = none.
Rank RankOf(const Job& job, absl::string_view worker_id);
// Whether the job has set this worker aside, and it has not rested for another reason since.
bool WasSetAside(const Job& job, const std::string& worker_id);
// With fewer it does not start; with fewer left it does not go on.
size_t LeastToStart(const JobSpec& spec);
size_t LeastLeft(const JobSpec& spec);
// The members of the view that train on if `without` does not (-1 = nobody leaves): who has neither finished nor given up.
std::vector<Rank> Remaining(const Job& job, Rank without);
// Those of them that have the model. From one of them the others get it.
std::vector<Rank> WithModel(const Job& job, Rank without);
// The same of one member, and their numbers, in constant time.
bool IsRemaining(const Job& job, Rank rank);
bool HasModel(const Job& job, Rank rank);
size_t CountRemaining(const Job& job, Rank without);
size_t CountWithModel(const Job& job, Rank without);
// Whether every member but `rank` has reached `phase` or a later one.
bool OthersReached(const Job& job, Rank rank, MemberPhase phase);
// Script jobs run only on workers that allow them, and a bound worker runs only its own job.
bool MayRun(const WorkerInfo& worker, const JobSpec& spec);
// The job as its workers are to run it, with the start timeout for their number. Scripts plan their
// steps by workers.min and max, so all get those that the job began with.
std::shared_ptr<const JobSpec> SpecForWorkers(const Job& job, size_t workers);
// The settings with which the job's present members begin (core/spec/exchange/defaults.h).
ExchangeTuning DefaultTuningOf(const Job& job);
// The worker as the other members see it. Its host's name is the label "host", unless it has one.
Member MemberOf(const WorkerInfo& worker);

// The trainings that the job's script has ended before its present one.
uint32_t TrainingOf(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_JOB_H_
