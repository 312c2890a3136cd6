// SPDX-License-Identifier: Apache-2.0
//
// Opens samples that have no answers, for a trained model to predict them.
// Thread-safety: as OpenData.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_INPUTS_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_INPUTS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// `paths` are one of these, and the samples keep their order:
//   - image files, and directories of them, each searched recursively and sorted;
//   - one .npy or .npz file with an array of inputs;
//   - CSV files or Parquet files, and directories with the shards of one table.
//     options.feature_names are their inputs, and other columns are ignored. Without those names,
//     the inputs are all columns of numbers but indexes and answers.
// The result is not empty. It has one class, so every label is 0, and it has no targets. Name(i)
// identifies a sample. Errors: as OpenData.
absl::StatusOr<std::shared_ptr<const Dataset>> OpenInputs(const std::vector<std::string>& paths,
                                                          const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_INPUTS_H_
