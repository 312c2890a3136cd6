// SPDX-License-Identifier: Apache-2.0
//
// WebDataset: tar shards in which adjacent members with one key are a sample (0001.jpg, 0001.cls).
// Records are read in place, from local files or over HTTP(S).
// Thread-safety: as OpenData.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WEBDATASET_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WEBDATASET_H_

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/found_data.h"

namespace gg {

// `ggctl data convert` keeps this file beside the shards until it has written them all.
inline constexpr absl::string_view kIncompleteConversionFile = "convert.incomplete";

// spec.path and spec.test_path are each a directory, a shard, or a path or URL with braces.
// Errors as OpenData.
absl::StatusOr<FoundData> OpenWebDataset(const DataSpec& spec, const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WEBDATASET_H_
