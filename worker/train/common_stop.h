// SPDX-License-Identifier: Apache-2.0
//
// Makes the members that stay in a job leave its view after one and the same step, so that the next
// view skips and repeats none. The order to leave finds them up to a few steps apart. They tell each
// other where they are, and those that are behind take the steps that any other has begun.
// Thread-safety: Propose and is_proposed may be called from any thread; the rest is for the job thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_
#define GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "worker/transport/transport.h"

namespace gg {

class CommonStop {
 public:
  // A member that is silent for so long is not waited for, and each leaves where it is.
  static constexpr absl::Duration kTimeout = absl::Seconds(1);

  // `group` must outlive this. `leave` runs on either thread when the step is reached, perhaps more
  // than once, and must only leave a note.
  CommonStop(PeerGroup& group, std::function<void()> leave);

  // Begins the agreement among `staying`, which are ranks of the group with this member's. With
  // `changes_shares`, a hold that is about to end is waited for. Returns at once. A second call
  // gives the agreement up, and leaves.
  void Propose(std::vector<Rank> staying, bool changes_shares);
  bool is_proposed() const;

  // Blocks while the members agree, for kTimeout of silence at most.
  void BeginStep(uint64_t step);
  // `held_until` is as in Stepper::HeldUntil.
  void EndStep(uint64_t held_until);
  // This member takes no more steps, wherever the others are.
  void EndTraining();

 private:
  uint64_t Agree(std::vector<Rank> staying, uint64_t own, const std::stop_token& stop);
  void LeaveIfDue();

  PeerGroup& group_;
  const std::function<void()> leave_;

  mutable Monitor monitor_;  // Guards the rest.
  // Each of these is the number of the step after the last one that it covers.
  uint64_t begun_ = 0;
  uint64_t ended_ = 0;
  uint64_t held_until_ = 0;  // 0 unless that is soon
  std::optional<uint64_t> agreed_;
  absl::Time begun_at_;
  bool is_proposed_ = false;
  std::jthread thread_;  // Last, so that it ends first.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_
