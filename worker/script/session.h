// SPDX-License-Identifier: Apache-2.0
//
// The worker's side of the conversation with a script (docs/formats/script-protocol.md). The script
// is *parked* while one of its requests is unanswered; only then may the shared memory be touched.
//
// Errors are final, and their codes tell the coordinator what to do:
//   kFailedPrecondition, kInvalidArgument   the script is wrong: the job fails
//   kResourceExhausted, kUnknown            it was killed or hangs: the job loses this worker
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SESSION_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SESSION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/script/frames.h"
#include "worker/script/logged_numbers.h"
#include "worker/script/process.h"

namespace gg {

// What the steppers of successive views remember of one script.
struct ScriptHistory {
  uint64_t reached = 0;  // the position after its last step
  bool left_lock_step = false;
  bool asked_for_lock_step = false;
  bool averaged_after_epoch = false;  // after the last one that it has ended
};

class ScriptSession {
 public:
  // Polled by waits, which end with its error.
  using MayContinue = std::function<absl::Status()>;
  struct Options {
    absl::Duration start_timeout;  // until `open`
    absl::Duration step_timeout;   // for each later request
    MayContinue job_continues;
  };

  // `metrics` must outlive the session.
  ScriptSession(std::unique_ptr<ScriptProcess> process, Options options, MetricSink& metrics)
      : process_(std::move(process)), options_(std::move(options)), logged_(metrics) {}
  ~ScriptSession();

  // Sends `hello`; the script is then parked in the `open` that this returns.
  absl::StatusOr<nlohmann::json> Greet(nlohmann::json hello);
  // Waits until the script is parked in next, update, average or finish. Answers `log` by itself.
  absl::Status Await(const MayContinue& may_continue);
  bool parked_in(absl::string_view op) const { return request_ == op; }
  // Of that request: it came from the body of the training loop, not from between two epochs.
  bool in_loop_body() const { return in_loop_body_; }
  // Whether it takes no more steps: it has called finish, or follows members that have.
  bool finishing() const { return joined_finishing_ || parked_in("finish"); }
  void JoinFinishing() { joined_finishing_ = true; }
  // To the request in which the script is parked. `descriptor` as for WriteScriptFrame.
  absl::Status Answer(const ScriptFrame& answer, int descriptor = -1);
  // Answers `done`, and serves the script until it has exited with status 0.
  absl::Status Release(nlohmann::json done, const MayContinue& may_continue);

  // While it is parked. They outlast the job's end for a while, which may want a last checkpoint.
  absl::StatusOr<std::string> GetState(const char* what);
  // kInvalidArgument, which is not final: the script has refused it.
  absl::Status SetState(const char* what, std::string state, bool check_only);
  // Whether a state was set since the last call.
  bool TakeResumed() { return std::exchange(resumed_, false); }

  ScriptHistory& history() { return history_; }
  LoggedNumbers& logged() { return logged_; }
  double learning_rate() const { return learning_rate_; }

 private:
  absl::Status Fail(const absl::Status& why);
  absl::Status Watch(bool closed, const MayContinue& may_continue);
  absl::Status Explain(const ScriptExit& exit) const;
  absl::Status Send(const ScriptFrame& frame, const MayContinue& may_continue, int descriptor = -1);
  absl::StatusOr<ScriptFrame> Receive(const MayContinue& may_continue);
  absl::StatusOr<ScriptFrame> Call(const ScriptFrame& question);
  absl::Status TakeNumbers(const nlohmann::json& keys);
  MayContinue WithGrace() const;

  const std::unique_ptr<ScriptProcess> process_;
  const Options options_;
  LoggedNumbers logged_;
  ScriptHistory history_;
  double learning_rate_ = 0;
  std::string request_;  // unanswered; "" = the script runs
  absl::Time sent_at_;   // of the last frame
  bool opened_ = false, resumed_ = false, done_ = false;
  bool exited_cleanly_ = false, joined_finishing_ = false, in_loop_body_ = false;
  absl::Status failed_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SESSION_H_
