// SPDX-License-Identifier: Apache-2.0
//
// Notices an incomplete download by the names of its shards, such as train-00001-of-00004.tar.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_SHARD_COUNT_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_SHARD_COUNT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace gg {

// `shards` are the local files of one split. `remedy` says how to use a part of them on purpose.
// kInvalidArgument: a name says that there are more.
absl::Status CheckShardCount(const std::vector<std::string>& shards, absl::string_view remedy);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_SHARD_COUNT_H_
