// SPDX-License-Identifier: Apache-2.0
#include "worker/job/roll_call.h"

#include <algorithm>
#include <cstdint>

#include "core/status.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {

RollCall::RollCall(JobView& here, const JobOrders& orders, Clock& clock, absl::Duration lag)
    : here_(here),
      orders_(orders),
      clock_(clock),
      lag_(lag),
      among_all_(*here.group, clock, "checkpoint barrier", [this] { return GiveUpAt(); }) {}

absl::Time RollCall::GiveUpAt() const {
  const absl::Time away_since = orders_.away_since().value_or(clock_.Now());
  return std::max(begun_, away_since) + orders_.LossPatience() + lag_;
}

absl::Status RollCall::Call() {
  begun_ = clock_.Now();
  // Twice: who comes after the others have given up finds all their messages of the first time.
  for (const uint64_t pass : {kFirstRollCall, kFirstRollCall + 1}) {
    GG_RETURN_IF_ERROR(among_all_.GoRound(
        pass, begun_ + kCheckpointPatience, [] { return Dissemination::Message(); },
        [](const Dissemination::Message&) { return absl::OkStatus(); }));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RollCall::AllHaveCome() {
  if (missed_) return false;
  const absl::Status called = Call();
  if (called.ok()) return true;
  if (!absl::IsUnavailable(called) && !absl::IsDeadlineExceeded(called)) return called;
  // Also where there seems to be a coordinator: it may be frozen, or die before it answers.
  missed_ = true;
  here_.reporter->OnUnmet(LostMembers(*here_.group, clock_), called);
  return false;
}

}  // namespace gg
