// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/loop.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/service/metrics/worker_reports.h"
#include "coordinator/service/revocation_file.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/members/revocation.h"
#include "core/status.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr char kGoingDown[] = "the coordinator is shutting down";
constexpr char kNotServing[] = "the coordinator is not serving";
// A tick looks at every worker, so a large cluster cannot have one after every message.
constexpr absl::Duration kTickGapPerWorker = absl::Microseconds(25);

// A disk that is full keeps its own code: it is no sign of an unreachable coordinator.
absl::Status CannotWrite(const JobStore& store, const absl::Status& cause) {
  const bool full = absl::IsResourceExhausted(cause);
  return absl::Status(full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kUnavailable,
                      absl::StrCat("the coordinator's store ", store.name(), " cannot be written: ",
                                   full ? "disk is full" : cause.message()));
}

bool IsRequest(const Input& input) {
  return std::holds_alternative<input::SubmitJob>(input) ||
         std::holds_alternative<input::CancelJob>(input) ||
         std::holds_alternative<input::ScaleJob>(input) ||
         std::holds_alternative<input::DrainWorker>(input) ||
         std::holds_alternative<input::Revoke>(input) ||
         std::holds_alternative<input::PauseJob>(input) ||
         std::holds_alternative<input::ResumeJob>(input) ||
         std::holds_alternative<input::DeleteJob>(input);
}

// The answer to a cancellation: OK unless the end of the job is among what the store has not taken, because of `store`.
absl::Status CheckEndStored(const std::string& job_id, const std::vector<Event>& backlog,
                            const absl::Status& store) {
  const bool waits = std::any_of(backlog.begin(), backlog.end(), [&](const Event& event) {
    return std::holds_alternative<event::JobEnded>(event) && JobIdOf(event) == job_id;
  });
  if (!waits) return absl::OkStatus();
  return absl::Status(store.code(),
                      absl::StrCat("the job is stopped, but ", store.message(),
                                   "; if the coordinator restarts before that is fixed, the job "
                                   "comes back and must be cancelled again"));
}

ClusterState Empty(const ClusterOptions& options) {
  ClusterState state;
  state.options = options;
  return state;
}

}  // namespace

CoordinatorLoop::CoordinatorLoop(LoopOptions options, std::unique_ptr<JobStore> store, Clock* clock,
                                 MetricSink* metrics)
    : options_(std::move(options)),
      store_(std::move(store)),
      clock_(clock),
      metrics_(metrics),
      born_(clock->Now()),
      ready_(absl::UnavailableError(kNotServing)),
      state_(Empty(options_.cluster)),
      gauges_(metrics),
      histories_(store_.get(), [this](absl::string_view line) { options_.log(true, line); }),
      ids_(options_.entropy, "coordinator/job-id"),
      report_rate_(options_.cluster),
      views_(options_.view_secret),
      secrets_(options_.store_path.empty() ? "" : options_.store_path + ".secrets"),
      sessions_(options_.coordinator_id, report_rate_.grant(), clock, options_.files.get(),
                &secrets_) {}

CoordinatorLoop::~CoordinatorLoop() {
  Stop();
}

absl::Status CoordinatorLoop::Start() {
  GG_RETURN_IF_ERROR(Open());
  thread_ = std::thread([this] { Serve(); });
  return absl::OkStatus();
}

