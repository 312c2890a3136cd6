// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/hidden_keys.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "security/tls_files.h"

namespace gg {
namespace {

// Hiding the whole directory also hides a renewed key. It must not take the user's files along.
bool HoldsOnlyTlsFiles(const std::filesystem::path& directory) {
  std::error_code error;
  if (std::filesystem::equivalent(directory, ".", error)) return false;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    // Kubernetes keeps the versions of a Secret under names that begin with two dots.
    if (!name.starts_with("tls.") && !name.starts_with("ca.") && !name.starts_with(".."))
      return false;
  }
  return !error;
}

// `ggctl certs` keeps the keys of all roles in directories beside the CA's.
std::vector<std::string> KeysOfCaIn(const std::filesystem::path& directory) {
  std::error_code error;
  if (!std::filesystem::exists(directory / "ca.key", error)) return {};
  std::vector<std::string> keys = {directory / "ca.key"};
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error))
    keys.push_back(TlsFiles::In(entry->path()).key);
  return keys;
}

std::vector<std::string> PathsOfKeys(const WorkerFlags& flags) {
  std::error_code ignored;
  const std::filesystem::path tls = std::filesystem::canonical(flags.tls, ignored);
  std::vector<std::string> paths = {TlsFiles::In(tls).key};
  if (flags.join.has_value()) {
    paths.push_back(tls.parent_path());  // It has all of this user's keys for the cluster.
  } else if (HoldsOnlyTlsFiles(tls)) {
    paths.push_back(tls);
  }
  std::ranges::copy(KeysOfCaIn(tls.parent_path()), std::back_inserter(paths));
  if (std::filesystem::is_regular_file(flags.join_file, ignored))
    paths.push_back(std::filesystem::canonical(flags.join_file, ignored));
  return paths;
}

}  // namespace

HiddenPaths KeysToHide(const WorkerFlags& flags, Logger& log) {
  const bool starts_scripts = flags.allow_scripts && flags.script_fd < 0;
  // A wrapper may need mounts or sudo for its own sandbox.
  if (!starts_scripts || flags.tls.empty() || flags.no_hide_keys || !flags.script_wrapper.empty())
    return {};
  absl::StatusOr<HiddenPaths> hidden = FindHidingMethod(PathsOfKeys(flags));
  if (hidden.ok()) return *std::move(hidden);
  log.Info("scripts can read this worker's key",
           {{"reason", std::string(hidden.status().message())}});
  return {};
}

}  // namespace gg
