// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_orders.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// A lost worker is noticed within a lease; twice that is for a busy machine.
constexpr int kLossLeases = 3;
// A coordinator that was started anew waits for its workers before it gives one up.
constexpr absl::Duration kRestartGrace = absl::Seconds(30);
// Who stands still without a coordinator does not do so for ever.
constexpr absl::Duration kLongestAbsence = absl::Minutes(10);
// A hung script must not keep the workers of a cancelled job.
constexpr absl::Duration kLastStepTimeout = absl::Minutes(1);

}  // namespace

void JobOrders::Assign(const gossipgrad::v1::Assign& assign) {
  MutexLock lock(&monitor_.mu);
  if (shutdown_) return;
  next_ = assign;
  if (job_.has_value()) {
    job_->released = true;
    StopLocked(absl::AbortedError(absl::StrCat("job ", assign.job_id(), " replaces it")));
  }
  NotifyLocked();
}

void JobOrders::Begin(const gossipgrad::v1::Begin& begin) {
  MutexLock lock(&monitor_.mu);
  if (!job_.has_value() || job_->id != begin.job_id() || job_->view != begin.view()) return;
  job_->begun = true;
  NotifyLocked();
}

void JobOrders::NewView(const gossipgrad::v1::NewView& order) {
  MutexLock lock(&monitor_.mu);
  const uint64_t number = order.view().number();
  if (!job_.has_value() || job_->id != order.job_id() || number <= job_->view) return;
  job_->view = number;
  job_->members = order.view().members_size();
  job_->begun = true;
  const bool skips_departure = job_->next_view.has_value() && job_->next_view->left_in_order();
  job_->next_view = order;
  if (skips_departure) job_->next_view->set_left_in_order(true);
  LeaveViewLocked();
  NotifyLocked();
}

void JobOrders::Stop(const gossipgrad::v1::Stop& stop) {
  MutexLock lock(&monitor_.mu);
  if (next_.has_value() && next_->job_id() == stop.job_id()) next_.reset();
  if (!job_.has_value() || job_->id != stop.job_id()) return;
  job_->released = true;
  absl::Status why =
      absl::CancelledError(stop.reason().empty() ? "stopped by the coordinator" : stop.reason());
  job_->others_continue |= stop.others_continue();
  if (stop.save()) job_->keeps_state = true;
  job_->stopped_at = std::min(job_->stopped_at, clock_.Now());
  stop.unknown() || stop.save() ? SuspendLocked(std::move(why)) : StopLocked(std::move(why));
}

void JobOrders::WriteModel(const gossipgrad::v1::WriteModel& order) {
  MutexLock lock(&monitor_.mu);
  if (!job_.has_value() || job_->id != order.job_id()) return;
  job_->writes_model = true;
  NotifyLocked();
}

void JobOrders::CheckpointTaken(const gossipgrad::v1::CheckpointTaken& taken) {
  MutexLock lock(&monitor_.mu);
  if (!job_.has_value() || job_->id != taken.job_id()) return;
  job_->last_checkpoint = std::max(job_->last_checkpoint, taken.number());
}

absl::Status JobOrders::MayFinishStep() const {
  MutexLock lock(&monitor_.mu);
  const bool is_late = job_.has_value() && clock_.Now() >= job_->stopped_at + kLastStepTimeout;
  return is_late ? job_->stop : absl::OkStatus();
}

uint64_t JobOrders::last_checkpoint() const {
  MutexLock lock(&monitor_.mu);
  return job_.has_value() ? job_->last_checkpoint : 0;
}

void JobOrders::Registered(absl::Duration lease) {
  MutexLock lock(&monitor_.mu);
  lease_ = lease;
  there_ = true;
  there_since_ = clock_.Now();
  NotifyLocked();
}

void JobOrders::Disconnected() {
  MutexLock lock(&monitor_.mu);
  if (std::exchange(there_, false)) away_since_ = clock_.Now();
  NotifyLocked();
}

void JobOrders::Fail(const std::string& job_id, absl::Status why) {
  MutexLock lock(&monitor_.mu);
  if (!job_.has_value() || job_->id != job_id || !job_->stop.ok()) return;
  job_->failed_here = true;
  StopLocked(std::move(why));
}

