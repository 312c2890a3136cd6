// SPDX-License-Identifier: Apache-2.0
//
// Lists of what jobs have: their events, their checkpoints. Each is as in the document of the job, with the name and the id of the job.
// Thread-safety: thread-compatible; asks the coordinator.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_JOB_PARTS_H_
#define GOSSIPGRAD_GGCTL_CLIENT_JOB_PARTS_H_

#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/output/json_columns.h"
#include "ggctl/output/listing.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

struct JobPart {
  const char* kind;    // "EventList"
  const char* things;  // "events"; the key in the status of a job
  const char* name;    // key of what names one, for -o name
  const std::vector<JsonColumn>& (*columns)();
};
extern const JobPart kEventsOfJobs, kCheckpointsOfJobs;

// Lists them as often as it is asked to.
class JobPartsList {
 public:
  explicit JobPartsList(const JobPart& part) : part_(part) {}

  // In the order of time.
  absl::StatusOr<ResourceList> Look(JobClient& client,
                                    const std::vector<gossipgrad::v1::Job>& jobs);

 private:
  const JobPart& part_;
  struct Settled {
    uint64_t revision = 0;
    std::vector<nlohmann::ordered_json> parts;
  };
  // Of jobs that are over, by id: little comes to them.
  std::map<std::string, Settled> settled_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_JOB_PARTS_H_
