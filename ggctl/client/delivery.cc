// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/delivery.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "platform/pause.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

const v1::Condition* FindDelivery(const v1::Job& job) {
  for (const v1::Condition& condition : job.conditions()) {
    if (condition.type() == "Delivering" && condition.status() == "True") return &condition;
  }
  return nullptr;
}

}  // namespace

absl::Status AwaitDelivery(Session& session, JobClient& client, v1::Job& job, Signals* signals,
                           absl::Duration timeout) {
  constexpr absl::Duration kDeliveryPoll = absl::Milliseconds(250);
  const absl::Time start = absl::Now();
  bool has_told = false;
  while (const v1::Condition* const delivery = FindDelivery(job)) {
    const absl::Duration waited = absl::Now() - start;
    const std::string files =
        absl::StrCat("the files of job/", job.spec().name(), ": ", delivery->message());
    if (waited >= timeout)
      return absl::AbortedError(absl::StrCat("timed out waiting for ", files, "; try again later"));
    if (waited >= absl::Seconds(1) && !std::exchange(has_told, true))
      session.Hint(absl::StrCat("Waiting up to ",
                                absl::FormatDuration(absl::Ceil(timeout, absl::Seconds(1))),
                                " for ", files));
    if (signals == nullptr) {
      PauseFor(kDeliveryPoll);
    } else if (Signals::IsStop(signals->Wait(kDeliveryPoll))) {
      return absl::CancelledError("interrupted while waiting for " + files);
    }
    GG_ASSIGN_OR_RETURN(job, client.Get(job.id()));
  }
  return absl::OkStatus();
}

absl::Status AwaitDeliveryForPull(Session& session, JobClient& client, v1::Job& job) {
  absl::Status delivered = AwaitDelivery(session, client, job, /*signals=*/nullptr);
  if (!absl::IsAborted(delivered)) return delivered;
  session.Warn(std::string(delivered.message()));
  return absl::OkStatus();
}

}  // namespace gg
