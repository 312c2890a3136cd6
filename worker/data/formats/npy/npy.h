// SPDX-License-Identifier: Apache-2.0
//
// NumPy arrays in .npy and .npz files, read in place. Inputs and their labels or targets are paired
// by name. Only labels are held in memory, and nothing is ever unpickled.
// Thread-safety: as OpenData.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_H_

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/found_data.h"

namespace gg {

// spec.path is a directory or one .npz file. Errors as OpenData; kInvalidArgument also where the
// targets are no class labels and options.float_targets is not set.
absl::StatusOr<FoundData> OpenNpy(const DataSpec& spec, const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_H_
