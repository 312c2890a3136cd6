// SPDX-License-Identifier: Apache-2.0
//
// When parameters or gradients are exchanged, and when each block is updated. A strategy is driven
// by the hooks of the training loop and owns the decision when the optimizer may touch a block. To
// add an algorithm: a row in core/spec/exchange/algorithms.cc, and a class with its line in
// algorithms/registry.cc.
//
// The loop calls Enter(), and then promises this order for every step:
//   BeginStep(t), BlockNeeded(b) for every block (first layer first), GradientReady(b) for every
//   block (last layer first), EndStep(t); Settle() at any point between EndStep and the next
//   BeginStep, or before a step's first GradientReady; MarkIdle() between steps;
//   AverageReplicas() at the end, also where there was no step.
// Steps count from 0 in each view.
// A lost or late partner degrades one exchange, never the job: every wait ends at its deadline and
// is counted with the partner's name.
//
// Thread-safety: thread-compatible, except Abort and StopWaiting; owned by the training thread.
// Callbacks of the transport only flag completion.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_EXCHANGE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_EXCHANGE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/incident.h"
#include "core/metrics/sink.h"
#include "core/schedule/schedule.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"
#include "worker/exchange/messaging/fragments.h"
#include "worker/transport/transport.h"

namespace gg {

class MessageCodec;
class SignReplica;
struct Parcel;
namespace fresh {
class Replica;
}

// Whom a step's exchange was with, in which round of the schedule (rounds.h).
struct Meeting {
  uint64_t round = 0;
  Partners partners;
};

// What one step's exchange cost. Durations are wall time of the training thread.
struct ExchangeStats {
  uint64_t messages_sent = 0;
  uint64_t bytes_sent = 0;
  uint64_t exchanges_done = 0;     // units mixed
  uint64_t exchanges_skipped = 0;  // units that went on without their partner
  absl::Duration waited;           // stood still for a partner
  absl::Duration mixed;            // spent on snapshots and mixing
  // Norm of own minus partner's weights (gradients, where those are exchanged); where a worker meets the
  // mean or the centre of all, mean_distance.h. Measured every few steps, else -1.
  double partner_distance = -1;
  // Of the last message that was mixed: own steps between taking the snapshot and mixing the partner's with it. -1 = none was, or the
  // method waits for all.
  double staleness_steps = -1;
  std::optional<Meeting> met = std::nullopt;  // none: the method has no schedule of partners

  ExchangeStats& operator+=(const ExchangeStats& other);
};

// A partner did not keep its deadline, or is gone.
struct PartnerIncident {
  uint64_t step;
  Rank partner;
  std::string worker_id;
  IncidentKind reason;
  std::string detail;  // a sentence
};

struct ExchangeContext {
  ExchangeSpec spec;
  uint64_t seed = 0;
  Device* device = nullptr;
  // What the exchange does with the arena happens in this order, and so must the updates.
  Stream* stream = nullptr;
  // Where the network computes, if that is another stream: then each waits for the other by events (stream_order.h).
  Stream* network_stream = nullptr;
  ParamArena* arena = nullptr;
  // Gives view and rank; may be null when the view has one member. Must end its operations (be
  // destroyed) before the device is: buffers lent to it live until their Done.
  PeerGroup* group = nullptr;
  int size = 1;
  Rank rank = 0;
  Clock* clock = nullptr;
  MetricSink* metrics = nullptr;
  uint64_t steps_per_epoch = 1;
  uint64_t steps_before =
      0;  // of earlier views, equal on all: periods that outlast a view count them
  // Of this replica in every mean over all workers, relative to the others'; they add up to `size`.
  double weight = 1;
  std::string transport;  // name of what `group` runs over, for the metrics
  // Of sign-mean, from the view before. Null: a new one is made on the host.
  std::shared_ptr<SignReplica> sign_replica;
  // If set, gossip-grad mixes the replica through the codecs that it makes, and not in the arena.
  std::function<absl::StatusOr<std::shared_ptr<MessageCodec>>(const std::vector<Parcel>&,
                                                              const std::string& encoding)>
      make_codec;
  // Likewise, with fresh partners.
  std::shared_ptr<fresh::Replica> fresh_replica;
  size_t note_bytes = 0;  // of StepMixing::notes
  // The replica's owner calls StepMixing::AfterUpdate in every step.
  bool mixes_on_request = false;
  // Applies the optimizer to one block with the rate of `step`, which may be the step before the
  // current one: with gradients exchanged layer by layer, the update waits for the partner until
  // the block is next needed.
  absl::AnyInvocable<absl::Status(BlockIndex, uint64_t step)> update;
  // The same for `count` floats from `offset` of the arenas on, wherever blocks begin.
  absl::AnyInvocable<absl::Status(size_t offset, size_t count, uint64_t step)> update_range;
  // `point` holds a copy of the weights from `offset` of the arena on, last updated with the rate of `step`, and
  // becomes the model that they are ahead of (Optimizer::TakeBackLookAhead). Null: they are the model.
  absl::AnyInvocable<absl::Status(size_t offset, uint64_t step, Flat point)> take_back_look_ahead;
  // Optimizer::SetNoiseShare, for the next updates. It may be null.
  absl::AnyInvocable<void(double)> set_noise_share = nullptr;
  // Told once per incident; must not block.
  absl::AnyInvocable<void(const PartnerIncident&)> on_incident;

