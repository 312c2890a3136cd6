// SPDX-License-Identifier: Apache-2.0
//
// What the views show of an unchanged DDP program. It has no epochs and no partners, and only a
// Trainer reports its length. web/page/ddp.js does the same for the page.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DDP_JOB_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DDP_JOB_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

inline bool RunsDdp(const gossipgrad::v1::Job& job) {
  return job.spec().script().ddp();
}

// Returns whether the job can have a progress bar and an ETA.
inline bool HasKnownLength(const gossipgrad::v1::Job& job) {
  return !RunsDdp(job) || job.progress().total_steps() > 0;
}

// Returns the newest checkpoint that all workers have completed, or null.
const gossipgrad::v1::Checkpoint* LastKeptSave(const gossipgrad::v1::Job& job);

// Returns the names and values of the gradients' bits, the last kept save and the lost steps, as
// far as they are known. Other kinds of job have none.
std::vector<std::pair<std::string, std::string>> DdpFacts(const gossipgrad::v1::Job& job,
                                                          absl::Time now);

// Says when the program stops for a drain, a resize or a pause: "at its next save, ...".
std::string WhenDdpStops(const gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DDP_JOB_H_
