// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether the members of a view reach each other on arbitrary TCP ports. torch needs that,
// and otherwise waits for many minutes without a word. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DDP_PORT_CHECK_H_
#define GOSSIPGRAD_WORKER_DDP_PORT_CHECK_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "worker/job/job_view.h"

namespace gg {

// Every member of a view of several must call this once, and all get the same answer: a sentence
// on who cannot reach whom and why, or "" if all is well. Each member listens at `host`, and tries
// rank 0 and, with `tries_neighbours`, its two neighbours, for up to 20 s. Errors: those of AllGather.
absl::StatusOr<std::string> FindBlockedPorts(const JobView& here, const std::string& host,
                                             bool tries_neighbours, absl::Duration timeout,
                                             absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PORT_CHECK_H_
