// SPDX-License-Identifier: Apache-2.0
//
// The worker's side of the conversation with a script (worker/script/protocol/README.md). The script
// is *parked* while one of its requests is unanswered; only then may the shared memory be touched.
//
// Errors are final, and their codes tell the coordinator what to do:
//   kFailedPrecondition, kInvalidArgument   the script is wrong: the job fails
//   kResourceExhausted, kUnknown            it was killed or hangs: the job loses this worker
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_SESSION_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_SESSION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/script/link/frames.h"
#include "worker/script/process/process.h"
#include "worker/script/protocol/logged_numbers.h"

namespace gg {

inline constexpr int kScriptProtocolVersion = 4;

// The requests that a script can be parked in, named as the `op` of their frames.
enum class ScriptRequest { kOpen, kNext, kUpdate, kBucket, kMix, kAverage, kGather, kFinish };

// The answers to `gather`.
ScriptFrame GatheredAnswer(const std::vector<std::string>& by_rank, int rank);
ScriptFrame AloneAnswer(absl::string_view reason);

// What a later view needs to complete a call that repeats (collectives/repeated_calls.h).
struct CallHistory {
  // The script gets a `step` with these keys.
  void NoteStep(nlohmann::json keys);
  // It gets this answer, which completes its call.
  void NoteCall(const ScriptFrame& answer);

  nlohmann::json step = nullptr;  // The keys of its last `step`; null before the first.
  bool has_ended_epoch = false;   // It has had an `epoch_end` since.
  int64_t highest_step = -1;      // Of its own steps, and of the members' in earlier views.
  uint64_t calls = 0;             // Completed ones. A joining worker takes the members' count.
  std::optional<ScriptFrame> gathered = std::nullopt;  // The answer to the last, if it gathered.
  bool holds_mean = false;  // Its interrupted `average` had got the mean, and the script kept it.
};

// What the steppers of successive views remember of one script.
struct ScriptHistory {
  uint64_t reached = 0;   // the position after its last step
  bool in_round = false;  // it has had a step since the last end of a round
  bool warned_of_short_rounds = false;
  CallHistory of_calls = {};
};

class ScriptSession {
 public:
  // Polled by waits, which end with its error.
  using MayContinue = std::function<absl::Status()>;
  struct Options {
    absl::Duration start_timeout;  // until `open`
    absl::Duration step_timeout;   // for each later request
    MayContinue job_continues;
    bool may_exit = false;  // with status 0, at any time
  };

  // `metrics` must outlive the session.
  ScriptSession(std::unique_ptr<ScriptProcess> process, Options options, MetricSink& metrics)
      : process_(std::move(process)), options_(std::move(options)), logged_(metrics) {}
  ~ScriptSession();

  absl::Status Greet(nlohmann::json hello);
  // Waits until the script is parked: in gather or open at first, and from then on in next, update,
  // bucket, mix, average, gather or finish. Answers `log` by itself.
  absl::Status Await(const MayContinue& may_continue);
  // Whether Await would find a frame, or the script's end, within this time.
  bool HasSpoken(absl::Duration timeout) const;
  // In place of Await, for a DDP program, which has requests of its own.
  absl::StatusOr<ScriptFrame> NextFrame() { return Receive(options_.job_continues); }
  bool parked_in(ScriptRequest request) const { return parked_ == request; }
  const ScriptFrame& request() const { return request_; }
  // Whether it is parked in a `gather` or `average` that the next view repeats if this one fails.
  bool in_repeated_call() const;
  // Tells the script that its call is interrupted, and waits until it is parked in it again.
  absl::Status AskAgain(const MayContinue& may_continue);
  // Whether the script has said, since the last call, that the state `what` is due to be passed on.
  bool TakeDue(const char* what) { return due_.erase(what) > 0; }
  std::vector<std::string> TakeWarnings() { return std::exchange(warnings_, {}); }
  // Whether it takes no more steps: it has called finish, or follows members that have.
  bool finishing() const { return joined_finishing_ || parked_in(ScriptRequest::kFinish); }
  void JoinFinishing() { joined_finishing_ = true; }
  // To the request in which the script is parked. `descriptor` as for WriteScriptFrame.
  absl::Status Answer(const ScriptFrame& answer, int descriptor = -1);
  // It is about to be told `done`, after which an exit with status 0 is clean.
  void OnDone();
  bool exited_cleanly() const { return exited_cleanly_; }

  // While it is parked. They outlast the job's end for a while, which may want a last checkpoint.
  absl::StatusOr<std::string> GetState(const char* what);
  // kInvalidArgument, which is not final: the script has refused it.
  absl::Status SetState(const char* what, std::string state);

  // Any other message that the script replies to. `descriptor` as for WriteScriptFrame.
  absl::StatusOr<ScriptFrame> Call(const ScriptFrame& question, int descriptor = -1);

  int pid() const { return process_->pid(); }
  ScriptHistory& history() { return history_; }
  LoggedNumbers& logged() { return logged_; }
  double learning_rate() const { return learning_rate_; }
  // How long the last step waited for the job's loader.
  absl::Duration data_time() const { return data_time_; }
  // How long that loader's processes took for the step's batches, side by side.
  absl::Duration loading_time() const { return loading_time_; }
  // Whether its GPU can hold the state of sign-mean. None: it trains on the CPU.
  std::optional<bool> gpu_has_room() const { return gpu_has_room_; }
  // As gossipgrad.v1.Progress.
  bool has_rare_rows() const { return has_rare_rows_; }
  // When its loop can take another number of samples in a step, as it has last said.
  enum class Resizes { kAtOnce, kBetweenLoops, kNever };
  Resizes resizes() const { return resizes_; }

 private:
  absl::Status Fail(const absl::Status& why);
  absl::Status Watch(bool closed, const MayContinue& may_continue);
  absl::Status Explain(const ScriptExit& exit) const;
  absl::Status Send(const ScriptFrame& frame, const MayContinue& may_continue, int descriptor = -1);
  absl::StatusOr<ScriptFrame> Receive(const MayContinue& may_continue);
  absl::Status TakeNumbers(const nlohmann::json& keys);
  MayContinue WithGrace() const;

  const std::unique_ptr<ScriptProcess> process_;
  const Options options_;
  LoggedNumbers logged_;
  ScriptHistory history_;
  double learning_rate_ = 0;
  absl::Duration data_time_, loading_time_;
  std::optional<bool> gpu_has_room_;
  bool has_rare_rows_ = false;
  Resizes resizes_ = Resizes::kAtOnce;
  std::optional<ScriptRequest> parked_;  // none while the script runs
  ScriptFrame request_;                  // the frame of that request
  absl::Time sent_at_;                   // of the last frame
  std::set<std::string> due_;
  std::vector<std::string> warnings_;
  bool opened_ = false, done_ = false, exited_cleanly_ = false, joined_finishing_ = false;
  bool grouped_ = false;  // the script has several processes
  absl::Status failed_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_SESSION_H_
