// SPDX-License-Identifier: Apache-2.0
//
// Where a process keeps what it could find out again, for the next one.
// Thread-safety: pure reads of the system, and one mkdir.
#ifndef GOSSIPGRAD_PLATFORM_CACHE_FOLDER_H_
#define GOSSIPGRAD_PLATFORM_CACHE_FOLDER_H_

#include <string>

#include "absl/status/status.h"

namespace gg {

// $XDG_CACHE_HOME/gossipgrad, else $HOME/.cache/gossipgrad, else "": nowhere.
std::string DefaultCacheFolder();

// Makes `folder`, and those above it, where they are missing. Not OK when it cannot be written to: says why, and names
// the folder.
absl::Status MakeCacheFolder(const std::string& folder);

// From the user database where there is no HOME, as in a provider's start script.
std::string HomeDirectory();
// gossipgrad in $XDG_STATE_HOME, or in ~/.local/state.
std::string StateDirectory();

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_CACHE_FOLDER_H_
