// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/script_collectives.h"

#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "core/status.h"

namespace gg {

absl::Status ScriptCollectives::Await() {
  ScriptSession& script = shared_.script;
  for (;;) {
    GG_RETURN_IF_ERROR(PassOnWhileComputing());
    GG_RETURN_IF_ERROR(script.Await(shared_.context.may_finish));
    ReportWarnings();
    if (script.parked_in(ScriptRequest::kMix)) {
      GG_RETURN_IF_ERROR(ServeMix());
      continue;
    }
    if (!script.parked_in(ScriptRequest::kAverage) && !script.parked_in(ScriptRequest::kGather))
      return absl::OkStatus();
    absl::StatusOr<ScriptFrame> answer;
    const auto meet = [&] { answer = Meet(); };
    // A member that has not skipped this step's update waits for ours, and not in the meeting.
    shared_.mixing == nullptr ? meet() : shared_.mixing->WhileAway(meet);
    GG_RETURN_IF_ERROR(answer.status());
    if (!shared_.interrupted.ok()) return script.AskAgain(shared_.context.may_finish);
    if (script.in_repeated_call() && answer->op != "alone")
      shared_.history.of_calls.NoteCall(*answer);
    GG_RETURN_IF_ERROR(script.Answer(*answer));
  }
}

absl::Status ScriptCollectives::PassOnWhileComputing() {
  constexpr absl::Duration kPoll = absl::Milliseconds(1);
  StepMixing* const mixing = shared_.mixing;
  // A lost partner's message never comes, and only Await notices a script that hangs.
  const absl::Time end =
      shared_.view.clock->Now() + absl::Seconds(shared_.view.spec.exchange.collective_seconds);
  while (mixing != nullptr && mixing->HasMoreToPassOn() && !shared_.script.HasSpoken(kPoll) &&
         shared_.view.clock->Now() < end && shared_.context.may_finish().ok()) {
    GG_RETURN_IF_ERROR(mixing->PassOnArrivals());
  }
  return absl::OkStatus();
}

// A script that has started itself again may repeat the requests of its step.
absl::Status ScriptCollectives::ServeMix() {
  ScriptFrame answer{"ok"};
  if (shared_.mixing != nullptr) {
    const auto scope = PhaseTimer::Scope::Exchange(*shared_.context.phases);
    if (TextIn(shared_.script.request().keys, "what") == "moments") {
      GG_RETURN_IF_ERROR(shared_.mixing->BeforeUpdate());
      answer.keys["notes"] = absl::BytesToHexString(shared_.mixing->notes());
    } else {
      GG_RETURN_IF_ERROR(std::exchange(shared_.mixing, nullptr)->AfterUpdate(/*mixes=*/true));
    }
  }
  return shared_.script.Answer(answer);
}

absl::Status ScriptCollectives::AwaitNext() {
  GG_RETURN_IF_ERROR(Await());
  if (shared_.script.parked_in(ScriptRequest::kUpdate) ||
      shared_.script.parked_in(ScriptRequest::kBucket))
    return ProtocolViolation("it sent an update that is not due");
  return absl::OkStatus();
}

// Without Settle: the script would undo its mixing when it restores its own weights, and an open
// exchange does not move the mean.
absl::StatusOr<ScriptFrame> ScriptCollectives::Meet() {
  const PhaseTimer::Scope scope(*shared_.context.phases, Phase::kCommWait);
  if (shared_.script.parked_in(ScriptRequest::kGather)) {
    const std::string& own = shared_.script.request().blob;
    // The others may wait for the whole of an evaluation.
    const absl::StatusOr<std::vector<std::string>> all =
        shared_.alone() ? std::vector{own} : shared_.meetings->Gather(own, shared_.step_timeout());
    return all.ok() ? GatheredAnswer(*all, shared_.view.rank) : OnFailure(all.status());
  }
  if (shared_.alone()) return ScriptFrame{"ok"};
  const bool repeats = shared_.script.in_repeated_call();
  const absl::Status averaged =
      shared_.meetings->Average(*shared_.parts.device, *shared_.parts.arena,
                                repeats ? shared_.step_timeout() : shared_.collective_timeout());
  if (!averaged.ok()) return OnFailure(averaged);
  // The weights are the mean even if this fails. Only its success shows that the others' are too.
  const absl::Status taken = Broadcast("unmixed");
  if (absl::IsInvalidArgument(taken)) return taken;
  if (!repeats || !shared_.meetings->IsInterruption(taken)) return ScriptFrame{"ok"};
  shared_.history.of_calls.holds_mean = true;
  return OnFailure(taken);
}

ScriptFrame ScriptCollectives::OnFailure(const absl::Status& why) {
  ScriptFrame answer = AloneAnswer(why.message());
  if (!shared_.script.in_repeated_call()) return answer;
  if (shared_.meetings->IsInterruption(why)) {
    // With kUnavailable, the worker asks for a new view even if no member is lost.
    shared_.interrupted = absl::IsAborted(why) ? why : absl::UnavailableError(why.message());
  }
  answer.keys["skipped"] =
      absl::IsFailedPrecondition(why) && !shared_.meetings->AnnouncedStop().has_value();
  return answer;
}

absl::StatusOr<ScriptFrame> ScriptCollectives::MeetAfterTraining() {
  const ScriptFrame& request = shared_.script.request();
  if (shared_.alone() || !request.keys.contains("repeats")) return Meet();
  const absl::StatusOr<ScriptMeetings::Survivors> survivors =
      shared_.meetings->GatherAmongSurvivors(request.blob, shared_.step_timeout());
  return survivors.ok() ? GatheredAnswer(survivors->parts, survivors->self)
                        : AloneAnswer(survivors.status().message());
}

absl::Status ScriptCollectives::Broadcast(const char* what) {
  if (shared_.alone()) return absl::OkStatus();
  std::string own;
  if (shared_.view.rank == 0) {
    GG_ASSIGN_OR_RETURN(own, shared_.script.GetState(what));
  }
  GG_ASSIGN_OR_RETURN(std::vector<std::string> all,
                      shared_.meetings->GatherAtOnce(std::move(own), shared_.collective_timeout()));
  if (shared_.view.rank == 0) return absl::OkStatus();
  return shared_.script.SetState(what, std::move(all.front()));
}

absl::Status ScriptCollectives::ReportUpdated() {
  constexpr char kWhat[] = "updated";
  if (!shared_.script.TakeDue(kWhat) || shared_.view.rank > 1) return absl::OkStatus();
  if (shared_.view.rank == 0) {
    std::string keys = shared_.feed->Take(StateFeed::kReply, 0, absl::ZeroDuration());
    return keys.empty() ? absl::OkStatus() : shared_.script.SetState(kWhat, std::move(keys));
  }
  GG_ASSIGN_OR_RETURN(std::string keys, shared_.script.GetState(kWhat));
  if (!keys.empty()) shared_.feed->Post(StateFeed::kReply, 0, std::move(keys));
  return absl::OkStatus();
}

absl::Status ScriptCollectives::Feed(uint64_t step, bool same_step) {
  if (shared_.alone()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(ReportUpdated());
  const ExchangeSpec& spec = shared_.view.spec.exchange;
  const absl::Duration timeout = shared_.equal_replicas() ? shared_.collective_timeout()
                                                          : absl::Seconds(spec.deadline_seconds);
  for (const auto& [topic, what] :
       {std::pair(StateFeed::kBuffers, "buffers"), std::pair(StateFeed::kTracked, "tracked")}) {
    const bool due = shared_.script.TakeDue(what);
    if (shared_.view.rank != 0) {
      std::string post;
      {
        const PhaseTimer::Scope scope(*shared_.context.phases, Phase::kCommWait);
        post = shared_.feed->Take(topic, same_step ? step : std::numeric_limits<uint64_t>::max(),
                                  same_step && due ? timeout : absl::ZeroDuration());
      }
      if (!post.empty()) GG_RETURN_IF_ERROR(shared_.script.SetState(what, std::move(post)));
    } else if (due) {
      GG_ASSIGN_OR_RETURN(std::string post, shared_.script.GetState(what));
      shared_.feed->Post(topic, step, std::move(post));
    } else if (topic == StateFeed::kBuffers && shared_.declared.has_unmixed_buffers && same_step) {
      shared_.feed->Post(topic, step, "");  // for a member whose buffers have changed all the same
    }
  }
  return absl::OkStatus();
}

void ScriptCollectives::ReportWarnings() {
  for (std::string& text : shared_.script.TakeWarnings()) shared_.Warn(std::move(text));
}

absl::Status ScriptCollectives::Release() {
  ScriptSession& script = shared_.script;
  script.OnDone();
  bool saved = false;
  absl::Status status;
  while (status.ok() && !script.parked_in(ScriptRequest::kOpen)) {
    ScriptFrame answer{"done", {{"rank", shared_.view.rank}, {"size", shared_.view.size}}};
    if (script.parked_in(ScriptRequest::kGather)) {
      GG_ASSIGN_OR_RETURN(answer, MeetAfterTraining());
      // No view follows the last step, but somebody must save the model.
      if (answer.op == "alone" && shared_.view.rank == 1 && shared_.meetings->IsLost(0))
        answer.keys["rank"] = 0;
    } else if (script.parked_in(ScriptRequest::kAverage) ||
               script.parked_in(ScriptRequest::kUpdate)) {
      answer = {"ok"};  // the weights are the members' mean already
    } else if (script.parked_in(ScriptRequest::kFinish) && !std::exchange(saved, true)) {
      GG_RETURN_IF_ERROR(shared_.context.save_last());
    }
    if (script.TakeDue("whole") && shared_.parts.replica->has_output()) {
      GG_RETURN_IF_ERROR(shared_.parts.replica->KeepOutput(shared_.view.rank == 0));
    }
    status = script.Answer(answer);
    if (status.ok()) status = script.Await(shared_.context.may_finish);
    ReportWarnings();
  }
  if ((status.ok() || script.exited_cleanly()) && !shared_.alone())
    shared_.meetings->AnnounceExit();
  return script.exited_cleanly() ? absl::OkStatus() : status;
}

}  // namespace gg