absl::Status CoordinatorLoop::Open() {
  GG_RETURN_IF_ERROR(store_->Replay([this](const Event& event) {
    Apply(event, &state_);
    return absl::OkStatus();
  }));
  GG_ASSIGN_OR_RETURN(const std::set<std::string> revoked, ReadRevocations(options_.store_path));
  for (const std::string& subject : revoked) {
    if (state_.revoked.contains(subject)) continue;
    const Event again = event::Revoked{subject, /*undo=*/false};
    GG_RETURN_IF_ERROR(Persist({again}, /*at_once=*/true));
    Apply(again, &state_);
    options_.log(false, subject + " stays revoked, although the restored store is older");
  }
  const absl::Time now = Advance(clock_->Now());
  while (!Handle(input::Recovered{}, now).events.empty()) {
  }
  FitReportRate(now);
  views_.Recall(state_);
  PublishRevoked();
  if (!backlog_.empty()) {
    return absl::FailedPreconditionError(store_ok_.message());
  }
  last_round_ = now;
  last_round_ms_ = absl::ToUnixMillis(now);
  {
    MutexLock lock(&monitor_.mu);
    closed_ = false;
  }
  return absl::OkStatus();
}

void CoordinatorLoop::Stop() {
  {
    MutexLock lock(&monitor_.mu);
    stopping_ = true;
    monitor_.changed.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

bool CoordinatorLoop::Enqueue(Work work) {
  MutexLock lock(&monitor_.mu);
  if (closed_ || queue_.size() >= options_.queue_max) return false;
  queue_.push_back({clock_->Now(), std::move(work)});
  monitor_.changed.NotifyAll();
  return true;
}

bool CoordinatorLoop::Post(Input input, Done done) {
  return Enqueue([this, input = std::move(input), done = std::move(done)](absl::Time now) mutable {
    const Decision decision = Handle(input, now);
    if (done) done(decision, state_);
  });
}

bool CoordinatorLoop::Register(input::WorkerRegistered registered, ViewRecipient recipient) {
  return Enqueue([this, registered = std::move(registered),
                  recipient = std::move(recipient)](absl::Time now) mutable {
    sessions_.SetRecipient(registered.session, std::move(recipient));
    Handle(std::move(registered), now);
  });
}

bool CoordinatorLoop::Submit(input::SubmitJob submit, Done done, SecretValues secrets) {
  return Enqueue([this, secrets = std::move(secrets), submit = std::move(submit),
                  done = std::move(done)](absl::Time now) mutable {
    submit.job_id =
        absl::StrCat("j-", absl::Hex(ids_.NextU64() & 0xffffffffffff, absl::kZeroPad12));
    Decision refused;
    refused.status = secrets_.Put(submit.job_id, std::move(secrets));
    done(refused.status.ok() ? Handle(submit, now) : refused, state_);
  });
}

bool CoordinatorLoop::Ask(Query query) {
  return Enqueue([this, query = std::move(query)](absl::Time) mutable { query(state_); });
}

bool CoordinatorLoop::AskHistory(std::string name, GotHistory done) {
  return Enqueue([this, name = std::move(name), done = std::move(done)](absl::Time) mutable {
    const Job* job = FindJob(state_, name);
    done(job != nullptr ? histories_.Find(*job) : absl::StatusOr<v1::JobHistory>(NoSuchJob(name)));
  });
}

bool CoordinatorLoop::Send(std::vector<Letter> letters) {
  return Enqueue([this, letters = std::move(letters)](absl::Time) mutable {
    for (Letter& letter : letters) sessions_.Send(letter.session, std::move(letter.message));
  });
}

uint64_t CoordinatorLoop::OpenSession(std::shared_ptr<WorkerPort> port) {
  const uint64_t session = ++last_session_;
  const bool queued = Enqueue([this, session, port = std::move(port)](absl::Time now) mutable {
    if (sessions_.size() >= options_.streams_max) {
      port->HangUp(absl::ResourceExhaustedError(
          absl::StrCat("the coordinator serves ", options_.streams_max,
                       " workers at most; each needs one of its open files (ulimit -n)")));
      return;
    }
    sessions_.Open(session, std::move(port), now);
  });
  return queued ? session : 0;
}

void CoordinatorLoop::CloseSession(uint64_t session) {
  // A full queue must not keep a dead stream for ever: DropUnregistered and the lease take care
  // of it then.
  Enqueue([this, session](absl::Time) { sessions_.Close(session); });
}

absl::Status CoordinatorLoop::MayWatch(const std::string& caller) const {
  if (watchers_.size() >= options_.watchers_max) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the coordinator serves ", options_.watchers_max, " watchers at most"));
  }
  const auto own = std::count_if(watchers_.begin(), watchers_.end(),
                                 [&](const Watcher& w) { return w.caller == caller; });
  if (caller.empty() || static_cast<size_t>(own) < options_.watches_of_one_caller) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(
      absl::StrCat(caller, " watches ", own, " jobs already, which is the limit: end one"));
}

bool CoordinatorLoop::Watch(std::string name, std::string caller, std::shared_ptr<WatchPort> port) {
  return Enqueue([this, name = std::move(name), caller = std::move(caller),
                  port = std::move(port)](absl::Time) mutable {
    const Job* job = FindJob(state_, name);
    if (job == nullptr) {
      port->End(NoSuchJob(name));
    } else if (const absl::Status allowed = MayWatch(caller); !allowed.ok()) {
      port->End(allowed);
    } else {
      watchers_.push_back({std::move(port), job->id, std::move(caller), 0, absl::InfinitePast()});
    }
  });
}

absl::Status CoordinatorLoop::Live() const {
  const absl::Duration silent =
      clock_->Now() - absl::FromUnixMillis(last_round_ms_.load(std::memory_order_relaxed));
  if (silent < absl::Seconds(10)) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("the event loop has been stuck for ", absl::FormatDuration(silent)));
}

