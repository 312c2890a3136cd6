// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl doctor rdma` found out, for people and for programs.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_RDMA_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_RDMA_VIEW_H_

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/exit_code.h"
#include "rdma/check/link_test.h"
#include "rdma/check/survey.h"
#include "rdma/gpu_memory.h"

namespace gg {

struct RdmaView {
  std::string host;
  rdma::Survey survey;
  uint64_t need_bytes = 0;
  // What was tested, in words: "this machine with itself", and the outcome; nothing: no port to test.
  std::string test;
  std::optional<absl::StatusOr<rdma::LinkFigures>> figures = std::nullopt;
  // How the chosen port's card reaches the GPU's memory. An error: there is no GPU, which is no problem; nothing: no port.
  std::optional<absl::StatusOr<rdma::GpuReach>> gpu = std::nullopt;
};

// What is missing or wrong, each with its remedy. Empty: workers of this machine can use RDMA.
std::vector<std::string> ProblemsOf(const RdmaView& view);
// kNoDevice where no port can be used, kGeneral for anything else that is wrong.
ExitCode ExitCodeOf(const RdmaView& view);

std::string RdmaToText(const RdmaView& view);
nlohmann::ordered_json RdmaToJson(const RdmaView& view);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_RDMA_VIEW_H_
