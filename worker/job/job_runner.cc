// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_runner.h"

#include <new>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/utf8.h"
#include "worker/job/job_run.h"

namespace gg {

FailureCause FailureCauseOf(const absl::Status& why) {
  if (HasCause(why, ErrorCause::kScript)) return FailureCause::kProgram;
  if (absl::IsInternal(why) && !IsDiverged(why)) return FailureCause::kWorker;
  return CauseOfCode(why.code());
}

void ReportFailure(const JobParts& parts, const std::string& job_id, uint64_t view,
                   const absl::Status& why, FailureCause cause, FailurePhase phase) {
  parts.log->Error("job failed", {{"job", job_id}, {"reason", StatusText(why)}});
  gossipgrad::v1::WorkerMessage message;
  gossipgrad::v1::Failed& failed = *message.mutable_failed();
  failed.set_job_id(job_id);
  failed.set_view(view);
  failed.set_code(static_cast<int>(why.code()));
  failed.set_cause(static_cast<uint32_t>(cause));
  failed.set_phase(static_cast<uint32_t>(phase));
  failed.set_message(ValidUtf8(why.message()));  // may name a file
  parts.send(std::move(message));
}

JobRunner::JobRunner(JobParts parts, Thread thread)
    : parts_(std::move(parts)), orders_(*parts_.clock) {
  if (thread == Thread::kOwn) thread_ = std::thread([this] { Serve(); });
}

JobRunner::~JobRunner() {
  if (!thread_.joinable()) return;
  Shutdown("the worker is shutting down", absl::InfiniteFuture());
  thread_.join();
}

void JobRunner::PairChanged(const PairChange& change) {
  pairs_.Changed(change, parts_.clock->Now());
  if (absl::Status rdma = pairs_.Check(); !rdma.ok()) orders_.Fail(change.job_id, std::move(rdma));
}

void JobRunner::Serve() {
  int trained = 0;
  while (const std::optional<gossipgrad::v1::Assign> assign = orders_.WaitForJob()) {
    if (parts_.taken) parts_.taken(*assign);
    const absl::Status end = RunJob(*assign);
    if (!end.ok() && parts_.interrupted) parts_.interrupted(end);
    if (parts_.released) parts_.released(assign->view().number());
    if (end.ok() && ++trained == parts_.jobs) {
      orders_.WaitForCoordinator();  // which wants the result
      if (!orders_.ending()) parts_.done();
    }
    orders_.JobIsOver();
  }
}

absl::Status JobRunner::RunJob(const gossipgrad::v1::Assign& assign) {
  parts_.log->Info("job assigned", {{"job", assign.job_id()},
                                    {"name", assign.spec().name()},
                                    {"rank", absl::StrCat(assign.rank())},
                                    {"workers", absl::StrCat(assign.view().members_size())},
                                    {"view", absl::StrCat(assign.view().number())}});
  JobRun run(parts_, assign, orders_, pairs_);
  absl::StatusOr<JobRunState> end;
  try {
    end = run.Run();
  } catch (const std::bad_alloc&) {
    end = absl::ResourceExhaustedError("not enough memory for this job's data and model");
  }
  if (end.ok() && *end == JobRunState::kFinished) return absl::OkStatus();
  absl::Status status = end.status();
  if (absl::Status stopped = orders_.stop(); !stopped.ok()) {
    if (!orders_.failed_here()) {
      parts_.log->Info("job stopped",
                       {{"job", assign.job_id()}, {"reason", std::string(stopped.message())}});
      return stopped;
    }
    status = std::move(stopped);
  }
  ReportFailure(parts_, assign.job_id(), run.view(), status, FailureCauseOf(status), run.phase());
  return status;
}

}  // namespace gg
