// SPDX-License-Identifier: Apache-2.0
//
// Following a job to its end on behalf of `watch`, `submit --watch` and `submit --wait`, and the
// summary that closes it. Thread-safety: thread-compatible, main thread.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_H_
#define GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "ggctl/client/session.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/exit_code.h"
#include "gossipgrad/v1/job.pb.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
class Option;
}  // namespace CLI

namespace gg {

struct FollowOptions {
  bool progress = true;                               // show it while it runs
  absl::Duration timeout = absl::InfiniteDuration();  // then kTimedOut
  // What else ends it, with kOk: a state that the job goes on from.
  std::function<bool(const gossipgrad::v1::Job&)> until = nullptr;
  std::string awaited = "over";  // what the job is then, for people
  // Called again and again meanwhile, at least once a second: to show what comes from elsewhere.
  std::function<void()> beside = nullptr;
};

// --timeout of a verb that waits for a job; "0" = for ever.
CLI::Option* AddTimeout(CLI::App& app, std::string* timeout);
// kInvalidArgument: no time.
absl::StatusOr<absl::Duration> ParseFollowTimeout(const std::string& timeout);

// The job trains on until its next checkpoint, where it pauses.
bool IsPausing(const gossipgrad::v1::Job& job);

// Returns when the job is over, with the exit code of its outcome and the last state in `*last`.
// Ctrl-C and the timeout detach: the job is left alone, and the user is told what becomes of it and how to change that. `name` is a copy,
// for callers give that of `*last`.
ExitCode FollowJob(Session& session, Signals* signals, JobClient* client, std::string name,
                   const FollowOptions& options, gossipgrad::v1::Job* last);

// Says on standard error why a job has failed: what is on standard output may go into a file. Nothing where it has not.
void TellFailure(Session& session, const gossipgrad::v1::Job& job);

// Names and values for people.
using OutcomeRows = std::vector<std::pair<std::string, std::string>>;
// The outcome of a job in a final state, and as a short table.
OutcomeRows SummaryRows(const gossipgrad::v1::Job& job);
std::string Summary(const gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_H_
