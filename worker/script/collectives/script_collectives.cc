// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/script_collectives.h"

#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "core/spec/exchange/plan.h"
#include "core/status.h"

namespace gg {

absl::Status ScriptCollectives::Await(bool last_bare_step) {
  ScriptSession& script = v_.script;
  for (;;) {
    GG_RETURN_IF_ERROR(script.Await(v_.c.may_finish));
    ReportWarnings();
    if (!script.parked_in("average") && !script.parked_in("gather")) return absl::OkStatus();
    const bool needs_lock_step = !v_.alone() && script.in_loop_body() && !last_bare_step;
    v_.history.met_after_epoch |= !script.in_loop_body();
    if (needs_lock_step) {
      AskForLockStep(
          "the script calls job.averaged(), job.agree() or job.gather() inside its training loop, "
          "so the job stays in lock step and waits for stragglers; call it between epochs or "
          "rounds to avoid that");
    }
    absl::StatusOr<ScriptFrame> answer =
        AloneAnswer("the workers were not in lock step; the job now returns to it");
    if (!needs_lock_step || !v_.no_wait()) answer = Meet();
    GG_RETURN_IF_ERROR(answer.status());
    GG_RETURN_IF_ERROR(script.Answer(*answer));
  }
}

absl::Status ScriptCollectives::AwaitNext(bool last_bare_step) {
  GG_RETURN_IF_ERROR(Await(last_bare_step));
  if (v_.script.parked_in("update") || v_.script.parked_in("bucket"))
    return ProtocolViolation("it sent an update that is not due");
  return absl::OkStatus();
}

// Without Settle: the script would undo its mixing when it restores its own weights, and an open
// exchange does not move the mean.
absl::StatusOr<ScriptFrame> ScriptCollectives::Meet() {
  const PhaseTimer::Scope scope(*v_.c.phases, Phase::kCommWait);
  if (v_.script.parked_in("gather")) {
    const std::string& own = v_.script.request().blob;
    // The others may wait for the whole of an evaluation.
    const absl::StatusOr<std::vector<std::string>> all =
        v_.alone() ? std::vector{own} : v_.meetings->Gather(own, v_.step_timeout());
    return all.ok() ? GatheredAnswer(*all, v_.view.rank) : AloneAnswer(all.status().message());
  }
  if (v_.alone()) return ScriptFrame{"ok"};
  const absl::Status averaged =
      v_.meetings->Average(*v_.parts.device, *v_.parts.arena, v_.collective_timeout());
  if (!averaged.ok()) return AloneAnswer(averaged.message());
  // The weights are the mean even if this fails.
  if (const absl::Status taken = Broadcast("unmixed"); absl::IsInvalidArgument(taken)) return taken;
  return ScriptFrame{"ok"};
}

absl::Status ScriptCollectives::Broadcast(const char* what) {
  if (v_.alone()) return absl::OkStatus();
  std::string own;
  if (v_.view.rank == 0) {
    GG_ASSIGN_OR_RETURN(own, v_.script.GetState(what));
  }
  GG_ASSIGN_OR_RETURN(std::vector<std::string> all,
                      v_.meetings->GatherAtOnce(std::move(own), v_.collective_timeout()));
  if (v_.view.rank == 0) return absl::OkStatus();
  return v_.script.SetState(what, std::move(all.front()));
}

absl::Status ScriptCollectives::Feed(uint64_t step, bool same_step) {
  if (v_.alone()) return absl::OkStatus();
  const ExchangeSpec& spec = v_.view.spec.exchange;
  const absl::Duration timeout =
      v_.equal_replicas() ? v_.collective_timeout() : absl::Seconds(spec.deadline_seconds);
  for (const auto& [topic, what] :
       {std::pair(StateFeed::kBuffers, "buffers"), std::pair(StateFeed::kTracked, "tracked")}) {
    const bool due = v_.script.TakeDue(what);
    if (v_.view.rank != 0) {
      std::string post;
      {
        const PhaseTimer::Scope scope(*v_.c.phases, Phase::kCommWait);
        post = v_.feed->Take(topic, same_step ? step : std::numeric_limits<uint64_t>::max(),
                             same_step && due ? timeout : absl::ZeroDuration());
      }
      if (!post.empty()) GG_RETURN_IF_ERROR(v_.script.SetState(what, std::move(post)));
    } else if (due) {
      GG_ASSIGN_OR_RETURN(std::string post, v_.script.GetState(what));
      v_.feed->Post(topic, step, std::move(post));
    } else if (topic == StateFeed::kBuffers && v_.declared.has_unmixed_buffers && same_step) {
      v_.feed->Post(topic, step, "");  // for a member whose buffers have changed all the same
    }
  }
  return absl::OkStatus();
}

void ScriptCollectives::AskForLockStep(const char* why) {
  if (!MayStopWaiting(v_.view.spec) || (v_.history.asked_for_lock_step && !v_.no_wait())) return;
  v_.history.asked_for_lock_step = true;
  v_.Report(IncidentKind::kLockStep, why);
}

void ScriptCollectives::ReportWarnings() {
  for (std::string& text : v_.script.TakeWarnings()) v_.Warn(std::move(text));
}

absl::Status ScriptCollectives::Release() {
  ScriptSession& script = v_.script;
  script.OnDone();
  bool saved = false;
  absl::Status status;
  while (status.ok()) {
    ScriptFrame answer{"done", {{"rank", v_.view.rank}, {"size", v_.view.size}}};
    if (script.parked_in("gather")) {
      GG_ASSIGN_OR_RETURN(answer, Meet());
      // No view follows the last step, but somebody must save the model.
      if (answer.op == "alone" && v_.view.rank == 1 && v_.meetings->IsLost(0))
        answer.keys["rank"] = 0;
    } else if (script.parked_in("average") || script.parked_in("update")) {
      answer = {"ok"};  // the weights are the members' mean already
    } else if (script.parked_in("finish") && !std::exchange(saved, true)) {
      GG_RETURN_IF_ERROR(v_.c.save_last());
    }
    if (script.TakeDue("whole") && v_.parts.replica->has_output()) {
      GG_RETURN_IF_ERROR(v_.parts.replica->KeepOutput(v_.view.rank == 0));
    }
    status = script.Answer(answer);
    if (status.ok()) status = script.Await(v_.c.may_finish);
    ReportWarnings();
  }
  if (script.exited_cleanly() && !v_.alone()) v_.meetings->AnnounceExit();
  return script.exited_cleanly() ? absl::OkStatus() : status;
}

}  // namespace gg
