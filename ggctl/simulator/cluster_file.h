// SPDX-License-Identifier: Apache-2.0
//
// From a cluster file and command line overrides to a checked Cluster. All problems are reported at
// once. The keys are in docs/simulate.md; those of `exchange` are the job file's.
// Thread-safety: pure, except that it reads the ONNX file that `model.file` names.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_FILE_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_FILE_H_

#include <string>
#include <vector>

#include "ggctl/jobfile/job_file.h"
#include "ggctl/simulator/cluster.h"

namespace gg::simulator {

struct ClusterFile {
  Cluster cluster;              // meaningful if there are no errors
  std::vector<Problem> errors;  // by line
  std::string text;             // what positions count in
};

ClusterFile ParseClusterFile(const JobFileInput& input);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_FILE_H_
