// SPDX-License-Identifier: Apache-2.0
//
// Which shards a job's paths name, and the split of each.
// Thread-safety: functions of their arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_LIST_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_LIST_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// Absolute paths or URLs. The shards of one list are all local or all remote.
struct ShardList {
  std::vector<std::string> train;  // never empty
  std::vector<std::string> test, validation;
  std::vector<std::string> unused;       // of no split, beside shards that are named for training
  std::vector<std::string> replaced;     // by spec.test_path
  std::vector<std::string> class_files;  // where classes.txt may be, the best place first
  std::vector<DataWarning> warnings;
};

// A shard's split follows from its file name, else from its directory unless all shards share it;
// the rest is training data. spec.test_path replaces the test and validation shards of spec.path.
// kNotFound: no shards, or a missing one. kFailedPrecondition: a conversion is unfinished.
absl::StatusOr<ShardList> ListShards(const DataSpec& spec);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_LIST_H_
