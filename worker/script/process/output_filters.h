// SPDX-License-Identifier: Apache-2.0
//
// What a script's output passes before it is cut into lines.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_FILTERS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_FILTERS_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace gg {

// Replaces the values of secrets by "***". Each line of a value counts by itself.
class SecretMask {
 public:
  static constexpr size_t kMinBytes = 4;  // Shorter lines would match everywhere.

  explicit SecretMask(const std::map<std::string, std::string>& secrets = {});

  std::string Apply(absl::string_view text) const;
  // Masks a stream. It holds back an end that may be the start of a value.
  std::string Feed(absl::string_view bytes);
  std::string Finish() { return Apply(std::exchange(held_, "")); }

 private:
  std::vector<std::pair<std::string, absl::string_view>> replacements_;
  std::string held_;
};

// Returns the variables of a worker's environment whose values its scripts' output must not show:
// those named like a credential, and those named GOSSIPGRAD_MASK_*, which the Helm charts fill
// from Secrets. It skips short values, booleans, and paths below a directory of this machine.
// The result is only for a SecretMask: scripts must not get the GOSSIPGRAD_* variables.
std::map<std::string, std::string> SecretsOfWorker(
    const std::map<std::string, std::string>& environment);

// Keeps a flood of output from slowing the script or the worker. Beyond its budget it passes on only
// the end of what has come, once a second, after a line that counts the rest.
class FloodGate {
 public:
  static constexpr double kBurstBytes = 2 << 20;
  static constexpr double kBytesPerSecond = 64 << 10;
  static constexpr size_t kKeptBytes = 16 << 10;

  // Returns what may pass now. Call it without bytes too, every second or more often.
  std::string Feed(absl::string_view bytes, absl::Time now);
  std::string Finish();

 private:
  double budget_ = kBurstBytes;
  absl::Time refilled_ = absl::InfinitePast();
  absl::Time reopens_ = absl::InfinitePast();
  std::string held_;
  size_t skipped_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_FILTERS_H_
