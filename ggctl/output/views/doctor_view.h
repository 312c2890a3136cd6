// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl doctor` found out, for people and for programs.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DOCTOR_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DOCTOR_VIEW_H_

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "ggctl/checks/doctor_cluster.h"
#include "ggctl/exit_code.h"

namespace gg {

struct DoctorReport {
  std::string host;
  std::vector<Check> machine;
  std::optional<ClusterFacts> facts;  // nothing: no coordinator was named
  std::vector<Check> cluster;
};

// kUnavailable: no coordinator answered; kGeneral: something else failed. Warnings are no failure.
ExitCode ExitCodeOf(const DoctorReport& report);

// `width`: columns to break long lines at; 0 = each check stays on its line, its remedy on the next.
std::string DoctorToText(const DoctorReport& report, int width);
nlohmann::ordered_json DoctorToJson(const DoctorReport& report);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_DOCTOR_VIEW_H_
