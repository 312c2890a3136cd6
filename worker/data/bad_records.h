// SPDX-License-Identifier: Apache-2.0
//
// The job's policy for records that cannot be read or decoded, and those that this worker has met.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DATA_BAD_RECORDS_H_
#define GOSSIPGRAD_WORKER_DATA_BAD_RECORDS_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/sync.h"

namespace gg {

class BadRecords {
 public:
  explicit BadRecords(const DataSpec& spec)
      : skip_(spec.bad_records == "skip"), limit_(spec.max_bad_records) {}

  // OK: the record is to be skipped; it counts once however often it is met. kDataLoss: the job
  // fails, with the name, the reason and the remedy.
  absl::Status Report(const std::string& name, absl::string_view reason);

  // "name: reason" of each record that was skipped for the first time since the last call.
  std::vector<std::string> TakeNew();

 private:
  const bool skip_;
  const int64_t limit_;

  Mutex mu_;
  std::set<std::string> names_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> new_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_BAD_RECORDS_H_