absl::Status CoordinatorLoop::Ready() const {
  {
    MutexLock lock(&ready_mu_);
    if (!ready_.ok()) return ready_;
  }
  return Live();
}

bool CoordinatorLoop::IsRevoked(const std::string& subject) const {
  MutexLock lock(&ready_mu_);
  return revoked_.contains(subject);
}

void CoordinatorLoop::PublishRevoked() {
  if (const absl::Status copied = WriteRevocations(options_.store_path, state_.revoked);
      !copied.ok())
    options_.log(true, Annotate(copied, "the copy of the revocations is out of date").message());
  MutexLock lock(&ready_mu_);
  revoked_ = state_.revoked;
}

void CoordinatorLoop::Serve() {
  metrics_->Set(GaugeId::kStoreWritable, store_ok_.ok() ? 1 : 0);
  SetReady(store_ok_);
  bool stopping = false;
  while (!stopping) {
    std::deque<Item> items;
    {
      MutexLock lock(&monitor_.mu);
      clock_->Await(
          monitor_,
          [this]()
              ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) { return stopping_ || !queue_.empty(); },
          std::min(last_round_ + options_.tick, next_flush_));
      items.swap(queue_);
      stopping = stopping_;
      if (stopping) closed_ = true;  // what came until here still runs
    }
    GoRound(std::move(items));
  }
  SetReady(absl::UnavailableError(kNotServing));
  histories_.KeepAll();
  SayGoodbye();
}

void CoordinatorLoop::GoRound(std::deque<Item> items) {
  const absl::Time began = clock_->Now();
  stalled_ = std::max(stalled_, began - last_round_ - options_.tick);
  for (Item& item : items) item.work(Advance(item.arrived));
  if (!store_ok_.ok()) ProbeStore();
  // Not the present: what workers have said since `began` is still in the queue.
  const absl::Time now = Advance(began);
  const auto workers = static_cast<int64_t>(state_.workers.size());
  if (workers <= kMaxPlainMembers || now - last_tick_ >= workers * kTickGapPerWorker) Tick(now);
  next_flush_ = sessions_.Flush();
  last_round_ = now;
  last_round_ms_.store(absl::ToUnixMillis(clock_->Now()), std::memory_order_relaxed);
}

