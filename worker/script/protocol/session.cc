// SPDX-License-Identifier: Apache-2.0
#include "worker/script/protocol/session.h"

#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/status.h"
#include "worker/script/process/output.h"

namespace gg {
namespace {

constexpr size_t kMaxScriptMessageBytes = 2000;
constexpr char kAdapterHint[] =
    ". With Hugging Face's Trainer, add `gossipgrad.transformers.prepare(trainer)`; with "
    "Lightning, "
    "`strategy=gossipgrad.lightning.Strategy()`; with Accelerate, use "
    "gossipgrad.accelerate.prepare()";
constexpr char kDdpHint[] = ". To run a DDP program unchanged, pass --ddp to ggctl";
constexpr absl::Duration kStateGrace = absl::Minutes(1);

std::string MessageOf(const ScriptFrame& frame) {
  return LogLineOf(TextIn(frame.keys, "message").substr(0, kMaxScriptMessageBytes));
}

void MaskTexts(const ScriptProcess& process, nlohmann::json& keys) {
  for (const char* key : {"message", "warnings"}) {
    if (!keys.contains(key)) continue;
    for (nlohmann::json& text : keys[key]) {  // A single text is a range of one.
      if (text.is_string()) text = process.Masked(text.get<std::string>());
    }
  }
}

std::optional<double> NumberOf(const nlohmann::json& value) {
  if (value.is_number()) return value.get<double>();
  double number = 0;
  const bool named = value == "nan" || value == "inf" || value == "-inf";
  if (named && absl::SimpleAtod(value.get<std::string>(), &number)) return number;
  return std::nullopt;
}

std::vector<std::string> LinesIn(const ScriptFrame& frame, const char* key) {
  std::vector<std::string> lines;
  const auto list = frame.keys.find(key);
  if (list == frame.keys.end()) return lines;
  for (const nlohmann::json& text : *list) {
    if (text.is_string())
      lines.push_back(LogLineOf(text.get<std::string>().substr(0, kMaxScriptMessageBytes)));
  }
  return lines;
}

std::optional<ScriptRequest> RequestOf(const ScriptFrame& frame) {
  using enum ScriptRequest;
  constexpr std::pair<const char*, ScriptRequest> kRequests[] = {
      {"open", kOpen},       {"next", kNext},     {"update", kUpdate}, {"bucket", kBucket},
      {"average", kAverage}, {"gather", kGather}, {"finish", kFinish}, {"mix", kMix}};
  for (const auto& [op, request] : kRequests) {
    if (frame.op == op) return request;
  }
  return std::nullopt;
}

absl::Status Unexpected(const ScriptFrame& frame, absl::string_view expected) {
  return ProtocolViolation(
      absl::StrCat("it sent ", LogLineOf(frame.op.substr(0, 32)), " instead of ", expected));
}

}  // namespace

ScriptFrame GatheredAnswer(const std::vector<std::string>& by_rank, int rank) {
  ScriptFrame answer{"gathered", {{"rank", rank}, {"sizes", nlohmann::json::array()}}};
  for (const std::string& part : by_rank) {
    answer.keys["sizes"].push_back(part.size());
    answer.blob += part;
  }
  return answer;
}

ScriptFrame AloneAnswer(absl::string_view reason) {
  return {"alone", {{"reason", std::string(reason)}}};
}

void CallHistory::NoteStep(nlohmann::json keys) {
  highest_step = std::max(highest_step, keys.value("step", highest_step));
  step = std::move(keys);
  has_ended_epoch = false;
}

void CallHistory::NoteCall(const ScriptFrame& answer) {
  ++calls;
  gathered = answer.op == "gathered" ? std::optional(answer) : std::nullopt;
  holds_mean = false;
}

ScriptSession::~ScriptSession() {
  absl::Status why = failed_;
  why.Update(options_.job_continues());
  // The coordinator's deadline for the start has begun a little earlier than the worker's.
  if (!opened_ && RealClock().Now() - sent_at_ > 0.75 * options_.start_timeout)
    process_->AbortHung();
  process_->Stop(why.ok() ? "see its reason and events" : why.message());
}

absl::Status ScriptSession::Fail(const absl::Status& why) {
  failed_.Update(why);
  return failed_;
}

absl::Status ScriptSession::Explain(const ScriptExit& exit) const {
  // Shells and sandboxes report a signal of their child as 128 + its number.
  const int code = exit.code.value_or(0);
  const int number = code > 128 && code < 128 + 32 ? code - 128 : exit.signal;
  if (number == SIGKILL) {
    return absl::ResourceExhaustedError(
        "the script was killed by signal 9 (SIGKILL), as happens when memory runs out");
  }
  const std::string said =
      exit.last_error.empty() ? "" : absl::StrCat(": ", LogLineOf(exit.last_error));
  if (exit.code != 0 && NamesDeviceFault(said))
    return absl::InternalError("the script failed" + said);
  if (number != 0) {
    return absl::UnknownError(absl::StrCat("the script was killed by signal ", number, " (",
                                           strsignal(number), ")", said));
  }
  if (!exit.code.has_value()) return absl::UnknownError("the script is gone");
  // A process that fails sends `error`. torchrun has the same status for one that was killed.
  if (code != 0 && grouped_ && !done_)
    return absl::UnknownError(absl::StrCat("a process of the script has died", said));
  if (code != 0) {
    const bool lacks_ranks =
        !opened_ && !options_.may_exit &&
        (absl::StrContains(said, "RANK") || absl::StrContains(said, "WORLD_SIZE"));
    const absl::Status failed = absl::FailedPreconditionError(
        absl::StrCat("the script exited with status ", code, said, lacks_ranks ? kDdpHint : ""));
    // During training, an exception comes as `error`, so this exit is on purpose.
    return !opened_ && process_->is_restartable() ? WithCause(failed, ErrorCause::kScript) : failed;
  }
  return absl::FailedPreconditionError(
      opened_
          ? "the script exited before the end of training: call job.finish() to stop early"
          : absl::StrCat(
                "the script exited without training: it must call gossipgrad.join(), and iterate "
                "over job.loader() or job.steps()",
                kAdapterHint, kDdpHint));
}

absl::Status ScriptSession::Watch(bool closed, const MayContinue& may_continue) {
  if (const std::optional<ScriptExit> exit = process_->Exited(closed)) {
    exited_cleanly_ = (done_ || options_.may_exit) && exit->code == 0;
    return Explain(*exit);
  }
  GG_RETURN_IF_ERROR(may_continue());
  const absl::Duration timeout = opened_ ? options_.step_timeout : options_.start_timeout;
  if (RealClock().Now() - sent_at_ < timeout) return absl::OkStatus();
  process_->AbortHung();
  const absl::Status hung = absl::ResourceExhaustedError(absl::StrCat(
      "the script ",
      done_     ? "has not exited"
      : opened_ ? "has not finished a step"
                : "has not joined",
      " within ", absl::FormatDuration(timeout), ": if it does not hang, raise ",
      opened_ ? "spec.script.step_timeout_seconds" : "spec.workers.start_timeout_seconds",
      opened_ ? "" : kAdapterHint));
  const bool may_retry = opened_ && !done_ && process_->is_restartable();
  return may_retry ? WithCause(hung, ErrorCause::kScript) : hung;
}

absl::Status ScriptSession::Send(const ScriptFrame& frame, const MayContinue& may_continue,
                                 int descriptor) {
  GG_RETURN_IF_ERROR(failed_);
  sent_at_ = RealClock().Now();
  const absl::Status sent = WriteScriptFrame(
      process_->socket(), frame, [&](bool closed) { return Watch(closed, may_continue); },
      descriptor);
  if (sent.ok()) return sent;
  // A script that is gone may have left an `error`, which says more.
  Receive([&] { return absl::Status(sent); }).IgnoreError();
  return Fail(sent);
}

absl::StatusOr<ScriptFrame> ScriptSession::Receive(const MayContinue& may_continue) {
  GG_RETURN_IF_ERROR(failed_);
  absl::StatusOr<ScriptFrame> frame =
      ReadScriptFrame(process_->socket(), [&](bool closed) { return Watch(closed, may_continue); });
  if (!frame.ok()) return Fail(frame.status());
  exited_cleanly_ = false;  // not before all its frames are read
  MaskTexts(*process_, frame->keys);
  if (frame->op == "error") {
    const std::string message = "the script failed: " + MessageOf(*frame);
    if (NamesDeviceFault(message)) return Fail(absl::InternalError(message));
    // After the training no other worker would repeat what the script was doing.
    const bool may_retry = frame->keys["may_retry"] == true && !done_ && process_->is_restartable();
    const absl::Status failed = absl::FailedPreconditionError(message);
    return Fail(may_retry ? WithCause(failed, ErrorCause::kScript) : failed);
  }
  GG_RETURN_IF_ERROR(Fail(TakeNumbers(frame->keys)));
  for (std::string& text : LinesIn(*frame, "warnings")) warnings_.push_back(std::move(text));
  for (std::string& what : LinesIn(*frame, "due")) due_.insert(std::move(what));
  return frame;
}

absl::Status ScriptSession::TakeNumbers(const nlohmann::json& keys) {
  if (const auto rate = keys.find("learning_rate"); rate != keys.end()) {
    learning_rate_ = NumberOf(*rate).value_or(learning_rate_);
  }
  const auto take_time = [&keys](const char* key, absl::Duration& time) {
    if (const auto seconds = keys.find(key); seconds != keys.end())
      time = absl::Seconds(std::max(0.0, NumberOf(*seconds).value_or(0)));
  };
  take_time("data_seconds", data_time_);
  take_time("loading_seconds", loading_time_);
  if (const auto room = keys.find("has_room"); room != keys.end()) gpu_has_room_ = *room == true;
  has_rare_rows_ |= keys.contains("has_rare_rows");
  const auto logged = keys.find("logged");
  if (logged == keys.end()) return absl::OkStatus();
  if (!logged->is_object()) return ProtocolViolation("\"logged\" is not an object");
  for (const auto& entry : logged->items()) {
    const std::optional<double> value = NumberOf(entry.value());
    if (!value.has_value()) return ProtocolViolation("a logged value is not a number");
    GG_RETURN_IF_ERROR(logged_.Add(entry.key(), *value));
  }
  return absl::OkStatus();
}

absl::Status ScriptSession::Greet(nlohmann::json hello) {
  hello["version"] = kScriptProtocolVersion;
  return Send({"hello", std::move(hello)}, options_.job_continues);
}

absl::Status ScriptSession::Await(const MayContinue& may_continue) {
  while (!parked_.has_value()) {
    GG_ASSIGN_OR_RETURN(ScriptFrame frame, Receive(may_continue));
    if (frame.op == "log") {
      GG_RETURN_IF_ERROR(Send({"ok"}, may_continue));
      continue;
    }
    const std::optional<ScriptRequest> request = RequestOf(frame);
    const bool opens = request == ScriptRequest::kOpen;
    if (opens && done_) {
      opened_ = done_ = joined_finishing_ = history_.in_round = false;
      history_.of_calls = {};
      process_->SetDone(false);
    }
    // `open` comes once for each training, and only `gather` may precede it.
    if (!request.has_value() || (request != ScriptRequest::kGather && opens == opened_))
      return Fail(Unexpected(frame, opened_ ? "a request" : "open"));
    if (opens && frame.keys["version"] != kScriptProtocolVersion) {
      return Fail(
          ProtocolViolation(absl::StrCat("it does not speak version ", kScriptProtocolVersion)));
    }
    if (opens) grouped_ = frame.keys["processes"] > 1;
    if (request == ScriptRequest::kNext) {
      const std::string resizes = TextIn(frame.keys, "resizes");
      resizes_ = resizes == "never"           ? Resizes::kNever
                 : resizes == "between_loops" ? Resizes::kBetweenLoops
                                              : Resizes::kAtOnce;
    }
    opened_ |= opens;
    parked_ = request;
    request_ = std::move(frame);
  }
  return failed_;
}

bool ScriptSession::HasSpoken(absl::Duration timeout) const {
  pollfd link = {process_->socket(), POLLIN, 0};
  const timespec time = absl::ToTimespec(timeout);
  return parked_.has_value() || ppoll(&link, 1, &time, nullptr) > 0;
}

bool ScriptSession::in_repeated_call() const {
  return (parked_in(ScriptRequest::kGather) || parked_in(ScriptRequest::kAverage)) && !done_ &&
         request_.keys.contains("repeats");
}

absl::Status ScriptSession::AskAgain(const MayContinue& may_continue) {
  GG_RETURN_IF_ERROR(Answer({"again"}));
  GG_RETURN_IF_ERROR(Await(may_continue));
  if (in_repeated_call()) return absl::OkStatus();
  return Fail(Unexpected(request_, "its interrupted call"));
}

ScriptSession::MayContinue ScriptSession::WithGrace() const {
  return [this, deadline = absl::InfiniteFuture()]() mutable {
    const absl::Status job = options_.job_continues();
    const absl::Time now = RealClock().Now();
    if (!job.ok()) deadline = std::min(deadline, now + kStateGrace);
    return now < deadline ? absl::OkStatus() : job;
  };
}

absl::Status ScriptSession::Answer(const ScriptFrame& answer, int descriptor) {
  parked_.reset();
  request_ = {};
  return Send(answer, WithGrace(), descriptor);
}

void ScriptSession::OnDone() {
  done_ = true;
  process_->SetDone(true);
}

absl::StatusOr<ScriptFrame> ScriptSession::Call(const ScriptFrame& question, int descriptor) {
  const MayContinue may_continue = WithGrace();
  GG_RETURN_IF_ERROR(Send(question, may_continue, descriptor));
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, Receive(may_continue));
  if (reply.op == "refused") return absl::InvalidArgumentError(MessageOf(reply));
  if (reply.op != "state") return Fail(Unexpected(reply, "state"));
  return reply;
}

absl::StatusOr<std::string> ScriptSession::GetState(const char* what) {
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, Call({"get_state", {{"what", what}}}));
  return std::move(reply.blob);
}

absl::Status ScriptSession::SetState(const char* what, std::string state) {
  return Call({"set_state", {{"what", what}}, std::move(state)}).status();
}

}  // namespace gg
