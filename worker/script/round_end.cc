// SPDX-License-Identifier: Apache-2.0
#include "worker/script/round_end.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

// Means that take a quarter of the time are worth a warning, once they have cost this much.
constexpr absl::Duration kCostlyAveraging = absl::Seconds(30);

// The first byte of a member's part says where its script is.
constexpr char kInGather = 'g', kInNext = 'n', kInFinish = 'f';

}  // namespace

absl::Status RoundEnd::Run() {
  const uint64_t epoch = reader_.epoch();
  if (ended_ == epoch) return absl::OkStatus();
  shared_.MarkIdle();
  shared_.Reach(reader_.end_of_epoch(), ScriptView::Place::kEvaluation);
  const absl::Time arrived = shared_.view.clock->Now();
  const absl::Status averaged = Average();
  shared_.context.phases->AddWaitBetweenSteps(shared_.view.clock->Now() - arrived);
  if (!averaged.ok()) {
    // A member that has stopped inside the round does not come.
    return absl::IsFailedPrecondition(averaged) && stop_.Follow() ? absl::OkStatus() : averaged;
  }
  reader_.AllHaveReached(ReadMark(epoch, std::numeric_limits<uint32_t>::max()));
  stop_.Reach(reader_.end_of_epoch());
  // A worker that has joined after the round's last step has no loop to end.
  if (std::exchange(shared_.history.in_round, false) && !shared_.script.finishing()) {
    GG_RETURN_IF_ERROR(shared_.script.Answer(
        {"epoch_end",
         {{"epoch", epoch}, {"rank", shared_.view.rank}, {"size", shared_.view.size}}}));
  }
  GG_RETURN_IF_ERROR(ServeScripts());
  if (united_ && !shared_.script.finishing())
    GG_RETURN_IF_ERROR(shared_.exchange->Enter(shared_.step_timeout()));
  if (shared_.in_lock_step()) shared_.exchange->stragglers().AllMet();
  reader_.AllHaveReached(ReadMark(epoch + 1, 0));
  ended_ = epoch;
  return absl::OkStatus();
}

absl::Status RoundEnd::LeaveMissedEnd() {
  ScriptSession& script = shared_.script;
  while (script.parked_in(ScriptRequest::kGather)) {
    GG_RETURN_IF_ERROR(script.Answer(
        AloneAnswer("the others have ended that round while this worker was cut off")));
    GG_RETURN_IF_ERROR(script.Await(shared_.context.may_finish));
  }
  return absl::OkStatus();
}

absl::Status RoundEnd::Average() {
  if (shared_.alone()) return absl::OkStatus();
  // Only time tells a hang from a long compilation, so the user learns what is being waited for.
  const auto name_stall = [this](const std::string& missing) {
    shared_.Warn(absl::StrCat("the round cannot end: ", missing, " took no step for ",
                              absl::FormatDuration(ScriptMeetings::kStallTime),
                              ". If a script hangs, kill it, and the others read its samples; they "
                              "continue by themselves after spec.script.step_timeout_seconds (",
                              absl::FormatDuration(shared_.step_timeout()), ")"));
  };
  const bool steps_are_short = shared_.last_step < ScriptMeetings::kStallTime / 10;
  GG_RETURN_IF_ERROR(shared_.meetings->AwaitAll(
      shared_.step_timeout(), steps_are_short ? name_stall : ScriptMeetings::OnStall()));
  const absl::Time met = shared_.view.clock->Now();
  GG_ASSIGN_OR_RETURN(united_, shared_.exchange->Unite());
  if (!united_ && !shared_.equal_replicas()) {
    GG_RETURN_IF_ERROR(shared_.meetings->Average(*shared_.parts.device, *shared_.parts.arena,
                                                 shared_.collective_timeout()));
  }
  GG_RETURN_IF_ERROR(collectives_.Broadcast("unmixed"));
  const absl::Time now = shared_.view.clock->Now();
  averaging_ += now - met;
  if (averaging_ > std::max(kCostlyAveraging, (now - began_) / 4) &&
      !std::exchange(shared_.history.warned_of_short_rounds, true)) {
    shared_.Warn(
        "the means at the ends of rounds take over a quarter of the time: raise round_steps in "
        "job.loader(), or let the Trainer evaluate and save less often");
  }
  return absl::OkStatus();
}

// Every member takes part in every pass, whatever its script asks for, so none can be missed.
absl::Status RoundEnd::ServeScripts() {
  ScriptSession& script = shared_.script;
  for (bool have_met = false;; have_met = true) {
    GG_RETURN_IF_ERROR(script.Await(shared_.context.may_finish));
    collectives_.ReportWarnings();
    if (script.parked_in(ScriptRequest::kUpdate) || script.parked_in(ScriptRequest::kAverage))
      return ProtocolViolation("it asked for a mean between two rounds");
    const char place = script.parked_in(ScriptRequest::kGather) ? kInGather
                       : script.finishing()                     ? kInFinish
                                                                : kInNext;
    std::vector<std::string> all = {place + script.request().blob};
    if (!shared_.alone()) {
      // An evaluation gathers several times per batch, so barriers would add up.
      const auto gather = have_met ? &ScriptMeetings::GatherAtOnce : &ScriptMeetings::Gather;
      GG_ASSIGN_OR_RETURN(all, std::invoke(gather, *shared_.meetings, std::move(all.front()),
                                           shared_.step_timeout()));
    }
    const auto any = [&](char wanted) {
      return std::ranges::any_of(all, [&](const auto& part) { return part.starts_with(wanted); });
    };
    if (!any(kInGather)) {
      if (any(kInFinish)) script.JoinFinishing();
      return absl::OkStatus();
    }
    for (std::string& part : all) part.erase(0, 1);
    if (place == kInGather)
      GG_RETURN_IF_ERROR(script.Answer(GatheredAnswer(all, shared_.view.rank)));
  }
}

}  // namespace gg
