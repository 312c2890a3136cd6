// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/tuning/choice_identity.h"

#include <fstream>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "dnnl.hpp"

namespace gg::onednn {
namespace {

// Counts up when the ways of an op, or their order, change: choices are numbers of ways.
constexpr int kAlgorithmsVersion = 8;

std::string ProcessorName() {
  std::ifstream info("/proc/cpuinfo");
  std::string line;
  while (std::getline(info, line)) {
    if (absl::StartsWith(line, "model name")) {
      const size_t colon = line.find(':');
      if (colon != std::string::npos) {
        return std::string(absl::StripAsciiWhitespace(line.substr(colon + 1)));
      }
    }
  }
  return "unknown processor";
}

}  // namespace

std::string ChoiceIdentity(int threads) {
  const dnnl_version_t* version = dnnl_version();
  const std::string identity =
      absl::StrCat(ProcessorName(), ", isa ", static_cast<int>(dnnl::get_effective_cpu_isa()),
                   ", oneDNN ", version->major, ".", version->minor, ".", version->patch, ", ways ",
                   kAlgorithmsVersion, ", threads ", threads);
  return absl::StrReplaceAll(identity, {{"\t", " "}, {"\n", " "}});
}

}  // namespace gg::onednn
