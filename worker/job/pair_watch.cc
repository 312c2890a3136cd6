// SPDX-License-Identifier: Apache-2.0
#include "worker/job/pair_watch.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// A link over RDMA that broke is tried again (VerbsTransportOptions::retry_after): how long a job that demands RDMA bears it.
constexpr absl::Duration kRdmaBackWithin = absl::Minutes(1);
// As many as a busy pair has in that time. Two failures far apart may be two short breaks.
constexpr int kMinFailures = 3;

}  // namespace

std::shared_ptr<PairWays> PairWatch::Watch(const std::string& job_id, const View& view,
                                           bool demanded) {
  MutexLock lock(&mu_);
  if (job_id_ != job_id) {
    outages_.clear();
    any_worked_ = false;
  }
  ids_.clear();
  for (const Member& member : view.members) ids_.push_back(member.worker_id);
  std::erase_if(outages_, [&view](const auto& outage) {
    return std::ranges::count(view.members, outage.first, &Member::worker_id) == 0;
  });
  given_up_.clear();
  job_id_ = job_id;
  view_ = view.number;
  section_ = view.section;
  demanded_ = demanded;
  ways_ = std::make_shared<PairWays>(view);
  return ways_;
}

void PairWatch::Forget() {
  MutexLock lock(&mu_);
  demanded_ = false;
  ways_ = nullptr;
}

void PairWatch::Changed(const PairChange& change, absl::Time now) {
  MutexLock lock(&mu_);
  if (ways_ == nullptr || job_id_ != change.job_id) return;
  if (view_ != change.view || section_ != change.section) return;
  const bool rdma = change.way == PairChange::Way::kVerbs;
  if (!change.failed_again) ways_->Changed(change.peer, rdma, change.reason, change.missing_ports);
  const std::string& id = ids_[static_cast<size_t>(change.peer)];
  if (rdma) {
    any_worked_ = true;
    outages_.erase(id);
    return;
  }
  Outage& outage = outages_.try_emplace(id, Outage{.since = now}).first->second;
  const bool lasting = ++outage.failures >= kMinFailures && now - outage.since >= kRdmaBackWithin;
  if (lasting || !any_worked_) given_up_ = absl::StrCat(id, ": ", change.reason);
}

absl::Status PairWatch::Check() const {
  MutexLock lock(&mu_);
  if (!demanded_ || given_up_.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "spec.workers.transport: no RDMA with worker ", given_up_,
      "; `ggctl doctor rdma` on both hosts says more; transport auto falls back to gRPC"));
}

}  // namespace gg
