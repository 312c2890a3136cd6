// SPDX-License-Identifier: Apache-2.0
//
// Where the durable events of the cluster live. One coordinator per store.
// To add a store: implement this, add it to tests/conformance/store.
// Thread-safety: thread-compatible; owned by the coordinator's loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_STORE_JOB_STORE_H_
#define GOSSIPGRAD_COORDINATOR_STORE_JOB_STORE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "coordinator/state/event.h"

namespace gg {

// A job's history as coordinator/history encodes it.
struct KeptHistory {
  std::string job_id;
  std::string bytes;
};

// A copy of a store's file that is made and read piece by piece, while the store goes on being written. It is the store as it was at one
// moment between two calls of Next. Belongs to the store's thread, and ends before the store.
class StoreCopy {
 public:
  virtual ~StoreCopy() = default;
  // Does a bounded piece of the work. The next bytes of the file, "" while it is still being made, nothing after the last.
  // Errors as of JobStore::Append; they end the copy.
  virtual absl::StatusOr<std::optional<std::string>> Next() = 0;
};

class JobStore {
 public:
  virtual ~JobStore() = default;

  // All of the events or none; durable when OK: they survive the death of the process and of the
  // machine; MembersReached by itself need not survive that of the machine, nor MemberFinished from rank 64 on.
  // JobForgotten drops the job's earlier events and earlier JobForgotten events,
  // MembersReached the job's earlier one.
  // kInvalidArgument: a volatile event. kUnavailable, kResourceExhausted (disk full): nothing was
  // written, try again. kDataLoss: the store is damaged.
  virtual absl::Status Append(absl::Span<const Event> events) = 0;

  // Calls `visit` with each event in the order of Append; its first error ends the replay and is
  // returned. kDataLoss: an event cannot be read (the message says which). kFailedPrecondition:
  // written by a newer version.
  virtual absl::Status Replay(absl::FunctionRef<absl::Status(const Event&)> visit) = 0;

  // All of them or none, each in the place of its job's earlier one; JobForgotten drops them with the job. Errors as Append.
  virtual absl::Status KeepHistories(absl::Span<const KeptHistory> histories) = 0;
  // Bytes as they were kept; "" = none are.
  virtual absl::StatusOr<std::string> ReadHistory(absl::string_view job_id) = 0;

  // Whether Append would work again, found out by writing something durable that leaves no trace.
  // Errors as Append. May take as long as an Append.
  virtual absl::Status Probe() = 0;

  // kFailedPrecondition: the store has no file. Else errors as Append.
  virtual absl::StatusOr<std::unique_ptr<StoreCopy>> BeginCopy() {
    return absl::FailedPreconditionError(
        "the coordinator keeps its jobs in memory, so there is nothing to snapshot: start it with "
        "--store FILE");
  }

  // Size on disk (or in memory), for the metric.
  virtual int64_t Bytes() const = 0;
  // For messages: the file's path or "memory".
  virtual absl::string_view name() const = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STORE_JOB_STORE_H_
