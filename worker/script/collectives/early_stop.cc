// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/early_stop.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {

std::optional<uint64_t> EarlyStop::Announced() const {
  return v_.alone() ? std::nullopt : v_.meetings->AnnouncedStop();
}

void EarlyStop::Reach(uint64_t position) {
  at_end_ = position == v_.c.plan.total_steps;
  v_.history.reached = position;
  if (!at_end_ && Announced().value_or(position + 1) <= position) v_.script.JoinFinishing();
}

bool EarlyStop::Follow() {
  if (!Announced().has_value()) return false;
  v_.script.JoinFinishing();
  return true;
}

absl::Status EarlyStop::EndTraining() {
  v_.MarkIdle();
  absl::Status agreed;
  if (!stops()) {
    v_.Reach(v_.c.plan.total_steps, ScriptView::Place::kEvaluated);
  } else if (!v_.alone() && v_.view.spec.exchange.final_average) {
    // Scripts that have seen different steps cannot be expected to decide alike.
    if (v_.history.left_lock_step || v_.declared.rounds || Announced().has_value()) {
      v_.meetings->AnnounceStop(v_.history.reached);
    } else {
      agreed = v_.meetings->AgreeToStop(std::max(kFinalTimeout, v_.step_timeout()));
    }
  }
  if (Announced().has_value()) {
    // The final average then does not expect equally many steps of all.
    if (!v_.no_wait() && !v_.equal_replicas() && v_.exchange != nullptr)
      v_.exchange->stragglers().StopWaiting();
    return absl::OkStatus();
  }
  if (!absl::IsFailedPrecondition(agreed)) return agreed;
  return absl::FailedPreconditionError(absl::StrCat(
      "the script of rank ", v_.view.rank, " called job.finish() before the last step, but ",
      agreed.message(), ": all must stop at the same step, so decide with job.agree()"));
}

}  // namespace gg