void CoordinatorLoop::Tick(absl::Time now) {
  last_tick_ = now;
  FitReportRate(now);
  input::Tick tick{std::exchange(stalled_, absl::ZeroDuration())};
  while (!Handle(tick, now).events.empty()) tick.stalled = absl::ZeroDuration();
  sessions_.DropUnregistered(now, options_.register_timeout);
  views_.ForgetEnded(state_);
  secrets_.ForgetEnded(state_);
  ShowWatchers(now);
  histories_.KeepDue(now);
  gauges_.Update(state_, store_->Bytes(), now);
  SelectRelayedWorkers(now);
}

void CoordinatorLoop::SelectRelayedWorkers(absl::Time now) {
  if (options_.worker_reports == nullptr || now < next_relay_selection_) return;
  next_relay_selection_ = now + kMetricsReportInterval;
  for (const auto& [session, wanted] : options_.worker_reports->Select(state_))
    sessions_.RequestMetrics(session, wanted ? kMetricsReportInterval : absl::ZeroDuration());
}

void CoordinatorLoop::FitReportRate(absl::Time now) {
  const size_t workers = state_.workers.size();
  if (report_rate_.Update(workers, now)) {
    const Grant grant = report_rate_.grant();
    sessions_.SetGrant(grant);
    options_.log(false, absl::StrCat("with ", workers, " workers the lease is ",
                                     absl::FormatDuration(grant.lease)));
  }
  state_.options = report_rate_.options();
}

absl::Time CoordinatorLoop::Advance(absl::Time time) {
  now_ = std::max(now_, time);
  return now_;
}

Decision CoordinatorLoop::Handle(const Input& input, absl::Time now) {
  Decision decision = Decide(state_, input, now);
  std::vector<Event> durable;
  for (const Event& event : decision.events) {
    if (IsDurable(event)) durable.push_back(event);
  }
  const bool cancels = std::holds_alternative<input::CancelJob>(input);
  if (!durable.empty()) {
    // What fills the disk may be the very job that is to end.
    const bool can_wait = !IsRequest(input) || cancels;
    const absl::Status stored = Persist(durable, !can_wait);
    if (!stored.ok()) {
      Decision refused;
      refused.status =
          absl::Status(stored.code(), absl::StrCat(stored.message(), "; nothing was changed"));
      return refused;
    }
  }
  for (const Event& event : decision.events) {
    histories_.Note(event, state_, now);
    Apply(event, &state_);
  }
  if (std::holds_alternative<input::Revoke>(input)) PublishRevoked();
  for (const Command& command : decision.commands) Carry(command);
  gauges_.Count(decision);
  for (const std::string& line : decision.log) options_.log(false, line);
  if (cancels) decision.status.Update(CheckEndStored(decision.job_id, backlog_, store_ok_));
  return decision;
}

absl::Status CoordinatorLoop::Persist(const std::vector<Event>& events, bool at_once) {
  if (!backlog_.empty()) FlushBacklog();
  if (backlog_.empty()) {
    const absl::Time began = clock_->Now();
    NoteStore(store_->Append(events));
    metrics_->Observe(HistogramId::kStoreCommit, absl::ToDoubleSeconds(clock_->Now() - began));
  }
  if (store_ok_.ok()) return absl::OkStatus();
  if (at_once) return store_ok_;
  // Of how far a job is the last word counts, and it comes several times a second.
  std::erase_if(backlog_, [&](const Event& old) {
    return std::holds_alternative<event::MembersReached>(old) &&
           std::any_of(events.begin(), events.end(), [&](const Event& event) {
             return event.index() == old.index() && JobIdOf(event) == JobIdOf(old);
           });
  });
  backlog_.insert(backlog_.end(), events.begin(), events.end());
  return absl::OkStatus();
}

void CoordinatorLoop::FlushBacklog() {
  const absl::Status status = store_->Append(backlog_);
  if (status.ok()) {
    options_.log(false, absl::StrCat(backlog_.size(), " changes reached the store after all"));
    backlog_.clear();
  }
  NoteStore(status);
}

