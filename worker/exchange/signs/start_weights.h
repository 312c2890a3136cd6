// SPDX-License-Identifier: Apache-2.0
//
// A copy, on the host, of the weights before a job's first step. They are equal on all members, so a
// job that changes to sign-mean within a few steps can take them as its anchor. That saves the exact
// mean of the whole model. If a member has no copy, or another, SignAnchors finds that and averages.
// Errors are those of the device or the script.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_START_WEIGHTS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_START_WEIGHTS_H_

#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "worker/exchange/signs/replica.h"

namespace gg {

class StartWeights {
 public:
  // Copies the arena's weights. `device` and `arena` must outlive the result.
  static absl::StatusOr<StartWeights> Copy(Device& device, Stream& stream, ParamArena& arena);

  // Makes the copy the anchor of `replica`. The weights keep their values, so what they have
  // learned since is their lead.
  absl::Status MakeAnchor(Stream& stream, SignReplica& replica);

 private:
  StartWeights(Device& device, Flat live, std::unique_ptr<Buffer> copy)
      : device_(&device), live_(live), copy_(std::move(copy)) {}

  absl::Status SwapWithWeights(Stream& stream);
  absl::Status ForEachPiece(Stream& stream,
                            absl::FunctionRef<absl::Status(Flat live, Flat copy)> visit);

  Device* device_;
  Flat live_;
  std::unique_ptr<Buffer> copy_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_START_WEIGHTS_H_
