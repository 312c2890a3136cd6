// SPDX-License-Identifier: Apache-2.0
//
// What the tables of `get` and `describe` hold: the head, then a row for each thing. Table() lays
// them out. Thread-safety: pure functions, but for the clock that ages are counted by.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_TABLES_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_TABLES_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

using Rows = std::vector<std::vector<std::string>>;

// Host and port of what a worker published; what its peers use beside them is for programs.
std::string ShortAddress(absl::string_view address);

// How the job's view departs from its spec, in one line: "shares by speed, encoding int8".
std::string TuningText(const gossipgrad::v1::Job& job);

// The last column is LOGGED if a job runs a script, and SCRIPTS if a worker allows scripts.
Rows JobTable(const std::vector<gossipgrad::v1::Job>& jobs, bool wide);
Rows WorkerTable(const std::vector<gossipgrad::v1::WorkerStatus>& workers, bool wide);
// The workers of one job, in rank order. SAMPLES/STEP, SPEED and USED appear once they are known.
Rows MemberTable(const gossipgrad::v1::Job& job, bool wide);
// The ranks in each site, as the job's members report it. Empty unless there are several sites.
Rows SiteTable(const gossipgrad::v1::Job& job);
// Where the time went, mean over the workers.
Rows PhaseTable(const gossipgrad::v1::JobResult& result);

// The columns of `table` that have these titles, in this order.
Rows ColumnsOf(const Rows& table, const std::vector<absl::string_view>& titles);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_TABLES_H_
