// SPDX-License-Identifier: Apache-2.0
#include "worker/script/session.h"

#include <signal.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr int kScriptProtocolVersion = 1;
constexpr size_t kMaxScriptMessageBytes = 2000;
constexpr absl::Duration kStateGrace = absl::Minutes(1);

std::string MessageOf(const ScriptFrame& frame) {
  return LogLineOf(TextIn(frame.keys, "message").substr(0, kMaxScriptMessageBytes));
}

std::optional<double> NumberOf(const nlohmann::json& value) {
  if (value.is_number()) return value.get<double>();
  double number = 0;
  const bool named = value == "nan" || value == "inf" || value == "-inf";
  if (named && absl::SimpleAtod(value.get<std::string>(), &number)) return number;
  return std::nullopt;
}

absl::Status Unexpected(const ScriptFrame& frame, absl::string_view expected) {
  return ProtocolViolation(
      absl::StrCat("it sent ", LogLineOf(frame.op.substr(0, 32)), " instead of ", expected));
}

}  // namespace

ScriptSession::~ScriptSession() {
  absl::Status why = failed_;
  why.Update(options_.job_continues());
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
  if (number != 0) {
    return absl::UnknownError(absl::StrCat("the script was killed by signal ", number, " (",
                                           strsignal(number), ")", said));
  }
  if (!exit.code.has_value()) return absl::UnknownError("the script is gone");
  if (code != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("the script exited with status ", code, said));
  }
  return absl::FailedPreconditionError(
      opened_ ? "the script exited before the end of training: call job.finish() to stop early"
              : "the script exited without training: it must call gossipgrad.join(), and iterate "
                "over job.loader() or job.steps()");
}

absl::Status ScriptSession::Watch(bool closed, const MayContinue& may_continue) {
  if (const std::optional<ScriptExit> exit = process_->Exited(closed)) {
    exited_cleanly_ = done_ && exit->code == 0;
    return Explain(*exit);
  }
  GG_RETURN_IF_ERROR(may_continue());
  const absl::Duration timeout = opened_ ? options_.step_timeout : options_.start_timeout;
  if (RealClock().Now() - sent_at_ < timeout) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the script ",
      done_     ? "has not exited"
      : opened_ ? "has not finished a step"
                : "has not joined",
      " within ", absl::FormatDuration(timeout), ": if it does not hang, raise ",
      opened_ ? "spec.script.step_timeout_seconds" : "spec.workers.start_timeout_seconds"));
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
  if (frame->op == "error") {
    return Fail(
        absl::FailedPreconditionError(absl::StrCat("the script failed: ", MessageOf(*frame))));
  }
  GG_RETURN_IF_ERROR(Fail(TakeNumbers(frame->keys)));
  return frame;
}

absl::Status ScriptSession::TakeNumbers(const nlohmann::json& keys) {
  if (const auto rate = keys.find("learning_rate"); rate != keys.end()) {
    learning_rate_ = NumberOf(*rate).value_or(learning_rate_);
  }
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

absl::StatusOr<nlohmann::json> ScriptSession::Greet(nlohmann::json hello) {
  hello["version"] = kScriptProtocolVersion;
  GG_RETURN_IF_ERROR(Send({"hello", std::move(hello)}, options_.job_continues));
  GG_ASSIGN_OR_RETURN(ScriptFrame frame, Receive(options_.job_continues));
  if (frame.op != "open") return Fail(Unexpected(frame, "open"));
  if (frame.keys["version"] != kScriptProtocolVersion) {
    return Fail(
        ProtocolViolation(absl::StrCat("it does not speak version ", kScriptProtocolVersion)));
  }
  opened_ = true;
  request_ = frame.op;
  return std::move(frame.keys);
}

absl::Status ScriptSession::Await(const MayContinue& may_continue) {
  while (request_.empty()) {
    GG_ASSIGN_OR_RETURN(const ScriptFrame frame, Receive(may_continue));
    const std::string& op = frame.op;
    if (op == "log") {
      GG_RETURN_IF_ERROR(Send({"ok"}, may_continue));
    } else if (op == "next" || op == "update" || op == "average" || op == "finish") {
      request_ = op;
      const auto in_step = frame.keys.find("in_step");
      in_loop_body_ = in_step != frame.keys.end() && *in_step == true;
    } else {
      return Fail(Unexpected(frame, "a request"));
    }
  }
  return failed_;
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
  request_.clear();
  return Send(answer, WithGrace(), descriptor);
}

absl::Status ScriptSession::Release(nlohmann::json done, const MayContinue& may_continue) {
  const ScriptFrame answer{"done", std::move(done)};
  done_ = true;
  process_->OnDone();
  absl::Status status;
  while (status.ok()) {
    // The weights are the members' mean already.
    status = parked_in("average") || parked_in("update") ? Answer({"ok"}) : Answer(answer);
    if (status.ok()) status = Await(may_continue);
  }
  return exited_cleanly_ ? absl::OkStatus() : status;
}

absl::StatusOr<ScriptFrame> ScriptSession::Call(const ScriptFrame& question) {
  const MayContinue may_continue = WithGrace();
  GG_RETURN_IF_ERROR(Send(question, may_continue));
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, Receive(may_continue));
  if (reply.op == "refused") return absl::InvalidArgumentError(MessageOf(reply));
  if (reply.op != "state") return Fail(Unexpected(reply, "state"));
  return reply;
}

absl::StatusOr<std::string> ScriptSession::GetState(const char* what) {
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, Call({"get_state", {{"what", what}}}));
  return std::move(reply.blob);
}

absl::Status ScriptSession::SetState(const char* what, std::string state, bool check_only) {
  resumed_ = resumed_ || !check_only;
  return Call({"set_state", {{"what", what}, {"check", check_only}}, std::move(state)}).status();
}

}  // namespace gg
