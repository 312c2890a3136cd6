// SPDX-License-Identifier: Apache-2.0
#include "worker/collective/blocking_mean.h"

#include <algorithm>
#include <utility>

#include "core/status.h"

namespace gg {

absl::StatusOr<Flat> BlockingMean::Prepare(Device& device, PeerGroup& group, size_t count) {
  device_ = &device;
  group_ = &group;
  if (memory_.values != nullptr && program_->count == count) {
    std::ranges::fill(memory_.values->floats(), 0.0f);
  } else {
    Release();
    GG_ASSIGN_OR_RETURN(program_,
                        CompileCollective(CollectiveOp::kMean, CollectiveAlgorithm::kRing,
                                          group.view().size(), group.self(), count, count));
    // Not AllocateCollective: averages are too rare to register a whole model for RDMA.
    GG_ASSIGN_OR_RETURN(memory_.landing,
                        device.AllocateShared((program_->longest_piece + 1) * sizeof(float)));
    GG_ASSIGN_OR_RETURN(memory_.values, device.AllocateShared(count * sizeof(float)));
  }
  return memory_.values->floats().subspan(0, count);
}

BlockingMean::Outcome BlockingMean::Run(Clock& clock, uint64_t number, absl::Time deadline,
                                        WaitWhile wait, uint32_t piece) {
  std::shared_ptr<const CollectiveProgram> program = program_;
  if (piece > 0) {
    // A phase of a mean is one message, so the rest of its tags are free.
    const auto renumbered = std::make_shared<CollectiveProgram>(*program_);
    for (CollectivePiece& message : renumbered->pieces) message.block += piece;
    program = renumbered;
  }
  // Drops what collectives that failed on some workers have left behind.
  group_->Expire(Channel::kCollective, number);
  const auto run = CollectiveRun::Make(*device_, FloatLink::Create(*group_, {}), clock, program,
                                       number, std::move(memory_));
  {
    MutexLock lock(&mu_);
    running_ = run;
    run->Abort(aborted_);
  }
  const absl::Status status = run->Await(deadline, wait);
  // After a failure the transport may still have the memory.
  if (status.ok()) memory_ = run->TakeMemory();
  MutexLock lock(&mu_);
  running_ = nullptr;
  return {status, run->missing(), run->traffic()};
}

void BlockingMean::Abort(const absl::Status& why) {
  MutexLock lock(&mu_);
  aborted_.Update(why);
  // Under the lock, so that Run does not return, and the group go, while receives are cancelled.
  if (running_ != nullptr) running_->Abort(aborted_);
}

absl::Status BlockingMean::aborted() {
  MutexLock lock(&mu_);
  return aborted_;
}

}  // namespace gg
