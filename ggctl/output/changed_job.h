// SPDX-License-Identifier: Apache-2.0
//
// What verbs that change a job print of it. Thread-safety: as Session.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_CHANGED_JOB_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_CHANGED_JOB_H_

#include <string>

#include "ggctl/client/session.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// In the form `output` (json, yaml, name), or for people "job/NAME `what`"; nothing where `what` is "".
void ShowChanged(Session& session, const gossipgrad::v1::Job& job, const std::string& what,
                 const std::string& output);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_CHANGED_JOB_H_
