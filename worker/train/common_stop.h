// SPDX-License-Identifier: Apache-2.0
//
// Makes the members that stay in a job leave its view after one and the same step, so that the next
// view skips and repeats none. The order to leave finds them up to a few steps apart. They tell each
// other where they are, and those that are behind take the steps that any other has begun. If that
// would take long, as for a member that alone has evaluated, each leaves where it is.
// Thread-safety: Propose and is_proposed may be called from any thread; the rest is for the job thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_
#define GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_

#include <cstdint>
#include <functional>
#include <limits>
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

  // Blocks while the members agree, for kTimeout of silence at most. In both calls, `held_until` is
  // as in Stepper::HeldUntil.
  void BeginStep(uint64_t step, uint64_t held_until);
  void EndStep(uint64_t held_until);
  // This member takes no more steps, wherever the others are.
  void EndTraining();

 private:
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  // The range of the steps before which a member can leave.
  struct Offer {
    uint64_t least = 0;
    uint64_t most = kNever;
  };

  Offer OwnOffer(bool changes_shares) const;  // With the lock held.
  uint64_t Agree(std::vector<Rank> staying, Offer own, const std::stop_token& stop);
  void LeaveIfDue();

  PeerGroup& group_;
  const std::function<void()> leave_;

  mutable Monitor monitor_;  // Guards the rest.
  // Each of these is the number of the step after the last one that it covers.
  uint64_t begun_ = 0;
  uint64_t ended_ = 0;
  uint64_t held_until_ = 0;
  std::optional<uint64_t> agreed_;
  absl::Time begun_at_;
  absl::Duration last_step_ = absl::InfiniteDuration();  // until one has ended
  bool is_proposed_ = false;
  std::jthread thread_;  // Last, so that it ends first.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_COMMON_STOP_H_
