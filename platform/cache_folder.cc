// SPDX-License-Identifier: Apache-2.0
#include "platform/cache_folder.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <pwd.h>
#include "absl/strings/str_cat.h"

namespace gg {

std::string DefaultCacheFolder() {
  // The base directory specification: a relative path is to be taken for none.
  const char* cache = std::getenv("XDG_CACHE_HOME");
  if (cache != nullptr && cache[0] == '/') return absl::StrCat(cache, "/gossipgrad");
  const char* home = std::getenv("HOME");
  if (home != nullptr && home[0] == '/') return absl::StrCat(home, "/.cache/gossipgrad");
  return "";
}

std::string HomeDirectory() {
  const char* const home = std::getenv("HOME");
  if (home != nullptr && home[0] == '/') return home;
  const passwd* const user = getpwuid(getuid());
  return user != nullptr ? user->pw_dir : "";
}

std::string StateDirectory() {
  const char* const state = std::getenv("XDG_STATE_HOME");
  if (state != nullptr && state[0] == '/') return absl::StrCat(state, "/gossipgrad");
  return HomeDirectory() + "/.local/state/gossipgrad";
}

absl::Status MakeCacheFolder(const std::string& folder) {
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error) {
    return absl::UnavailableError(absl::StrCat("cannot make ", folder, ": ", error.message()));
  }
  if (access(folder.c_str(), W_OK | X_OK) != 0) {
    return absl::ErrnoToStatus(errno, absl::StrCat("cannot write to ", folder));
  }
  return absl::OkStatus();
}

}  // namespace gg
