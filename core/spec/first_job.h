// SPDX-License-Identifier: Apache-2.0
//
// A DDP job that `ggctl restart` continues keeps the identity of the job that began the training.
// That id names the working directory, so that paths in the program's saves stay valid.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_FIRST_JOB_H_
#define GOSSIPGRAD_CORE_SPEC_FIRST_JOB_H_

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "core/spec/job_spec.h"

namespace gg {

// `ggctl restart` sets it in spec.script.env.
inline constexpr char kFirstJobVariable[] = "GOSSIPGRAD_FIRST_JOB";

// Returns the id of the job that began this training. A value that is no job's id does not count.
inline std::string FirstJobOf(const JobSpec& spec, const std::string& job_id) {
  const auto found = spec.script.env.find(kFirstJobVariable);
  if (!spec.script.ddp || spec.script.archive.empty() || found == spec.script.env.end())
    return job_id;
  const std::string& id = found->second;
  const bool is_id =
      id.starts_with("j-") && std::all_of(id.begin() + 2, id.end(), absl::ascii_isalnum);
  return is_id ? id : job_id;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_FIRST_JOB_H_
