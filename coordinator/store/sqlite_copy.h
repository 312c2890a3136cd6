// SPDX-License-Identifier: Apache-2.0
//
// A copy of an open database by SQLite's online backup, which carries over what the same connection writes meanwhile. It is made in a file
// without a name beside the database: it takes as much room again there, and nothing is left of it however the process ends.
// Thread-safety: the thread of the connection.
#ifndef GOSSIPGRAD_COORDINATOR_STORE_SQLITE_COPY_H_
#define GOSSIPGRAD_COORDINATOR_STORE_SQLITE_COPY_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "coordinator/store/job_store.h"

struct sqlite3;  // NOLINT(readability-identifier-naming): the library's name

namespace gg {

// `db`, whose file is `path`, outlives the copy. kResourceExhausted: the disk is full. Else kUnavailable.
absl::StatusOr<std::unique_ptr<StoreCopy>> BeginSqliteCopy(sqlite3* db, const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STORE_SQLITE_COPY_H_
