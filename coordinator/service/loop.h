// SPDX-License-Identifier: Apache-2.0
//
// The one thread that owns ClusterState: input -> Decide -> Append -> Apply -> commands. Everybody
// else posts closures to its queue and gets answers through callbacks, which run on the loop thread
// and must not block. Thread-safety: thread-safe; the callbacks' ClusterState is valid during the
// call only.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_LOOP_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_LOOP_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/service/gauges.h"
#include "coordinator/service/histories.h"
#include "coordinator/service/job_secrets.h"
#include "coordinator/service/ports.h"
#include "coordinator/service/report_rate.h"
#include "coordinator/service/sessions.h"
#include "coordinator/service/wire_view.h"
#include "coordinator/state/decide.h"
#include "coordinator/store/job_store.h"
#include "core/clock.h"
#include "core/metrics/sink.h"
#include "core/rng.h"

namespace gg {

class WorkerReports;

struct LoopOptions {
  ClusterOptions cluster;
  std::string coordinator_id;  // new at every start
  uint64_t entropy = 0;        // seeds the job ids; new at every start
  absl::Duration tick = absl::Milliseconds(100);
  absl::Duration watch_interval = absl::Milliseconds(200);  // between two messages to one watcher
  absl::Duration register_timeout = absl::Seconds(10);      // from opening a stream to Register
  absl::Duration probe_interval = absl::Seconds(1);  // between two looks at a store that failed
  size_t queue_max = 200'000;                        // closures; more are refused
  size_t streams_max = 16'384;                       // of workers
  size_t watchers_max = 4096;
  size_t watches_of_one_caller = 64;  // of those who have a certificate
  // What the keys of views are made of (security/view_token.h); "" = connections are not secured.
  std::string view_secret;
  std::shared_ptr<FileStore> files;  // null: the coordinator keeps none
  std::string store_path;  // beside which secrets and a snapshot's links lie; "" = in memory
  // If this is null, the coordinator relays no metrics of workers.
  std::shared_ptr<WorkerReports> worker_reports;
  // One line of log; must not block for long.
  std::function<void(bool warning, absl::string_view line)> log = [](bool, absl::string_view) {};
  // Called on the loop thread when readiness changes.
  std::function<void(bool ready)> on_ready = [](bool) {};
};

class CoordinatorLoop {
 public:
  // Answers an input: the decision, and the state after it.
  using Done = absl::AnyInvocable<void(const Decision&, const ClusterState&)>;
  using Query = absl::AnyInvocable<void(const ClusterState&)>;

  // `clock`, `metrics` outlive the loop.
  CoordinatorLoop(LoopOptions options, std::unique_ptr<JobStore> store, Clock* clock,
                  MetricSink* metrics);
  ~CoordinatorLoop();

  // Open, and Serve on a thread of its own.
  absl::Status Start();
  // Replays the store and settles what a crash left open. Errors are the store's.
  absl::Status Open();
  // After Open: the loop, on the calling thread, until Stop.
  void Serve();
  // Runs what is queued, tells all streams that the coordinator goes down, joins. Idempotent.
  void Stop();

  // False: stopped or overloaded; the callback will not run.
  bool Post(Input input, Done done = nullptr);
  // Post, for a worker that says how it reads views.
  bool Register(input::WorkerRegistered registered, ViewRecipient recipient);
  // `submit.job_id` is made here.
  bool Submit(input::SubmitJob submit, Done done, SecretValues secrets = {});
  bool Ask(Query query);
  bool AskStore(absl::AnyInvocable<void(JobStore&)> query) {
    return Enqueue([this, query = std::move(query)](absl::Time) mutable { query(*store_); });
  }
  // The history of the job of this name or id. kNotFound: there is no such job.
  using GotHistory = absl::AnyInvocable<void(absl::StatusOr<gossipgrad::v1::JobHistory>)>;
  bool AskHistory(std::string name, GotHistory done);
  // To workers by their sessions, beside what the state orders; those that are gone get nothing.
  struct Letter {
    uint64_t session = 0;
    gossipgrad::v1::CoordinatorMessage message;
  };
  bool Send(std::vector<Letter> letters);

