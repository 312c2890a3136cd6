// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/roll_call.h"

#include <algorithm>
#include <cstdint>

#include "core/status.h"

namespace gg {
namespace {

// Above the numbers of all averages (worker/exchange/averager.h), which let what is below them expire.
constexpr uint64_t kRollCallPass = uint64_t{1} << 62;

}  // namespace

RollCall::RollCall(JobView& here, const JobOrders& orders, Clock& clock, absl::Duration lag)
    : reporter_(*here.reporter),
      orders_(orders),
      clock_(clock),
      lag_(lag),
      among_all_(*here.group, clock, "roll call for a checkpoint", [this] { return GiveUpAt(); }) {}

absl::Time RollCall::GiveUpAt() const {
  const absl::Time away_since = orders_.away_since().value_or(clock_.Now());
  return std::max(begun_, away_since) + orders_.LossPatience() + lag_;
}

absl::Status RollCall::Call() {
  begun_ = clock_.Now();
  // Twice: who comes after the others have given up finds all their messages of the first time.
  for (const uint64_t pass : {kRollCallPass, kRollCallPass + 1}) {
    GG_RETURN_IF_ERROR(among_all_.GoRound(
        pass, begun_ + kCheckpointPatience, [] { return Dissemination::Message(); },
        [](const Dissemination::Message&) { return absl::OkStatus(); }));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RollCall::AllHaveCome() {
  if (missed_.ok()) {
    const absl::Status called = Call();
    if (called.ok()) return true;
    const bool missing = absl::IsUnavailable(called) || absl::IsDeadlineExceeded(called);
    if (!missing || !orders_.away_since().has_value()) return called;
    missed_ = Annotate(
        called, "training goes on without checkpoints until the coordinator names the members");
  }
  // Each time: incidents that wait long for a coordinator are dropped.
  reporter_.OnInterruption(missed_);
  return false;
}

}  // namespace gg
