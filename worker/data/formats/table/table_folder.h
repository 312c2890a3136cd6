// SPDX-License-Identifier: Apache-2.0
//
// An image folder whose labels or splits may be in tables. What they say is cached until a table or
// a directory changes. Errors and thread-safety: as OpenData.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FOLDER_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FOLDER_H_

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/image_folder.h"

namespace gg {

// spec.path and spec.test_path are each a directory or a table. `paths` are the class directories
// that were found there; `paths.train` is "" if there are none.
absl::StatusOr<FoundData> OpenImagesWithTables(const DataSpec& spec, const ImageFolderPaths& paths,
                                               const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FOLDER_H_
