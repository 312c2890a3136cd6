// SPDX-License-Identifier: Apache-2.0
//
// The numbers that a script logs: the newest of each name, and their means by epoch.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_LOGGED_NUMBERS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_LOGGED_NUMBERS_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "core/metrics/sink.h"
#include "worker/train/reporter.h"

namespace gg {

class LoggedNumbers {
 public:
  static constexpr size_t kMaxNames = 32, kMaxNameBytes = 63;

  // `metrics` must outlive this.
  explicit LoggedNumbers(MetricSink& metrics) : metrics_(metrics) {}

  // The epoch that the following numbers belong to.
  void SetEpoch(uint64_t epoch);
  // kInvalidArgument: a malformed name, or one too many.
  absl::Status Add(const std::string& name, double value);

  const NamedNumbers& newest() const { return newest_; }
  NamedNumbers MeansOf(uint64_t epoch) const;

 private:
  struct Sum {
    double total = 0, count = 0;
  };
  MetricSink& metrics_;
  uint64_t epoch_ = 0;
  NamedNumbers newest_;
  std::map<uint64_t, std::map<std::string, Sum>> sums_;  // an epoch may be reopened after a loss
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROTOCOL_LOGGED_NUMBERS_H_
