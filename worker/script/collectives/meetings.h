// SPDX-License-Identifier: Apache-2.0
//
// What the scripts of a view do together: exact means, gathers, and stopping early. A meeting is
// numbered by the place in the run at which the script asks for it, so it is the same on all members
// without a message. A member that waits learns from the gossip when another has passed that place.
//
// Its collectives run on Channel::kTrade, so they neither expire the exchange's nor are expired.
// Thread-safety: for the job thread, except Abort.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_MEETINGS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_MEETINGS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/arena/param_arena.h"
#include "worker/collective/blocking_mean.h"
#include "worker/script/collectives/progress_gossip.h"

namespace gg {

class ScriptMeetings {
 public:
  // Places within a step, in their order. The first two follow the epoch that ends before the step.
  enum class Place { kEvaluation, kEvaluated, kBeforeUpdate, kAfterUpdate, kStepped };

  // Borrowed parts must outlive this. Waits end with the error of `may_continue`.
  ScriptMeetings(PeerGroup& group, ProgressGossip& gossip, Clock& clock,
                 std::function<absl::Status()> may_continue);

  void Reach(uint64_t step, Place place);

  // Errors name who is missing. kFailedPrecondition: a member has passed this place without asking
  // for the same. kDeadlineExceeded, kUnavailable: it has not come. Or the status of Abort.

  // Replaces weights and buffers by the members' mean. After an error, a part of them may be.
  absl::Status Average(Device& device, ParamArena& arena, absl::Duration timeout);
  // Likewise for the mean of some `members`, where all have just met. The others must call it too,
  // and return at once.
  absl::Status AverageAmong(const std::vector<Rank>& members, Device& device, ParamArena& arena,
                            absl::Duration timeout);
  // The bytes of all members, by rank.
  absl::StatusOr<std::vector<std::string>> Gather(std::string own, absl::Duration timeout);
  // Likewise, where all members have just met.
  absl::StatusOr<std::vector<std::string>> GatherAtOnce(std::string own, absl::Duration timeout);
  // As Gather, for after the training, when no view follows: it leaves out the members that are lost.
  struct Survivors {
    std::vector<std::string> parts;
    Rank self = 0;  // among them
  };
  absl::StatusOr<Survivors> GatherAmongSurvivors(const std::string& own, absl::Duration timeout);
  // Waits until all members are here. The timeout begins again whenever one of them takes a step.
  // `on_stall` is told once who is missing, if none has taken one for kStallTime.
  static constexpr absl::Duration kStallTime = absl::Minutes(1);
  using OnStall = std::function<void(const std::string&)>;
  absl::Status AwaitAll(absl::Duration timeout, OnStall on_stall = nullptr);
  // Waits until all members have stopped here.
  absl::Status AgreeToStop(absl::Duration timeout);

  // Whether a meeting that has failed with this error may succeed in another view.
  bool IsInterruption(const absl::Status& error);
  // This member moves on without a meeting, but the others must not take that for its script's fault.
  void AnnounceInterruption();

  // Stopping without an agreement: this member comes to no more meetings, and asks the others to
  // take no step from `step` on.
  void AnnounceStop(uint64_t step);
  // The first such step of any member, as far as it is known here.
  std::optional<uint64_t> AnnouncedStop() const;

  // After the final average, all members are at one place again, wherever they have stopped.
  void EndTraining();
  // This member's script has exited, so the others need not wait for it.
  void AnnounceExit();
  // Whether the link to a member has broken without that. Takes a tenth of a second.
  bool IsLost(Rank rank);

  void Abort(const absl::Status& why) { mean_.Abort(why); }

 private:
  void MoveTo(uint64_t meeting);
  void Leave(const absl::Status& outcome);
  // The timeout applies to silence if `while_others_move`.
  absl::Status Barrier(uint64_t pass, absl::Duration timeout, bool while_others_move = false,
                       OnStall on_stall = nullptr);
  std::string MembersBehind() const;
  bool AnyIsInterrupted() const;
  absl::Status CheckNotAborted();
  absl::StatusOr<Survivors> GatherInPairs(const std::string& own, absl::Duration timeout);
  absl::Status Assemble(absl::Duration timeout);
  absl::Status CheckAllCanCome(uint64_t slack);  // the meetings that a member may be ahead
  absl::Status Mean(PeerGroup& group, Device& device, ParamArena& arena, absl::Duration timeout);

  const std::shared_ptr<PeerGroup> group_;
  ProgressGossip& gossip_;
  Clock& clock_;
  const std::function<absl::Status()> may_continue_;
  uint64_t meeting_ = 0;       // the next one that this member can come to
  bool has_fallback_ = false;  // the present meeting ends once any member is interrupted
  std::vector<std::shared_ptr<PeerGroup>> subgroups_;  // which a failed mean may still use
  BlockingMean mean_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_MEETINGS_H_
