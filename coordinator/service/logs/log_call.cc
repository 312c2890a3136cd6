// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/logs/log_call.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "coordinator/service/logs/log_desk.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/members/revocation.h"
#include "proto/codec/view_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr absl::Duration kLookAgain = absl::Milliseconds(250);
constexpr absl::Duration kSilence = absl::Seconds(10);  // then a worker will not answer any more
// What one call can make the coordinator hold: an answer has some hundred kilobytes at most.
constexpr size_t kAskedAtOnce = 8;
constexpr size_t kMostAnswers = 96;

// All whose log may tell of the job, or all that are registered. An id may occur twice.
std::vector<const WorkerInfo*> WorkersOf(const ClusterState& state, const Job* job) {
  std::vector<const WorkerInfo*> workers;
  if (job == nullptr) {
    for (const auto& [id, worker] : state.workers) workers.push_back(&worker.info);
    return workers;
  }
  for (const JobMember& member : job->members) workers.push_back(&member.worker);
  for (const auto& [id, newcomer] : job->newcomers) workers.push_back(&newcomer.member.worker);
  for (const JobMember& member : job->gone) workers.push_back(&member.worker);
  for (const WorkerInfo& info : job->former) workers.push_back(&info);
  return workers;
}

// Only the id if the worker is unknown.
WorkerInfo LogWorkerNamed(const ClusterState& state, const Job* job, const std::string& id) {
  const auto worker = state.workers.find(id);
  if (worker != state.workers.end()) return worker->second.info;
  if (job != nullptr) {
    for (const WorkerInfo* info : WorkersOf(state, job)) {
      if (info->worker_id == id) return *info;
    }
  }
  WorkerInfo unknown;
  unknown.worker_id = id;
  return unknown;
}

v1::ReadLogsResponse Problem(const std::string& worker_id, std::string what) {
  v1::ReadLogsResponse response;
  response.set_worker_id(worker_id);
  response.set_problem(std::move(what));
  return response;
}

std::string WhereItsLogIs(const WorkerInfo& info) {
  if (info.host.empty()) return "no worker of that name is known";
  return absl::StrCat("it is gone; its log is on its machine: host ", info.host, ", pid ", info.pid,
                      ". Only the lines that it has sent can be shown");
}

// In place of the lines that are missing before `next`.
v1::LogLine Gap(uint64_t lost, const google::protobuf::Timestamp& next) {
  v1::LogLine line;
  *line.mutable_time() = next;
  line.set_level("warning");
  line.set_message(
      absl::StrCat(lost, " lines dropped here: they were logged faster than they could be sent"));
  return line;
}

}  // namespace

LogCall::LogCall(LogDesk* desk, CoordinatorLoop* loop, uint64_t number, v1::ReadLogsRequest request,
                 std::string caller)
    : desk_(desk),
      loop_(loop),
      number_(number),
      request_(std::move(request)),
      caller_(std::move(caller)),
      out_({[this](const v1::ReadLogsResponse* message) { StartWrite(message); },
            [this](const grpc::Status& status) { Finish(status); }},
           WriteQueue<v1::ReadLogsResponse>::Keep::kAll, 2 * kMostAnswers) {}

void LogCall::Look() {
  if (look_queued_.exchange(true)) return;
  const bool asked =
      loop_->Ask([call = shared_from_this()](const ClusterState& state) { call->LookAt(state); });
  if (!asked) End(absl::UnavailableError("the coordinator is not serving, or overloaded"));
}

void LogCall::LookAt(const ClusterState& state) {
  look_queued_ = false;
  if (const absl::Status valid = CheckNotRevoked(state, caller_); !valid.ok()) return End(valid);
  Worklist work;
  std::optional<absl::Status> end;
  {
    MutexLock lock(&mu_);
    if (ended_) return;
    const std::string& name = job_id_.empty() ? request_.job() : job_id_;
    const Job* const job = name.empty() ? nullptr : FindJob(state, name);
    if (job != nullptr) job_id_ = job->id;
    if (job == nullptr && !name.empty()) {
      end = NoSuchJob(name);
    } else {
      // Who follows a job is done with it.
      const bool over = !request_.query().follow() || (job != nullptr && IsFinal(job->state));
      if (request_.query().follow() || sources_.empty()) FindSources(state, job, &work);
      work.busy = Busy();
      for (Source* source : order_) {
        if (!source->ended && !LookAtWorker(state, *source, over, &work)) break;
      }
      if (over && AllEnded()) end = absl::OkStatus();
    }
    alarm_ = std::make_unique<grpc::Alarm>();
    // The alarm must not keep the call that it belongs to.
    alarm_->Set(absl::ToChronoTime(absl::Now() + kLookAgain), [weak = weak_from_this()](bool ok) {
      const auto call = weak.lock();
      if (ok && call != nullptr) call->Look();
    });
  }
  for (v1::ReadLogsResponse& problem : work.problems) out_.Push(std::move(problem));
  if (!work.letters.empty()) loop_->Send(std::move(work.letters));
  if (end.has_value()) End(*end);
}

