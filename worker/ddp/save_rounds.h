// SPDX-License-Identifier: Apache-2.0
//
// Lets the members of a DDP job tell each other, round after round, what state their files are in.
// Thread-safety: thread-compatible. It uses Channel::kTrade (trade_steps.h).
#ifndef GOSSIPGRAD_WORKER_DDP_SAVE_ROUNDS_H_
#define GOSSIPGRAD_WORKER_DDP_SAVE_ROUNDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "worker/transport/transport.h"

namespace gg {

// A member sets the bits that hold for it. A round returns those that any member has set.
struct SaveBits {
  enum : uint32_t {
    kIncomplete = 1 << 0,  // Its files must not be copied now.
    kChanged = 1 << 1,     // They differ from the last checkpoint.
    kWriting = 1 << 2,     // A signal now would tear a save.
    kUsual =
        1 << 3,  // It has written files that its earlier saves had too, and no step has followed.
    kSkipped = 1 << 4,           // It had a part in the last save, and has written nothing since.
    kBusy = 1 << 5,              // It copies or uploads.
    kRunning = 1 << 6,           // Its program has not ended.
    kUnsuccessful = 1 << 7,      // Its program has ended, and had failed or was stopped.
    kDoubtful = 1 << 8,          // Its program has ended, and its files may be torn.
    kChangedElsewhere = 1 << 9,  // As kChanged, but never set by rank 0.
    kSaved = 1 << 10,  // It has changed its checkpoint directory, and not only its output.
  };

  // Returns whether some members have written their part of a save, and others have not.
  static bool LacksParts(uint32_t bits) { return (bits & kUsual) != 0 && (bits & kSkipped) != 0; }
};

class SaveRounds {
 public:
  using MayContinue = absl::FunctionRef<absl::Status()>;

  // `group` outlives this, and is null in a job of one worker.
  explicit SaveRounds(PeerGroup* group) : group_(group) {}

  // Every member must make the same calls. They wait until a member is lost or `may_continue` fails.
  absl::StatusOr<std::vector<std::string>> Gather(std::string own, MayContinue may_continue);
  struct Round {
    uint32_t bits = 0;
    std::vector<std::string> news;  // By rank.
  };
  // News are pieces that begin with a sign and end with a zero byte. Each reader takes its own.
  absl::StatusOr<Round> Combine(uint32_t own, const std::string& news, MayContinue may_continue);

 private:
  PeerGroup* const group_;
  uint64_t passes_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_SAVE_ROUNDS_H_
