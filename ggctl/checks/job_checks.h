// SPDX-License-Identifier: Apache-2.0
//
// What this machine can tell of a job that the job file alone cannot: the graph file of schedule graph, the file of a network
// of one's own, whether the data loads, and, where the workers will run here, the groups that they form, their number and
// what the processor computes. Workers and coordinator find the same later.
// Thread-safety: pure functions but for the files.
#ifndef GOSSIPGRAD_GGCTL_CHECKS_JOB_CHECKS_H_
#define GOSSIPGRAD_GGCTL_CHECKS_JOB_CHECKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "core/spec/job_spec.h"
#include "ggctl/data/checks.h"
#include "ggctl/jobfile/job_file.h"

namespace gg {

// More processes than that are no use on one machine, and exhaust it before anything can be said.
inline constexpr int64_t kMostWorkersHere = 256;

// Where the workers of the job will run.
struct JobPlace {
  // On this machine, all spec.workers.max of them (`local run`, `compare`); else on others, which may have other files.
  bool here = false;
  // Of --topology, with `here`. What is wrong with it itself is said by ParseWorkerPlaces.
  std::vector<std::string> topology = {};
  // Without `here`: the user asks about this machine's data (`validate`), so its problems are errors.
  bool validating = false;
  bool uploaded = false;  // relative paths count from the directory that the workers unpack
};

// `spec` is valid (core/spec/validate.h); gets the checksum of its model.file, if it has none.
Findings CheckOnThisMachine(const JobPlace& place, JobSpec& spec, DataChecker& checker);
inline Findings CheckOnThisMachine(const JobPlace& place, JobSpec& spec) {
  DataChecker checker;
  return CheckOnThisMachine(place, spec, checker);
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CHECKS_JOB_CHECKS_H_
