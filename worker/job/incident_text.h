// SPDX-License-Identifier: Apache-2.0
//
// Words the detail of an incident for the job's events. An event names the job's step itself. The
// exchange and the transport count steps from the start of their view, which would contradict it.
// The worker's log keeps their full text.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_JOB_INCIDENT_TEXT_H_
#define GOSSIPGRAD_WORKER_JOB_INCIDENT_TEXT_H_

#include <string>

#include "absl/strings/string_view.h"

namespace gg {

// Returns why a peer was lost, without the operations that noticed it. `error` is a chain of the
// form "context: context: cause". Its last part always stays.
std::string CauseOfLoss(absl::string_view error);

// Returns the exchange's text without its numbers of the step and the bucket. Of a missed message
// it also says what that means for the job.
std::string DetailAboutPartner(absl::string_view detail);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_INCIDENT_TEXT_H_
