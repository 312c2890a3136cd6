// SPDX-License-Identifier: Apache-2.0
//
// What becomes of each sample of a job, from what its workers log (worker/job/sample_log.h). In each epoch:
//  - what the members take for read, by a muster or from a checkpoint, somebody has read;
//  - nothing that a member has read is dealt again;
//  - all the rest is dealt, each sample to one member;
//  - of the last deal, the part of each member that goes on has been read.
// The last two are not asked of shards that have gone round a ring of which somebody has complained: trades may be half done.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_LEDGER_H_
#define GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_LEDGER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "telemetry/logging.h"
#include "worker/samples/sample_set.h"

namespace gg {

class SimLedger {
 public:
  // Borrows `spec`, of a job on synthetic data.
  explicit SimLedger(const JobSpec& spec) : spec_(spec) {}

  // A line of the log of a living process.
  void Hear(const std::string& process, absl::string_view message, LogFields fields);

  struct Balance {
    std::vector<std::string> violations;
    int short_epochs =
        0;  // with samples that nobody has told of: a lost worker's, or half traded ones
  };
  // Once, of a job that has succeeded.
  Balance Close();

 private:
  using Section = std::pair<int64_t, int64_t>;  // view, and its section
  // From one assignment to the job on. One that comes back after the others have met without it was lost, and is another one with the
  // same samples read: epochs that they have closed meanwhile stay closed.
  struct Worker {
    Section section;
    size_t view_size = 0;
    int64_t epoch = 0;                  // at hand, from 1; beyond all when it has finished
    bool complained = false;            // of the ring, in this section
    std::map<int64_t, SampleSet> read;  // by epoch
  };
  struct Deal {
    size_t view_size = 0;
    SampleSet known;
    std::vector<std::pair<const Worker*, SampleSet>> parts;
    bool half_traded = false;
  };

  SampleSet Parse(absl::string_view text) const;
  SampleSet& Of(std::map<int64_t, SampleSet>& by_epoch, int64_t epoch) const;
  void Dealt(Worker& worker, const SampleSet& known, SampleSet part);
  void Judge(int64_t epoch);
  void ExpectNone(int64_t samples, int64_t epoch, Section section, absl::string_view what);

  const JobSpec& spec_;
  std::deque<Worker> workers_;
  std::map<std::string, Worker*> worker_of_;          // by process
  std::map<int64_t, SampleSet> read_;                 // by epoch, by anybody
  std::map<int64_t, std::map<Section, Deal>> deals_;  // by epoch
  std::set<int64_t> met_;                             // views whose muster has come to its end
  Balance balance_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_LEDGER_H_