bool JobOrders::Shutdown(const std::string& reason, absl::Time deadline) {
  MutexLock lock(&monitor_.mu);
  shutdown_ = true;
  next_.reset();
  if (job_.has_value()) {
    job_->released = true;
    SuspendLocked(absl::CancelledError(reason));
  }
  NotifyLocked();
  return clock_.Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ended_; }, deadline);
}

void JobOrders::HandOver(absl::Time deadline,
                         const std::function<void(const std::string&)>& announce) {
  MutexLock lock(&monitor_.mu);
  if (!job_.has_value() || !job_->hands_over) return;
  job_->departing = true;
  LeaveViewLocked();
  std::optional<absl::Time> announced_on;  // the stream, by its start
  while (job_.has_value() && job_->departing && job_->hands_over && job_->stop.ok()) {
    const bool trains_alone = job_->begun && job_->members == 1;
    const uint64_t seen = changes_;
    if (there_ && std::exchange(announced_on, there_since_) != there_since_) {
      const std::string id = job_->id;
      monitor_.mu.Unlock();
      announce(id);
      monitor_.mu.Lock();
    } else if (clock_.Now() < deadline && (there_ || trains_alone)) {
      clock_.Await(
          monitor_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return changes_ != seen; }, deadline);
    } else {
      job_->keeps_state = true;
      return;
    }
  }
}

void JobOrders::LeaveViewLocked() {
  if (!job_.has_value() || !job_->next_view.has_value()) return;
  // A departing worker has no time to finish an evaluation.
  const JobInterrupt& interrupt = job_->interrupt;
  if (job_->departing && interrupt.suspend) {
    interrupt.suspend();
  } else if (interrupt.leave_for) {
    interrupt.leave_for(*job_->next_view);
  } else if (interrupt.leave) {
    interrupt.leave();
  }
}

void JobOrders::SuspendLocked(absl::Status why) {
  if (job_->hands_over && !job_->keeps_state) return StopLocked(std::move(why));
  job_->suspended = true;
  if (!job_->interrupt.suspend) return StopLocked(std::move(why));
  if (job_->stop.ok()) job_->stop = std::move(why);
  job_->interrupt.suspend();
  NotifyLocked();
}

void JobOrders::StopLocked(absl::Status why) {
  if (job_->stop.ok()) job_->stop = why;
  if (job_->interrupt.stop) job_->interrupt.stop(std::move(why));
  NotifyLocked();
}

void JobOrders::NotifyLocked() {
  ++changes_;
  monitor_.changed.NotifyAll();
}

std::optional<gossipgrad::v1::Assign> JobOrders::WaitForJob() {
  MutexLock lock(&monitor_.mu);
  clock_.Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return shutdown_ || next_.has_value(); },
      absl::InfiniteFuture());
  if (shutdown_) {
    ended_ = true;
    NotifyLocked();
    return std::nullopt;
  }
  Job job;
  job.id = next_->job_id();
  job.view = next_->view().number();
  job.members = next_->view().members_size();
  job_ = std::move(job);
  return std::exchange(next_, std::nullopt);
}

void JobOrders::JobIsOver() {
  MutexLock lock(&monitor_.mu);
  job_.reset();
  idle_since_ = clock_.Now();
  NotifyLocked();
}

absl::Duration JobOrders::IdleTime() const {
  MutexLock lock(&monitor_.mu);
  return job_.has_value() || next_.has_value() ? absl::ZeroDuration() : clock_.Now() - idle_since_;
}

absl::Status JobOrders::stop() const {
  MutexLock lock(&monitor_.mu);
  return job_->stop;
}

bool JobOrders::failed_here() const {
  MutexLock lock(&monitor_.mu);
  return job_->failed_here;
}

bool JobOrders::ending() const {
  MutexLock lock(&monitor_.mu);
  return shutdown_;
}

bool JobOrders::suspended() const {
  MutexLock lock(&monitor_.mu);
  return job_->suspended;
}

bool JobOrders::leaves_in_order() const {
  MutexLock lock(&monitor_.mu);
  return shutdown_ || job_->departing || job_->others_continue;
}

bool JobOrders::keeps_state() const {
  MutexLock lock(&monitor_.mu);
  return job_.has_value() && job_->keeps_state;
}

void JobOrders::KeepState() {
  MutexLock lock(&monitor_.mu);
  job_->keeps_state = true;
}

void JobOrders::AllowHandover(bool allowed) {
  MutexLock lock(&monitor_.mu);
  if (job_.has_value()) job_->hands_over = allowed;
  NotifyLocked();
}

