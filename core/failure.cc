// SPDX-License-Identifier: Apache-2.0
#include "core/failure.h"

#include "absl/strings/match.h"

namespace gg {

FailureCause CauseOfCode(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kUnimplemented:
    case absl::StatusCode::kInternal:  // The training has diverged.
    case absl::StatusCode::kDataLoss:  // The next owner of the shard would read that record too.
      return FailureCause::kJob;
    case absl::StatusCode::kNotFound:
      return FailureCause::kMissingFile;
    case absl::StatusCode::kPermissionDenied:
      return FailureCause::kDenied;
    case absl::StatusCode::kResourceExhausted:
      return FailureCause::kNoRoom;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return FailureCause::kPeer;
    default:
      return FailureCause::kOther;
  }
}

FailureCause CauseOfProgramEnd(FailureCause cause, absl::string_view error) {
  if (!absl::StrContains(error, " by peer") && !absl::StrContains(error, "remote process exited"))
    return cause;
  if (cause == FailureCause::kProgram) return FailureCause::kProgramPeer;
  return cause == FailureCause::kOther ? FailureCause::kPeer : cause;
}

}  // namespace gg
