// SPDX-License-Identifier: Apache-2.0
//
// After a job stops, its former workers may still end the program and upload what it has saved.
// The job has the condition Delivering meanwhile.
// Thread-safety: for the main thread.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_DELIVERY_H_
#define GOSSIPGRAD_GGCTL_CLIENT_DELIVERY_H_

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "ggctl/client/session.h"
#include "ggctl/cluster/signals.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

inline constexpr absl::Duration kDeliveryTimeout = absl::Minutes(10);

// Waits until that condition ends, and keeps `job` up to date. A wait of over a second is told on
// standard error. `signals` is null unless the caller has taken over Ctrl-C.
// kAborted: the timeout has passed; the message names the workers. kCancelled: interrupted.
absl::Status AwaitDelivery(Session& session, JobClient& client, gossipgrad::v1::Job& job,
                           Signals* signals, absl::Duration timeout = kDeliveryTimeout);

// Waits in the same way, but only warns at the timeout: older files are better than none.
absl::Status AwaitDeliveryForPull(Session& session, JobClient& client, gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_DELIVERY_H_
