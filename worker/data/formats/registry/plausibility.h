// SPDX-License-Identifier: Apache-2.0
//
// Whether a data set of any format is what its reader took it for
// (docs/formats/datasets.md#checks). Findings are added to its warnings.
// Thread-safety: functions of their arguments and the data.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_PLAUSIBILITY_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_PLAUSIBILITY_H_

#include "absl/status/status.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// From names and labels alone. `data.test` is null if the data has no test split.
void CheckClassesAndLabels(OpenedData& data);

// From a seeded choice of the records of both splits, within a budget of bytes and time. Errors:
// those of may_continue, and those of Dataset::Read but kDataLoss.
absl::Status CheckRecords(OpenedData& data, bool remote, const OpenOptions& options);

// For a job, which would report the test result. Naming one path for both splits allows the leak.
// kInvalidArgument: CheckRecords has found test samples among the training samples.
absl::Status RefuseLeak(const DataSpec& spec, const OpenedData& data);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_PLAUSIBILITY_H_
