// SPDX-License-Identifier: Apache-2.0
//
// Runs the scenarios of testdata/*.txt: blocks of commands, a line "----", the expected output, an
// empty line.
//   submit NAME [min=N] [max=N] [request=ID] [transport=T] [epochs=N] [timeout=SECONDS]
//          [method=M] [schedule=S] [topology=LABEL] [lost=fail] [min_left=N] [stragglers=evict]
//          [restarts=N, with checkpoints] [upload=1] [output=FILE]
//   cancel NAME [REASON...]            scale NAME [min=N] [max=N]
//   drain ID [REASON...]  undrain ID
//   register ID [inc=N] [host=H] [pid=N] [transport=T] [rack=R] [rdma=ethernet_10.0.0.1] [job=ID view=N]
//          [awaits_ready] [saved=JOB_ID]
//   departing ID
//   beat ID...                         prepared ID [schedule=N] [data=N] [model=N] [steps=N]
//   progress ID step=N [loss=X] [rate=X] [completing] [own=SECONDS data=SECONDS wait=SECONDS measured=STEPS]
//   epoch ID N loss=X [correct=N samples=N]
//   finished ID [steps=N] [correct=N] [samples=N] [distance=X] [written] [kept] ...
//   failed ID [code=absl::StatusCode] MESSAGE...  complains ID MESSAGE...
//   checkpointed ID NAME [workers=N] [epoch=X] [error=WORD] [job=ID, where it is in that no more]
//   origin ID [NAME epoch=X]  (without a name: the job begins anew)
//   incident ID REASON PARTNER  leaving ID [REASON...]  disconnect ID
//   at SECONDS (sets the time, does not tick)  tick [stalled=SECONDS]  restart  jobs  workers notes
//   NAME options [lease=S] [heartbeat=S] [comeback=S] [settle=S] [finished_max=N] [ttl=S] [live_max=N]   only as the first
//   command
// "ID/SESSION" speaks as an earlier session of a worker, view=N of an earlier view of its job. Every other command is followed by ticks
// until nothing happens. The workers share a machine and its disk, and answer FindCheckpoint at once.
#ifndef GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TRANSCRIPT_H_
#define GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TRANSCRIPT_H_

#include <map>
#include <string>
#include <vector>

#include "coordinator/state/decide.h"

namespace gg {

class Transcript {
 public:
  // The output of one command line.
  std::string Run(const std::string& line);

 private:
  struct Words;
  std::string Step(const Input& input);
  std::string Quiesce(absl::Duration stalled = absl::ZeroDuration());
  std::string Restart();
  std::string Jobs() const;
  std::string Workers() const;
  std::string Notes(const std::string& name) const;
  input::Speaker Who(const std::string& word) const;
  input::About AboutJob(const std::string& worker_id) const;

  absl::Time now_ = absl::UnixEpoch();
  ClusterState state_;
  std::vector<Event> durable_;
  std::map<std::string, uint64_t> session_;  // newest of each worker
  uint64_t last_session_ = 0;
  int last_job_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_TRANSCRIPT_H_