void LogCall::FindSources(const ClusterState& state, const Job* job, Worklist* out) {
  if (request_.worker_ids_size() > 0) {
    for (const std::string& id : request_.worker_ids()) AddSource(LogWorkerNamed(state, job, id));
    return;
  }
  const size_t limit = request_.max_workers();
  const size_t present =
      job == nullptr ? state.workers.size() : std::max(job->members.size(), job->former.size());
  if (limit == 0 || present <= limit) {
    for (const WorkerInfo* info : WorkersOf(state, job)) AddSource(*info);
    return;
  }
  if (std::exchange(told_omitted_, true)) return;
  const auto add = [&](const WorkerInfo& info) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (sources_.size() < limit) AddSource(info);
  };
  const std::vector<const WorkerInfo*> all = WorkersOf(state, job);
  add(*all.front());  // scripts print on rank 0
  for (const std::string& id : WorstWorkerIds(state, job, limit))
    add(LogWorkerNamed(state, job, id));
  for (const WorkerInfo* info : all) add(*info);  // a paused job has only former members
  out->problems.emplace_back().set_workers_omitted(
      static_cast<uint32_t>(present - std::min(present, sources_.size())));
}

void LogCall::AddSource(const WorkerInfo& info) {
  const auto [it, is_new] = sources_.try_emplace(info.worker_id);
  if (!is_new) return;
  it->second.info = info;
  order_.push_back(&it->second);
}

bool LogCall::LookAtWorker(const ClusterState& state, Source& source, bool over, Worklist* out) {
  // Problems cannot be dropped as lines are, and there may be one for each worker.
  if (out->problems.size() >= kMostAnswers / 2 ||
      out_.waiting() + out->problems.size() > kMostAnswers + kMostAnswers / 2) {
    return false;
  }
  const WorkerInfo& info = source.info;
  const auto worker = state.workers.find(info.worker_id);
  const uint64_t session = worker == state.workers.end() ? 0 : worker->second.session;
  const absl::Time now = absl::Now();
  if (session == 0) {
    // One that is known may come back, as all do after a restart of the coordinator.
    const bool may_return = !over && worker != state.workers.end();
    if (!may_return && !std::exchange(source.missing, true))
      out->problems.push_back(Problem(info.worker_id, WhereItsLogIs(info)));
    source.session = 0;
    source.ended = over;  // one that is followed may come back
  } else if (source.session != session) {
    if (source.session == 0 && !request_.query().follow()) {
      if (out->busy >= kAskedAtOnce || out_.waiting() > kMostAnswers / 2) return false;
      ++out->busy;
    }
    source.info = worker->second.info;  // it may have come back as another process
    source.session = session;
    source.missing = source.stopping = false;
    source.heard = now;
    out->letters.push_back({session, Question(source)});
  } else if (over && request_.query().follow() && !source.stopping) {
    source.stopping = true;
    source.heard = now;
    v1::CoordinatorMessage stop;
    stop.mutable_read_log()->set_number(number_);
    stop.mutable_read_log()->set_stop(true);
    out->letters.push_back({session, std::move(stop)});
  } else if (over && now - source.heard > kSilence) {
    source.ended = true;
    out->problems.push_back(Problem(info.worker_id, "it does not answer"));
  }
  return true;
}

v1::CoordinatorMessage LogCall::Question(const Source& source) const {
  v1::CoordinatorMessage message;
  v1::ReadLog* const read = message.mutable_read_log();
  read->set_number(number_);
  read->set_job_id(job_id_);
  *read->mutable_query() = request_.query();
  if (source.newest.seconds() > 0) {
    // It was away for a moment: what came since.
    read->mutable_query()->clear_tail();
    *read->mutable_query()->mutable_since() =
        ToProto(FromProto(source.newest) + absl::Nanoseconds(1));
  }
  return message;
}

void LogCall::Take(const std::string& worker_id, const v1::LogLines& lines) {
  v1::ReadLogsResponse response;
  response.set_worker_id(worker_id);
  {
    MutexLock lock(&mu_);
    const auto found = sources_.find(worker_id);
    if (ended_ || found == sources_.end() || found->second.ended) return;
    Source& source = found->second;
    source.heard = absl::Now();
    source.lost += lines.lost();
    if (lines.lines_size() > 0) {
      source.newest = lines.lines().rbegin()->time();
      if (out_.waiting() >= kMostAnswers) {
        source.lost += static_cast<uint64_t>(lines.lines_size());
      } else {
        if (const uint64_t lost = std::exchange(source.lost, 0); lost > 0)
          *response.add_lines() = Gap(lost, lines.lines(0).time());
        response.mutable_lines()->MergeFrom(lines.lines());
      }
    }
  }
  if (response.lines_size() > 0) out_.Push(std::move(response));
  if (!lines.end()) return;
  {
    // Only now, because the call may end with it.
    MutexLock lock(&mu_);
    sources_[worker_id].ended = true;
  }
  Look();
}

void LogCall::End(const absl::Status& status) {
  std::vector<CoordinatorLoop::Letter> letters;
  {
    MutexLock lock(&mu_);
    if (std::exchange(ended_, true)) return;
    for (const auto& [id, source] : sources_) {
      if (source.ended || source.session == 0) continue;
      v1::CoordinatorMessage stop;
      stop.mutable_read_log()->set_number(number_);
      stop.mutable_read_log()->set_stop(true);
      letters.push_back({source.session, std::move(stop)});
    }
  }
  if (!letters.empty()) loop_->Send(std::move(letters));
  out_.Close(ToGrpc(status));
}

void LogCall::OnDone() {
  desk_->Closed(number_);
}

bool LogCall::AllEnded() const {
  return std::ranges::all_of(order_, &Source::ended);
}

size_t LogCall::Busy() const {
  return static_cast<size_t>(std::ranges::count_if(
      order_, [](const Source* source) { return !source->ended && source->session != 0; }));
}

}  // namespace gg