  ExchangePlan plan() const { return PlanOf(spec, size); }
};

// How an algorithm in lock step keeps idle or absent workers from holding up the others
// (worker/exchange/README.md#waiting-for-a-partner). The base class does nothing.
class StragglerControl {
 public:
  virtual ~StragglerControl() = default;

  // Between steps: this worker turns to something that may take long (the sample shuffle, an
  // evaluation, the end). Partners need not wait for it until its next BeginStep. Idempotent.
  virtual void MarkIdle() {}
  // After MarkIdle: the others have done exactly the same steps as this worker.
  virtual void AllMet() {}
  // The view ends after the current step and partners may have left it, so they are no longer
  // waited for. Not for ExchangePlan::waits_for_all, which needs Abort. From any thread; idempotent.
  virtual void StopWaiting() {}

  // Rounds of the partner schedule skipped so far, and a lower bound for that from the next
  // BeginStep on. For workers that must keep pace with each other.
  virtual uint64_t skipped_rounds() const { return 0; }
  virtual void SkipRounds(uint64_t /*at_least*/) {}
};

// Lets the owner of a replica that is one block, as a script's is, say when a step's mixes land.
// The calls come between BeginStep and GradientReady. Only AfterUpdate changes the weights,
// except that sign-mean makes up for a missing mix in EndStep.
class StepMixing {
 public:
  virtual ~StepMixing() = default;

  // Before BeginStep: bits that travel with the weights of fresh partners, note_bytes at most.
  virtual void SetNotes(absl::string_view /*notes*/) {}
  // After BeforeUpdate: the union of these bits with the partners'.
  virtual absl::string_view notes() { return ""; }

  // While the owner computes: sends what has come from one partner on to the next, without a wait.
  virtual absl::Status PassOnArrivals() { return absl::OkStatus(); }
  virtual bool HasMoreToPassOn() const { return false; }
  // Runs `action`, which may wait for other members. Those need not wait for this one's update.
  virtual void WhileAway(absl::FunctionRef<void()> action) { action(); }

  // Mixes the optimizer's moments. Idempotent.
  virtual absl::Status BeforeUpdate() { return absl::OkStatus(); }
  // Serves the partners, and mixes the weights if it `mixes`. Once in a step.
  virtual absl::Status AfterUpdate(bool mixes) = 0;
};

// What of a replica is up to date, where the members have split the model among them.
struct WholeParts {
  bool weights = true;
  bool optimizer_state = true;
};

class ExchangeStrategy {
 public:
  virtual ~ExchangeStrategy() = default;

  // All members call it before a view's first step, and again before the first after Unite, since
  // a script may have edited the weights. `timeout` is on silence.
  virtual absl::Status Enter(absl::Duration /*timeout*/) { return absl::OkStatus(); }

  virtual absl::Status BeginStep(uint64_t step) = 0;
  virtual absl::Status BlockNeeded(BlockIndex block) = 0;
  virtual absl::Status GradientReady(BlockIndex block) = 0;
  virtual absl::StatusOr<ExchangeStats> EndStep(uint64_t step) = 0;

  // Completes what the last step left open, so that arena().weights() is this replica's model.
  // Idempotent.
  virtual absl::StatusOr<ExchangeStats> Settle() = 0;

  // Where all members have met between two steps: gives their weights and buffers the same bits,
  // nearly those of the mean. False: the algorithm knows no cheaper way than an exact mean.
  virtual absl::StatusOr<bool> Unite() { return false; }

  // The algorithm's current result, as far as this worker knows it without asking: the centre of
  // easgd. Empty: arena().weights(). After the first BeginStep; valid until the next call.
  virtual ConstFlat Model() { return {}; }

  // After the last Settle(): replaces weights, optimizer state and buffers by their exact average
  // over all workers. Returns the distance sqrt(sum (w_own - w_average)^2) of this replica; with
  // one worker nothing changes and it is 0. kDeadlineExceeded / kUnavailable name the missing rank;
  // the weights are then the replica's own. Algorithms whose workers end at different times take
  // the time until `deadline` as the heartbeat timeout, and as much again for the average itself.
  virtual absl::StatusOr<double> AverageReplicas(absl::Time deadline) = 0;

  // Where members split the model: collects the others' slices. After Settle(); all members call it.
  virtual absl::Status GatherState() { return absl::OkStatus(); }
  // Likewise, once, where a view ends without agreement; works after Abort, and cannot be aborted.
  // Aborts the step on the other members of the group. Slices travel if one of them `continues`.
  virtual WholeParts GatherOnLeaving(bool /*continues*/) { return {}; }

  // Unblocks a waiting training thread with `why`. May be called from any thread; idempotent.
  virtual void Abort(absl::Status why) = 0;

  // Lives as long as this strategy. May be called from any thread.
  virtual StragglerControl& stragglers() { return no_stragglers_; }

  // Null unless the strategy can mix a replica of one block on request. Lives as long as it.
  virtual StepMixing* step_mixing() { return nullptr; }

 private:
  StragglerControl no_stragglers_;
};

// kInvalidArgument: unknown algorithm, payload, overlap or schedule, or a size the schedule cannot
// serve; all messages list what is possible.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeExchange(ExchangeContext context);

// What a user should know before `size` workers train `steps` steps with this spec; a sentence each,
// none when all is well.
std::vector<std::string> ExchangeWarnings(const ExchangeSpec& spec, int size, uint64_t steps);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_EXCHANGE_H_
