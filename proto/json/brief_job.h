// SPDX-License-Identifier: Apache-2.0
//
// Jobs that do not list all their members (GetJobRequest in job_service.proto).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_BRIEF_JOB_H_
#define GOSSIPGRAD_PROTO_JSON_BRIEF_JOB_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Up to this many workers, views show all of them.
inline constexpr size_t kMaxWorkersInFull = 64;

inline constexpr char kMembersOmitted[] = "MembersOmitted";  // type of the condition

// Does nothing for 0.
void SetOmittedMembers(size_t count, gossipgrad::v1::Job* job);
size_t OmittedMembers(const gossipgrad::v1::Job& job);

// The complete list for a brief one. `get` fetches each large job by its id, so that no single
// message has to hold them all. Skips jobs that were deleted meanwhile; other errors are `get`'s.
absl::StatusOr<std::vector<gossipgrad::v1::Job>> CompleteJobs(
    absl::StatusOr<std::vector<gossipgrad::v1::Job>> brief,
    absl::FunctionRef<absl::StatusOr<gossipgrad::v1::Job>(const std::string&)> get);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_BRIEF_JOB_H_
