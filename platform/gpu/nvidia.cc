// SPDX-License-Identifier: Apache-2.0
#include "platform/gpu/nvidia.h"

#include <dlfcn.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/status.h"

namespace gg {

bool HasNvidiaDriver() {
  void* const driver = dlopen("libcuda.so.1", RTLD_LAZY | RTLD_LOCAL);
  if (driver == nullptr) return false;
  dlclose(driver);
  return true;
}

bool NamesGpu(absl::string_view text) {
  if (absl::StartsWith(text, "GPU-") || absl::StartsWith(text, "MIG-")) {
    return text.size() > 4 && !absl::StrContains(text, ',');
  }
  return !text.empty() && std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
}

absl::StatusOr<std::vector<std::string>> VisibleGpus(const char* variable,
                                                     const std::string& nvml) {
  std::vector<std::string> visible;
  if (variable != nullptr) {
    for (absl::string_view entry : absl::StrSplit(variable, ',')) {
      entry = absl::StripAsciiWhitespace(entry);
      if (!NamesGpu(entry)) break;  // as CUDA does, for example at -1
      visible.emplace_back(entry);
    }
    return visible;
  }
  GG_ASSIGN_OR_RETURN(const GpuList list, ListGpus(nvml));
  // Numbers keep CUDA's order, in which the fastest GPU is first, but do not reach MIG instances.
  const bool by_uuid = std::any_of(list.gpus.begin(), list.gpus.end(),
                                   [](const GpuModel& gpu) { return gpu.instances.has_value(); });
  for (const GpuModel& gpu : list.gpus) {
    if (gpu.instances.has_value()) {
      visible.insert(visible.end(), gpu.instances->begin(), gpu.instances->end());
    } else if (gpu.working.ok()) {
      visible.push_back(by_uuid ? gpu.uuid : absl::StrCat(visible.size()));
    }
  }
  return visible;
}

absl::StatusOr<std::string> ChooseGpu(const std::string& wish, const char* variable,
                                      const std::string& nvml) {
  size_t position = 0;
  const bool numbered = absl::SimpleAtoi(wish, &position);
  const absl::StatusOr<std::vector<std::string>> visible = VisibleGpus(variable, nvml);
  // Where there is no list to look it up in, CUDA judges the wish.
  if (!visible.ok() || (!numbered && variable == nullptr)) return wish;
  if (numbered && position < visible->size()) return (*visible)[position];
  if (!numbered && std::find(visible->begin(), visible->end(), wish) != visible->end()) return wish;
  return absl::UnavailableError(
      absl::StrCat("there is no GPU ", wish, " among the ", visible->size(), " that ",
                   variable == nullptr ? "the driver shows" : "CUDA_VISIBLE_DEVICES lists", " (",
                   absl::StrJoin(*visible, ","), "): give a position in that list, from 0"));
}

}  // namespace gg
