// SPDX-License-Identifier: Apache-2.0
//
// What the training thread tells about its run while it goes on. The worker's daemon passes it to
// the coordinator. Thread-safety: called from the training thread only; must not block.
#ifndef GOSSIPGRAD_WORKER_TRAIN_REPORTER_H_
#define GOSSIPGRAD_WORKER_TRAIN_REPORTER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "core/schedule/schedule.h"
#include "core/shares.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/health/link_probe.h"

namespace gg {

// What a script has logged, by name.
using NamedNumbers = std::map<std::string, double>;

// Who meets whom follows from it: in step `first_step` of the run the schedule was in round `round`, and in each step since in the next one.
struct Pairing {
  uint64_t seed = 0;  // of the schedule
  uint64_t first_step = 0;
  uint64_t round = 0;
};

// As gossipgrad.v1.Sharing, which is absent where `samples` is 0.
struct Sharing {
  int64_t samples = 0;
  int64_t batch = 0;
  ShareRule rule = {};
  uint64_t held_until = 0;
  bool draws_own_batches = false;
};

struct TrainProgress {
  uint64_t step = 0;              // steps finished
  double epoch = 0;               // with fraction
  double loss = 0;                // of the last step
  double learning_rate = 0;       // of the last step
  double samples_per_second = 0;  // of this worker, smoothed
  // Shares of the loop's time so far, 0..1: spent waiting for partners and neighbours of the sample
  // ring; of that, for the neighbours alone.
  double comm_wait_ratio = 0;
  double ring_wait_ratio = 0;
  uint64_t skipped_exchanges = 0;  // so far
  double partner_distance = -1;    // last one measured; negative = none
  double staleness_steps = -1;     // as ExchangeStats has it
  bool completing = false;         // training is over, final scoring goes on
  // Mean of one of the steps since the last report: without waiting for others; of that, waiting for a batch; waiting for others.
  double step_seconds = 0;
  double step_data_seconds = 0;
  double step_wait_seconds = 0;
  uint32_t measured_steps = 0;  // of those means; 0 for a view's first step, which sets things up
  LinkEstimate link = {};
  double ring_bytes_per_step = 0;
  std::optional<Pairing> pairing = std::nullopt;  // none: the method has no schedule of partners
  Partners partners = {};                         // in the last step, where it has one
  NamedNumbers logged = {};                       // the newest
  double step_uncontended_seconds = 0;            // as gossipgrad.v1.Progress
  double evaluation_ratio = 0;                    // likewise
  double signs_seconds = 0;                       // likewise
  bool has_rare_rows = false;                     // likewise
  Sharing sharing = {};
};

struct EpochSummary {
  uint32_t epoch = 0;     // epochs finished; a last, partial one counts as whole here
  double train_loss = 0;  // mean over the epoch's steps
  bool evaluated = false;
  bool regression = false;  // samples have float targets, so none is correct or wrong
  // Samples of this worker's slice of the test set, by the method's own model (ExchangeStrategy::Model).
  uint64_t test_correct = 0;
  uint64_t test_samples = 0;
  // Since the run began:
  uint64_t step = 0;             // steps finished
  double train_seconds = 0;      // of the training loop, without evaluation
  double wait_seconds = 0;       // of them, waiting for partners and neighbours of the sample ring
  double ring_wait_seconds = 0;  // of those, for the neighbours alone
  uint64_t sent_bytes = 0;       // exchange payload
  uint64_t ring_bytes = 0;       // sent on the sample ring
  double partner_distance = -1;  // last one measured; negative = none
  double test_loss_sum = -1;     // of this epoch, over test_samples; negative = not known
  NamedNumbers logged = {};      // means over this epoch
};

class Reporter {
 public:
  virtual ~Reporter() = default;
  virtual void OnProgress(const TrainProgress& progress) = 0;  // at most about five a second
  virtual void OnEpoch(const EpochSummary& epoch) = 0;
  virtual void OnIncident(const PartnerIncident& incident) = 0;
  // The sample ring fell behind or is over; training goes on with the samples that this worker has.
  virtual void OnRingTrouble(uint64_t step, const absl::Status& why) = 0;
  // The job goes on without a record, which `detail` names with the reason.
  virtual void OnBadRecord(uint64_t step, const std::string& detail) = 0;
  // Something about the data that may spoil the result.
  virtual void OnDataWarning(const std::string& /*detail*/) {}
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_REPORTER_H_
