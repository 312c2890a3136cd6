// SPDX-License-Identifier: Apache-2.0
//
// From the results of steps to a throttled progress report with a smoothed rate.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_PROGRESS_METER_H_
#define GOSSIPGRAD_WORKER_TRAIN_PROGRESS_METER_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "absl/time/time.h"
#include "core/clock.h"
#include "worker/exchange/exchange.h"
#include "worker/train/phase_timer.h"
#include "worker/train/reporter.h"

namespace gg {

class ProgressMeter {
 public:
  // Clock and reporter must outlive the meter. `last_step` is reported whatever the throttle says. `seed`: of the exchange.
  // `paused`, `core_wait`: as in TrainerContext.
  ProgressMeter(Clock& clock, Reporter& reporter, uint64_t last_step, int64_t batch_size,
                uint64_t seed, std::function<absl::Duration()> paused = nullptr,
                std::function<absl::Duration()> core_wait = nullptr)
      : clock_(clock),
        reporter_(reporter),
        last_step_(last_step),
        batch_size_(batch_size),
        seed_(seed),
        paused_(std::move(paused)),
        core_wait_(std::move(core_wait)) {}

  // Reports carry what `logged` holds at their time. It may be null, and must outlive the reports.
  void Show(const NamedNumbers* logged) { logged_ = logged; }

  // Before the first step: what `phases` holds was spent in earlier views.
  void Begin(const PhaseTimer& phases);

  // For the next reports.
  void SetLink(const LinkEstimate& link, double ring_bytes_per_step) {
    progress_.link = link;
    progress_.ring_bytes_per_step = ring_bytes_per_step;
  }
  void SetSignsSeconds(double seconds) { progress_.signs_seconds = seconds; }
  void SetSharing(const Sharing& sharing) { progress_.sharing = sharing; }
  void SetHasRareRows(bool has) { progress_.has_rare_rows = has; }
  const TrainProgress& last() const { return progress_; }

  // `totals` are those of the run so far.
  void AfterStep(uint64_t finished, double epoch, double loss, double rate,
                 const ExchangeStats& totals, double partner_distance, const PhaseTimer& phases);

  // The last report again, now as completing.
  void Completing(const PhaseTimer& phases);

 private:
  // Since the last time.
  void MeasureSteps(const PhaseTimer& phases);
  // In `step`, counted from 0.
  void NoteMeeting(uint64_t step, const Meeting& met);

  Clock& clock_;
  Reporter& reporter_;
  const uint64_t last_step_;
  const int64_t batch_size_;
  const uint64_t seed_;
  const std::function<absl::Duration()> paused_, core_wait_;
  TrainProgress progress_;
  const NamedNumbers* logged_ = nullptr;
  bool any_ = false;  // something was reported
  absl::Time reported_at_;
  uint64_t view_steps_ = 0;
  // Done since MeasureSteps, and what had been counted then. The loop's time leaves evaluation out.
  uint32_t steps_ = 0;
  absl::Duration measured_wall_, measured_wait_, measured_data_, measured_pause_;
  absl::Duration measured_core_wait_, measured_loading_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_PROGRESS_METER_H_
