// SPDX-License-Identifier: Apache-2.0
//
// What the commands that read many records share: their order, the threads, and the bad ones.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_GGCTL_DATA_RECORDS_H_
#define GOSSIPGRAD_GGCTL_DATA_RECORDS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "worker/data/dataset.h"
#include "worker/samples/sample_set.h"

namespace gg {

struct UnreadableRecord {
  std::string name, reason;
};

// "name: reason" as one line.
std::string ToString(const UnreadableRecord& record);

// Called on the caller's thread with the records done so far.
using RecordProgress = std::function<void(int64_t done, int64_t total)>;

// All indices of `data`. `stream` is that of core/rng.h.
std::vector<SampleId> ShuffledRecords(const Dataset& data, uint64_t seed, absl::string_view stream);

// By label: numbers as text where the data has no names; empty for float targets.
std::vector<std::string> ClassNamesOrNumbers(const Dataset& data);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_RECORDS_H_
