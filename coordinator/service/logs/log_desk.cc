// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/logs/log_desk.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "coordinator/service/logs/log_call.h"

namespace gg {

namespace v1 = gossipgrad::v1;

absl::Status LogDesk::MayOpen(const std::string& caller) const {
  if (calls_.size() >= kMostCalls) {
    return absl::ResourceExhaustedError(absl::StrCat(
        calls_.size(), " other clients are reading logs, which is the limit: try again later"));
  }
  const auto own = std::count_if(calls_.begin(), calls_.end(),
                                 [&](const auto& entry) { return entry.second.caller == caller; });
  if (caller.empty() || static_cast<size_t>(own) < kMostOfOneCaller) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat(caller, " reads logs ", own, " times already, which is the limit: end one"));
}

grpc::ServerWriteReactor<v1::ReadLogsResponse>* LogDesk::Open(const v1::ReadLogsRequest& request,
                                                              const std::string& caller) {
  std::shared_ptr<LogCall> call;
  absl::Status allowed;
  {
    MutexLock lock(&mu_);
    // Unlike that of any other call: an answer may wait in a worker until the coordinator has been restarted.
    last_number_ =
        std::max(last_number_ + 1, static_cast<uint64_t>(absl::ToUnixNanos(absl::Now())));
    call = std::make_shared<LogCall>(this, loop_, last_number_, request, caller);
    allowed = MayOpen(caller);
    calls_[last_number_] = {call, caller};  // until gRPC is done with it, also when it is refused
  }
  allowed.ok() ? call->Look() : call->End(allowed);
  return call.get();
}

void LogDesk::Take(const std::string& worker_id, const v1::LogLines& lines) {
  std::shared_ptr<LogCall> call;
  {
    MutexLock lock(&mu_);
    const auto found = calls_.find(lines.number());
    if (found != calls_.end()) call = found->second.call;
  }
  if (call != nullptr) call->Take(worker_id, lines);
}

void LogDesk::Closed(uint64_t number) {
  std::shared_ptr<LogCall> last;  // let go of without the lock
  MutexLock lock(&mu_);
  const auto found = calls_.find(number);
  if (found == calls_.end()) return;
  last = std::move(found->second.call);
  calls_.erase(found);
}

}  // namespace gg
