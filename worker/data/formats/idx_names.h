// SPDX-License-Identifier: Apache-2.0
//
// The files of an IDX set under the names that people have: train-images-idx3-ubyte.gz,
// emnist-digits-test-labels-idx1-ubyte, train-images.idx3-ubyte, or Kaggle's directory of that name.
// Thread-safety: pure functions of the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_IDX_NAMES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_IDX_NAMES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/open_data.h"

namespace gg {

inline constexpr absl::string_view kIdxRemedy =
    "put the four files of the set there, as published (train-images-idx3-ubyte.gz, ...)";

bool IsIdxName(absl::string_view name);

struct IdxPair {
  std::string images, labels;  // paths
};

// The training pair, then the test pair if there is one. spec.path is their directory, or the
// training image file. kNotFound: a file is missing. kInvalidArgument: several sets (lists them).
absl::StatusOr<std::vector<IdxPair>> FindIdxSet(const DataSpec& spec,
                                                std::vector<DataWarning>& warnings);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_IDX_NAMES_H_
