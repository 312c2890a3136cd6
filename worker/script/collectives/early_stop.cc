// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/early_stop.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {

std::optional<uint64_t> EarlyStop::Announced() const {
  return shared_.alone() ? std::nullopt : shared_.meetings->AnnouncedStop();
}

void EarlyStop::Reach(uint64_t position) {
  at_end_ = position == shared_.context.plan.total_steps;
  shared_.history.reached = position;
  if (!at_end_ && Announced().value_or(position + 1) <= position) shared_.script.JoinFinishing();
}

bool EarlyStop::Follow() {
  if (!Announced().has_value()) return false;
  shared_.script.JoinFinishing();
  return true;
}

absl::Status EarlyStop::EndTraining() {
  shared_.MarkIdle();
  absl::Status agreed;
  if (!stops()) {
    shared_.Reach(shared_.context.plan.total_steps, ScriptView::Place::kEvaluated);
  } else if (!shared_.alone() && shared_.view.spec.exchange.final_average) {
    if (shared_.declared.rounds || Announced().has_value()) {
      shared_.meetings->AnnounceStop(shared_.history.reached);
    } else {
      agreed = shared_.meetings->AgreeToStop(std::max(kFinalTimeout, shared_.step_timeout()));
    }
  }
  if (Announced().has_value()) {
    // The final average then does not expect equally many steps of all. That of sign-mean never
    // does, and it travels over the very links that StopWaiting would end.
    const bool counts_steps =
        !shared_.equal_replicas() && !shared_.view.exchange.algorithm->sends_signs;
    if (counts_steps && shared_.exchange != nullptr) shared_.exchange->stragglers().StopWaiting();
    return absl::OkStatus();
  }
  if (!absl::IsFailedPrecondition(agreed)) return agreed;
  return absl::FailedPreconditionError(absl::StrCat(
      "the script of rank ", shared_.view.rank, " called job.finish() before the last step, but ",
      agreed.message(), ": all must stop at the same step, so decide with job.agree()"));
}

}  // namespace gg
