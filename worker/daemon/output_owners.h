// SPDX-License-Identifier: Apache-2.0
//
// Decides which machine's file of a DDP program's output counts, if several have one of that name.
// As on a shared disk, it is that of the latest start. A start is known by the number of its view.
// Thread-safety: pure functions but for the files.
#ifndef GOSSIPGRAD_WORKER_DAEMON_OUTPUT_OWNERS_H_
#define GOSSIPGRAD_WORKER_DAEMON_OUTPUT_OWNERS_H_

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "files/tree.h"
#include "worker/daemon/model_delivery.h"

namespace gg {

using StartsByFile = std::map<std::string, uint64_t>;  // 0: before any start on this machine.

// Leaves a mark in the job's directory. If that fails, the files count as those of an earlier start.
void MarkStart(const std::string& job_directory, uint64_t view);
// `output` is the result of ListOutput. `inherited` files count as older than any start.
StartsByFile StartsOfFiles(const Delivery& delivery, const FileTree& output,
                           const std::set<std::filesystem::path>& inherited);

// Returns what a member tells the others.
std::string ListOfFiles(const StartsByFile& files);
// Returns the rank that uploads each file, from the lists of all members.
std::map<std::string, int> OwnersOfFiles(const std::vector<std::string>& lists);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_OUTPUT_OWNERS_H_
