// SPDX-License-Identifier: Apache-2.0
//
// What follows from an algorithm's row, the job's settings and the number of workers.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_PLAN_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_PLAN_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/job_spec.h"

namespace gg {

enum class Payload { kGradients, kWeights, kWeightsAndMomentum };

enum class OverlapMode {
  kNone,       // exchanged at the end of the step, which waits for it
  kLayerwise,  // sent as soon as a bucket is ready, waited for where it is next needed
  kStep,       // sent in one step, mixed in the next as a difference of snapshots
};

// Encodings index the values of a message in 32 bits; this limit keeps it below 4 GiB.
inline constexpr uint64_t kMaxMessageValues = 1'000'000'000;

struct ExchangePlan {
  const Algorithm* algorithm = nullptr;  // never null in a result
  Payload payload = Payload::kWeights;
  OverlapMode overlap = OverlapMode::kNone;
  int64_t period = 0;     // steps between exchanges; 0 = the algorithm has none
  int64_t fragments = 1;  // the job's, or more to keep a message within kMaxMessageValues
  // That an exchange mixes with, in turn. Unless they are fresh, the first follows `overlap`, and
  // the step waits for the others after its update.
  int64_t partners = 1;
  // The workers that mix their weights, their optimizer's moments and the update of a step before
  // the next step begins: all, or 0.
  int64_t fresh_workers = 0;
  double steps_per_exchange = 1;
  // Steps between two mixes of a weight; 0 unless they are gossiped without an outer optimizer,
  // or travel as signs.
  double mix_steps = 0;
  double models_per_exchange = 0;  // copies of the weights that one worker sends

  bool has_schedule = false;
  bool grouped = false;             // an all-reduce within groups, and the algorithm between them
  bool waits_for_all = false;       // so a step is aborted when a member is lost
  bool asynchronous = false;        // workers are at different steps
  bool identical_replicas = false;  // after every step
  bool partner_gradients = false;   // gradients go to one partner, so replicas drift apart
  bool may_stream = false;          // models can go to one partner a fragment at a time
  bool streams = false;             // the job's settings ask for that
  bool outer_step_follows = false;  // each exchange with a partner (NoLoCo)
  bool sends_during_backward = false;
};

// For any spec, valid or not. `workers` >= 1; `parameters` may be 0 if it is not known.
ExchangePlan PlanOf(const ExchangeSpec& exchange, int64_t workers = 2, uint64_t parameters = 0);

// The plan of one view. kInvalidArgument: all that is wrong with the tuned exchange settings, in
// the words of Validate.
absl::StatusOr<ExchangePlan> ResolveExchange(const JobSpec& spec, const ExchangeTuning& tuning,
                                             int64_t workers, uint64_t parameters = 0);

// The number of workers whose all-reduce Adam matches in step size (python/README.md#adam).
double WorkersToMatch(const ExchangePlan& plan, int64_t workers);
// The same for an Adam whose moments are not mixed. `mix_steps` is the plan's.
double WorkersToMatch(double mix_steps, int64_t workers);

// Whether `tune` must leave this one of kTunableFields alone.
bool IsFixed(const ExchangeSpec& exchange, absl::string_view field);
// Whether no field is fixed but, possibly, the payload.
bool FixesOnlyPayload(const ExchangeSpec& exchange);

// The job as a view with this tuning runs it.
JobSpec Tuned(JobSpec spec, const ExchangeTuning& tuning);
// Whether the job may divide its samples by speed (ExchangeTuning::shares).
bool MayShareBySpeed(const JobSpec& spec);
// The rest of "tune: auto cannot act ..."; empty if it could.
absl::string_view TuningObstacle(const JobSpec& spec);
inline bool IsTunable(const JobSpec& spec) {
  return spec.exchange.tune == "auto" && TuningObstacle(spec).empty();
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_PLAN_H_