void CoordinatorLoop::ProbeStore() {
  if (clock_->Now() < next_probe_) return;
  if (backlog_.empty()) {
    NoteStore(store_->Probe());
  } else {
    FlushBacklog();
  }
  next_probe_ = clock_->Now() + options_.probe_interval;
}

void CoordinatorLoop::NoteStore(const absl::Status& status) {
  metrics_->Set(GaugeId::kStoreWritable, status.ok() ? 1 : 0);
  const absl::Status now = status.ok() ? status : CannotWrite(*store_, status);
  if (now == store_ok_) return;
  const bool changed = now.ok() != store_ok_.ok();
  store_ok_ = now;
  SetReady(now);
  if (!changed) return;
  if (now.ok()) {
    options_.log(false, absl::StrCat("the coordinator's store ", store_->name(), " works again"));
  } else {
    options_.log(true, absl::StrCat(now.message(),
                                    "; requests are refused, and changes to running jobs are kept "
                                    "in memory until it recovers"));
  }
}

void CoordinatorLoop::Carry(const Command& command) {
  const auto carry_view = [&](const auto& order) {
    const Job* const job = FindJobById(state_, order.job_id);
    if (job != nullptr) sessions_.Carry(command, views_.Of(*job, *order.view));
  };
  if (std::holds_alternative<command::Welcome>(command.body) &&
      options_.worker_reports != nullptr &&
      options_.worker_reports->Admit(command.session, state_)) {
    sessions_.RequestMetrics(command.session, kMetricsReportInterval);
  }
  if (const auto* assign = std::get_if<command::Assign>(&command.body)) {
    next_relay_selection_ = absl::InfinitePast();  // The job may end before the next is due.
    carry_view(*assign);
  } else if (const auto* view = std::get_if<command::NewView>(&command.body)) {
    carry_view(*view);
  } else {
    sessions_.Carry(command, nullptr);
  }
}

void CoordinatorLoop::ShowWatchers(absl::Time now) {
  std::erase_if(watchers_, [&](Watcher& watcher) {
    if (watcher.port->gone()) return true;
    if (const absl::Status valid = CheckNotRevoked(state_, watcher.caller); !valid.ok()) {
      watcher.port->End(valid);
      return true;
    }
    const Job* job = FindJobById(state_, watcher.job_id);
    if (job == nullptr) {
      watcher.port->End(
          absl::NotFoundError(absl::StrCat("job ", watcher.job_id, " is no longer stored")));
      return true;
    }
    const bool final = IsFinal(job->state);
    const bool brief = watcher.port->brief() && !final;
    // Who wants all members of a large job gets them less often, at a bounded cost per second.
    constexpr int64_t kMembersPerInterval = 500;
    const int64_t intervals =
        brief ? 1 : 1 + static_cast<int64_t>(job->members.size()) / kMembersPerInterval;
    const bool due = final || now - watcher.shown >= options_.watch_interval * intervals;
    if (job->revision == watcher.revision || !due) return false;
    v1::WatchJobResponse response;
    *response.mutable_job() = brief ? BriefJobToWire(state_, *job, History::kWith)
                                    : JobToWire(state_, *job, History::kWith);
    watcher.port->Show(std::move(response));
    watcher.revision = job->revision;
    watcher.shown = now;
    if (final) watcher.port->End(absl::OkStatus());
    return final;
  });
}

void CoordinatorLoop::SayGoodbye() {
  sessions_.HangUpAll(absl::UnavailableError(kGoingDown));
  for (Watcher& watcher : watchers_) watcher.port->End(absl::UnavailableError(kGoingDown));
  watchers_.clear();
}

void CoordinatorLoop::SetReady(const absl::Status& ready) {
  bool changed = false;
  {
    MutexLock lock(&ready_mu_);
    changed = ready_.ok() != ready.ok();
    ready_ = ready;
  }
  if (changed) options_.on_ready(ready.ok());
}

}  // namespace gg
