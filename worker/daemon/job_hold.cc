// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/job_hold.h"

namespace gg {

void JobHold::Begin(const gossipgrad::v1::Assign& assign) {
  MutexLock lock(&mu_);
  job_id_ = assign.job_id();
  view_ = assign.view().number();
  is_ddp_ = assign.spec().script().ddp();
  SendHolding();
}

void JobHold::End(uint64_t view) {
  MutexLock lock(&mu_);
  if (view != view_) return;
  job_id_.clear();
  is_ddp_ = false;
  SendHolding();
}

void JobHold::SendHolding() {
  gossipgrad::v1::WorkerMessage message;
  message.mutable_holding()->set_job_id(job_id_);
  send_(std::move(message));
}

bool JobHold::DepartFromDdpJob(const std::string& reason) {
  MutexLock lock(&mu_);
  if (!is_ddp_) return false;
  gossipgrad::v1::WorkerMessage message;
  message.mutable_departing()->set_job_id(job_id_);
  message.mutable_departing()->set_reason(reason);
  departure_ = message;
  send_(std::move(message));
  return true;
}

void JobHold::RepeatDeparture() {
  MutexLock lock(&mu_);
  if (departure_.has_value()) send_(*departure_);
}

std::string JobHold::job_id() {
  MutexLock lock(&mu_);
  return job_id_;
}

}  // namespace gg