  // A worker's control stream: its session number for the inputs, 0 when refused.
  uint64_t OpenSession(std::shared_ptr<WorkerPort> port);
  void CloseSession(uint64_t session);
  // Shows the job at once and after changes; ends it after a final state. kNotFound is told through
  // the port. `caller`: name in the certificate, "" = not known.
  bool Watch(std::string name, std::string caller, std::shared_ptr<WatchPort> port);

  // OK while the thread goes round.
  absl::Status Live() const;
  // OK when live and the store could be written the last time; else says why not.
  absl::Status Ready() const;
  // `subject` is as in core/revocation.h. It does not wait for the loop.
  bool IsRevoked(const std::string& subject) const;
  const LoopOptions& options() const { return options_; }
  absl::Duration Uptime() const { return clock_->Now() - born_; }

 private:
  using Work = absl::AnyInvocable<void(absl::Time now)>;
  struct Item {
    absl::Time arrived;
    Work work;
  };
  struct Watcher {
    std::shared_ptr<WatchPort> port;
    std::string job_id;
    std::string caller;
    uint64_t revision = 0;
    absl::Time shown = absl::InfinitePast();
  };

  bool Enqueue(Work work);
  void GoRound(std::deque<Item> items);
  // Steps 1 to 4 of decide.h. A request that cannot be made durable is refused; other events, and the
  // end of a job that is cancelled, go on in memory and reach the store later, in order.
  Decision Handle(const Input& input, absl::Time now);
  absl::Status Persist(const std::vector<Event>& events, bool at_once);
  void FlushBacklog();
  // Looks from time to time whether a store that failed works again.
  void ProbeStore();
  // One line of log and a change of readiness when the store fails or works again.
  void NoteStore(const absl::Status& status);
  void Carry(const Command& command);
  void FitReportRate(absl::Time now);
  void SelectRelayedWorkers(absl::Time now);
  // What looks at every worker.
  void Tick(absl::Time now);
  absl::Status MayWatch(const std::string& caller) const;
  void ShowWatchers(absl::Time now);
  void SayGoodbye();
  void PublishRevoked();
  void SetReady(const absl::Status& ready);
  absl::Time Advance(absl::Time time);

  const LoopOptions options_;
  const std::unique_ptr<JobStore> store_;
  Clock* const clock_;
  MetricSink* const metrics_;
  const absl::Time born_;

  std::atomic<uint64_t> last_session_{0};
  std::atomic<int64_t> last_round_ms_{0};

  Monitor monitor_;
  std::deque<Item> queue_ ABSL_GUARDED_BY(monitor_.mu);
  bool stopping_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool closed_ ABSL_GUARDED_BY(monitor_.mu) = true;

  mutable Mutex ready_mu_;
  absl::Status ready_ ABSL_GUARDED_BY(ready_mu_);
  std::set<std::string> revoked_ ABSL_GUARDED_BY(ready_mu_);  // a copy of the state's

  // Of the loop thread.
  absl::Status store_ok_;  // as of the last write
  absl::Time next_probe_ = absl::InfinitePast();
  ClusterState state_;
  Gauges gauges_;
  Histories histories_;
  Rng ids_;
  absl::Time now_ = absl::InfinitePast();
  absl::Time last_round_ = absl::InfinitePast();
  absl::Time last_tick_ = absl::InfinitePast();
  absl::Duration stalled_;  // the longest since the last tick
  absl::Time next_flush_ = absl::InfiniteFuture();
  absl::Time next_relay_selection_ = absl::InfinitePast();
  ReportRate report_rate_;
  WireViews views_;
  JobSecrets secrets_;
  Sessions sessions_;
  std::vector<Watcher> watchers_;
  std::vector<Event> backlog_;  // decided, applied, not yet in the store

  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_LOOP_H_
