// SPDX-License-Identifier: Apache-2.0
//
// Data that people have and no reader takes, each with its remedy.
// Thread-safety: pure functions of their arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNREADABLE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNREADABLE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "worker/data/formats/registry/survey.h"

namespace gg {

// By a file's name: "is a packed archive; unpack it ...". A .tar file is taken to be no shard.
std::optional<absl::string_view> UnreadableFileHint(absl::string_view name);

// For directories in which no data set was found, the least deep first.
std::optional<std::string> UnreadableDataHint(Survey& survey,
                                              const std::vector<std::string>& directories);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_UNREADABLE_H_
