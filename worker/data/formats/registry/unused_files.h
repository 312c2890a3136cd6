// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the files under data.path that are not among a reader's sources.
// Thread-safety: a function of its arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNUSED_FILES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNUSED_FILES_H_

#include <string>

#include "absl/status/status.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// Counts them as skipped, and warns of those that may be samples, labels or a split. The data was
// found at `set`, within the directory `top`; `data.test` may be null. kInvalidArgument: the data is
// a small part of what lies there. Also the errors of may_continue.
absl::Status CountUnusedFiles(const std::string& top, const std::string& set, OpenedData& data,
                              const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNUSED_FILES_H_
