// SPDX-License-Identifier: Apache-2.0
#include "worker/job/pair_watch.h"

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// A link over RDMA that broke is tried again (VerbsTransportOptions::retry_after): how long a job that demands RDMA bears it.
constexpr absl::Duration kRdmaBackWithin = absl::Minutes(1);

}  // namespace

std::shared_ptr<PairWays> PairWatch::Watch(const std::string& job_id, const View& view,
                                           bool demanded) {
  MutexLock lock(&mu_);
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
  ways_->Changed(change.peer, change.way == PairChange::Way::kVerbs, change.reason, now,
                 change.missing_ports);
}

absl::Status PairWatch::Check(absl::Time now) const {
  MutexLock lock(&mu_);
  if (!demanded_) return absl::OkStatus();
  const std::string without = ways_->WithoutSince(now - kRdmaBackWithin);
  if (without.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "spec.workers.transport: no RDMA with worker ", without,
      "; `ggctl doctor rdma` on both hosts says more; transport auto falls back to gRPC"));
}

}  // namespace gg
