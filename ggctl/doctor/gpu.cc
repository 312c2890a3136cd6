// SPDX-License-Identifier: Apache-2.0
#include "ggctl/doctor/gpu.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "platform/gpu/nvidia.h"
#ifdef GG_HAVE_CUDA
#include "kernels/cuda/base/libraries.h"
#endif

namespace gg {
namespace {

constexpr double kGibibyte = 1 << 30;
// Below, not even small networks have room.
constexpr double kLittleGpuMemory = kGibibyte / 2;

std::string Line(const std::filesystem::path& file) {
  std::string line;
  std::ifstream in(file);
  std::getline(in, line);
  return line;
}

std::string TextOf(const GpuModel& gpu) {
  const GpuReadings& now = gpu.now;
  if (!now.used_bytes.has_value() || !now.free_bytes.has_value()) return gpu.name;
  return absl::StrFormat("%s with %.0f GiB", gpu.name,
                         (*now.used_bytes + *now.free_bytes) / kGibibyte);
}

// "2 x NVIDIA H200 with 140 GiB, driver 580.65.06"
std::string TextOf(const GpuList& list) {
  std::vector<std::pair<std::string, int>> kinds;
  for (const GpuModel& gpu : list.gpus) {
    const std::string kind = TextOf(gpu);
    const auto known = std::find_if(kinds.begin(), kinds.end(),
                                    [&](const auto& other) { return other.first == kind; });
    if (known == kinds.end()) {
      kinds.emplace_back(kind, 1);
    } else {
      ++known->second;
    }
  }
  const auto append = [](std::string* out, const std::pair<std::string, int>& kind) {
    absl::StrAppend(out, kind.second > 1 ? absl::StrCat(kind.second, " x ") : "", kind.first);
  };
  return absl::StrCat(absl::StrJoin(kinds, ", ", append), ", driver ", list.driver);
}

Check CheckShown(const GpuList& list, bool cuda) {
  const std::string found = TextOf(list);
  if (!cuda) {
    return {"gpu", Verdict::kWarning, absl::StrCat(found, ", but libcuda.so.1 is missing"),
            "install the whole driver; a container gets it with "
            "NVIDIA_DRIVER_CAPABILITIES=compute,utility"};
  }
  for (const GpuModel& gpu : list.gpus) {
    if (!gpu.working.ok()) {
      return {"gpu", Verdict::kFailed,
              absl::StrCat(found, "; ", gpu.name, ": ", gpu.working.message()),
              "`dmesg | grep Xid` may say why; the machine usually needs a reboot"};
    }
    if (gpu.now.free_bytes.value_or(kLittleGpuMemory) < kLittleGpuMemory) {
      return {"gpu", Verdict::kWarning, absl::StrCat(found, "; one GPU is almost out of memory"),
              "`nvidia-smi` shows what uses it; CUDA_VISIBLE_DEVICES gives a worker another GPU"};
    }
  }
  return Fine("gpu", found);
}

}  // namespace

GpuFacts ReadGpus() {
  constexpr char kNvidia[] = "0x10de", kDisplay[] = "0x03";  // PCI ids of the maker and of the kind
  GpuFacts facts{.on_bus = 0, .cuda = HasNvidiaDriver(), .shown = ListGpus()};
  std::error_code none;
  for (const auto& device : std::filesystem::directory_iterator("/sys/bus/pci/devices", none)) {
    facts.on_bus += Line(device.path() / "vendor") == kNvidia &&
                    absl::StartsWith(Line(device.path() / "class"), kDisplay);
  }
  return facts;
}

Check CheckGpus(const GpuFacts& facts) {
  if (facts.shown.ok() && !facts.shown->gpus.empty()) return CheckShown(*facts.shown, facts.cuda);
  if (facts.on_bus == 0) return Fine("gpu", "no NVIDIA GPU: workers compute on the CPU");
  const std::string found = absl::StrCat(facts.on_bus, " NVIDIA GPU(s), ");
  if (!facts.cuda) {
    return {"gpu", Verdict::kWarning, absl::StrCat(found, "but no driver"),
            "install the driver (libcuda.so.1); for a container start it with `--gpus all`"};
  }
  return {"gpu", Verdict::kWarning, absl::StrCat(found, "but the driver shows none"),
          facts.shown.ok() ? "this user or container lacks permission: check /dev/nvidia*"
                           : std::string(facts.shown.status().message())};
}

std::optional<absl::Status> ReadCudaSupport() {
  const absl::StatusOr<GpuList> shown = ListGpus();
  if (!shown.ok() || shown->gpus.empty() || !HasNvidiaDriver()) return std::nullopt;
#ifdef GG_HAVE_CUDA
  return cuda::CheckVisibleGpus();
#else
  return absl::UnavailableError(
      "this build has no CUDA: use the CUDA image, or build with GG_WITH_CUDA=ON (docs/cuda.md)");
#endif
}

Check CheckCudaSupport(const absl::Status& support) {
  if (support.ok()) return Fine("cuda", "the kernels and cuDNN support every visible GPU");
  // No failure: scripts bring their own libraries, and CPU jobs need none.
  return {"cuda", Verdict::kWarning, "jobs with device cuda would fail",
          std::string(support.message())};
}

}  // namespace gg