void JobOrders::SetInterrupt(JobInterrupt interrupt) {
  MutexLock lock(&monitor_.mu);
  job_->interrupt = std::move(interrupt);
  if (job_->suspended && job_->interrupt.suspend) {
    job_->interrupt.suspend();
  } else if (job_->interrupt.stop && !job_->stop.ok()) {
    job_->interrupt.stop(job_->stop);
  }
  LeaveViewLocked();
}

absl::Status JobOrders::MayWaitForStartLocked(absl::Duration timeout) const {
  if (!job_->stop.ok() || there_ || clock_.Now() < away_since_ + timeout) return job_->stop;
  return absl::DeadlineExceededError(absl::StrCat(
      "the coordinator said neither Begin nor Stop within ", absl::FormatDuration(timeout)));
}

absl::Status JobOrders::MayWaitForMembers(absl::Duration timeout) const {
  MutexLock lock(&monitor_.mu);
  if (job_->stop.ok() && job_->next_view.has_value())
    return absl::AbortedError("the members have changed");
  return MayWaitForStartLocked(timeout);
}

absl::Status JobOrders::WaitForBegin(absl::Duration timeout) {
  MutexLock lock(&monitor_.mu);
  while (!job_->begun && !job_->next_view.has_value()) {
    if (absl::Status status = MayWaitForStartLocked(timeout); !status.ok()) return status;
    const uint64_t seen = changes_;
    clock_.Await(
        monitor_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return changes_ != seen; },
        (there_ ? clock_.Now() : away_since_) + timeout);
  }
  return job_->stop;
}

absl::Duration JobOrders::LossPatience() const {
  MutexLock lock(&monitor_.mu);
  return kLossLeases * lease_;
}

absl::Time JobOrders::VerdictBy(absl::Time begun, absl::Duration patience) const {
  if (!there_) return begun + kLongestAbsence;
  return std::max(begun, there_since_ + kRestartGrace) + patience;
}

absl::StatusOr<gossipgrad::v1::NewView> JobOrders::WaitForView(absl::Duration patience,
                                                               const std::function<void()>& ask) {
  MutexLock lock(&monitor_.mu);
  const absl::Time begun = clock_.Now();
  absl::Time since = begun;
  while (job_->stop.ok() && !job_->next_view.has_value()) {
    const absl::Time deadline = VerdictBy(since, patience);
    if (clock_.Now() >= deadline) {
      if (ask && there_ && since == begun) {
        since = clock_.Now();
        monitor_.mu.Unlock();
        ask();
        monitor_.mu.Lock();
        continue;
      }
      return absl::DeadlineExceededError(
          absl::StrCat("the coordinator named no new members of the job within ",
                       absl::FormatDuration(absl::Trunc(clock_.Now() - begun, absl::Seconds(1)))));
    }
    const uint64_t seen = changes_;
    clock_.Await(
        monitor_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return changes_ != seen; }, deadline);
  }
  if (!job_->stop.ok()) return job_->stop;
  return *std::exchange(job_->next_view, std::nullopt);
}

bool JobOrders::Away() const {
  MutexLock lock(&monitor_.mu);
  return !there_ && clock_.Now() - away_since_ > lease_;
}

std::optional<absl::Time> JobOrders::away_since() const {
  MutexLock lock(&monitor_.mu);
  if (there_) return std::nullopt;
  return away_since_;
}

void JobOrders::WaitForNews(absl::Duration patience) {
  MutexLock lock(&monitor_.mu);
  const uint64_t seen = changes_;
  clock_.Await(
      monitor_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return changes_ != seen; },
      clock_.Now() + patience);
}

bool JobOrders::WaitToWriteModel() {
  MutexLock lock(&monitor_.mu);
  // Others may train for hours yet. Without a coordinator this process ends, and this with it.
  clock_.Await(
      monitor_,
      [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return job_->writes_model || job_->released; },
      absl::InfiniteFuture());
  return job_->writes_model && !job_->released;
}

void JobOrders::WaitForRelease(absl::Duration patience) {
  MutexLock lock(&monitor_.mu);
  clock_.Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return job_->released; },
      clock_.Now() + patience);
}

void JobOrders::WaitForCoordinator() {
  MutexLock lock(&monitor_.mu);
  clock_.Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return there_ || shutdown_; },
      absl::InfiniteFuture());
}

}  // namespace gg
