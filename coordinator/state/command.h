// SPDX-License-Identifier: Apache-2.0
//
// What a decision tells the shell to do, after its events are durable. All of it is addressed to a
// control stream. The commands about one view share one View, spec and tuning, which are never
// null. Thread-safety: values.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_COMMAND_H_
#define GOSSIPGRAD_COORDINATOR_STATE_COMMAND_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"

namespace gg::command {

struct Welcome {
  std::vector<std::string> ended_jobs = {};  // of those whose model the worker has saved
};
// No job waits for this worker to get its model.
struct Ready {};
struct Assign {
  std::string job_id;
  std::shared_ptr<const JobSpec> spec;
  std::shared_ptr<const View> view;
  Rank rank = 0;       // -1 = joins
  bool joins = false;  // the job runs in `view` without this worker
  bool first_start = false;
  int64_t restarts = 0;
  std::string newest_checkpoint = {};
  std::string set_up_results = {};  // as on the wire
};
struct Begin {
  std::string job_id;
  uint64_t view = 0;
};
struct NewView {
  std::string job_id;
  std::shared_ptr<const View> view;
  Rank rank = 0;
  bool renew_model = false;  // its own is of no use
  std::shared_ptr<const ExchangeTuning> tuning = std::make_shared<ExchangeTuning>();
  std::optional<uint64_t> reopen_epoch = std::nullopt;  // as on the wire
  bool left_in_order = false;                           // likewise
};
struct Stop {
  std::string job_id;
  std::string reason;
  bool unknown = false;                       // nothing is known of the job here
  bool save = false;                          // no other worker continues with the model
  bool others_continue = false;               // as on the wire
  std::optional<int> outcome = std::nullopt;  // likewise: a JobState, or 0
  std::string traceback = {};                 // likewise
};
// The job is over but for its model, which this worker still has.
struct WriteModel {
  std::string job_id;
};
// These four are as on the wire.
struct CheckpointTaken {
  std::string job_id;
  uint64_t number = 0;
};
struct Probe {
  std::vector<std::string> peers, addresses;
  absl::Duration timeout;
};
struct Announce {
  std::string host;
};
struct FindCheckpoint {
  std::string job_id;
  std::shared_ptr<const JobSpec> spec;
  std::string fetch_from;
};
// End the stream.
struct HangUp {
  absl::Status why;
};

}  // namespace gg::command

namespace gg {

struct Command {
  using Body = std::variant<command::Welcome, command::Assign, command::Begin, command::NewView,
                            command::Stop, command::WriteModel, command::Ready, command::HangUp,
                            command::Probe, command::Announce, command::FindCheckpoint,
                            command::CheckpointTaken>;
  uint64_t session = 0;
  std::string worker_id;
  Body body;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_COMMAND_H_
