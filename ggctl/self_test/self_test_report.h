// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl doctor --self-test` found, for people and as the file for a bug report.
// Thread-safety: values and pure functions, but SelfTestToJson reads the system's description.
#ifndef GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_REPORT_H_
#define GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_REPORT_H_

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "ggctl/self_test/part.h"

namespace gg {

struct SelfTestPart {
  std::string name;  // "kernels cuda:0 bf16"
  PartVerdict verdict;
  double seconds = 0;
  nlohmann::ordered_json logs = nullptr;  // as PartOutput::logs, if it failed
};

struct SelfTestReport {
  absl::Time started;
  nlohmann::ordered_json inventory = nullptr;  // the details of gg-worker's part "versions"
  std::vector<SelfTestPart> parts = {};

  int Count(PartResult result) const;
};

std::string PartLine(const SelfTestPart& part);
// The totals, and the parts that failed.
std::string SelfTestSummary(const SelfTestReport& report);
nlohmann::ordered_json SelfTestToJson(const SelfTestReport& report);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_REPORT_H_
