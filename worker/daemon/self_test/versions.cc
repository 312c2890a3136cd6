// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/self_test/versions.h"

#include <dlfcn.h>

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "platform/gpu/nvidia.h"
#include "platform/gpu/nvml.h"
#include "telemetry/build_version.h"

namespace gg {
namespace {

constexpr char kMissing[] = "none";
constexpr char kCudaDriver[] = "libcuda.so.1";
#ifdef GG_CUDA_TOOLKIT
constexpr absl::string_view kToolkit = GG_CUDA_TOOLKIT;
#else
constexpr absl::string_view kToolkit = kMissing;
#endif

// Null if the library or the function is missing. The library stays open. The callers spell out
// the signatures, because a build without CUDA has no headers for them.
template <typename Signature>
Signature* FindFunction(const std::string& library, const char* name) {
  void* const handle = dlopen(library.c_str(), RTLD_LAZY | RTLD_LOCAL);
  return handle == nullptr ? nullptr : reinterpret_cast<Signature*>(dlsym(handle, name));
}

std::string DriverCudaVersion() {
  auto* const get = FindFunction<int(int*)>(kCudaDriver, "cuDriverGetVersion");
  int version = 0;
  if (get == nullptr || get(&version) != 0) return kMissing;
  return absl::StrCat(version / 1000, ".", version % 1000 / 10);
}

std::string CublasVersion() {
  auto* const get = FindFunction<int(int, int*)>(
      absl::StrCat("libcublas.so.", kToolkit.substr(0, kToolkit.find('.'))), "cublasGetProperty");
  int major = 0, minor = 0, patch = 0;
  if (get == nullptr || get(0, &major) != 0 || get(1, &minor) != 0 || get(2, &patch) != 0) {
    return kMissing;
  }
  return absl::StrCat(major, ".", minor, ".", patch);
}

std::string CudnnVersion() {
  auto* const get = FindFunction<size_t()>("libcudnn.so.9", "cudnnGetVersion");
  if (get == nullptr) return kMissing;
  const size_t version = get();
  return absl::StrCat(version / 10000, ".", version / 100 % 100, ".", version % 100);
}

std::string OneDnnVersion() {
  struct Head {  // of dnnl_version_t
    int major, minor, patch;
  };
  auto* const get = reinterpret_cast<const Head* (*)()>(dlsym(RTLD_DEFAULT, "dnnl_version"));
  return get == nullptr ? kMissing
                        : absl::StrCat(get()->major, ".", get()->minor, ".", get()->patch);
}

// It has no call for this, but its file is named libibverbs.so.1.ABI.MAJOR.MINOR.
std::string RdmaCoreVersion() {
  auto* const any = FindFunction<void()>("libibverbs.so.1", "ibv_get_device_list");
  Dl_info info = {};
  if (any == nullptr || dladdr(reinterpret_cast<void*>(any), &info) == 0) return kMissing;
  std::error_code error;
  const std::string file = std::filesystem::canonical(info.dli_fname, error).filename();
  const std::vector<std::string> parts = absl::StrSplit(file, absl::MaxSplits('.', 4));
  return parts.size() == 5 ? parts.back() : "unknown";
}

}  // namespace

std::map<std::string, std::string> ReadVersions() {
  const absl::StatusOr<GpuList> gpus = ListGpus();
  return {{"gg_worker", std::string(SoftwareVersion())},
          {"nvidia_driver", gpus.ok() ? gpus->driver : kMissing},
          {"cuda_driver", DriverCudaVersion()},
          {"cuda_toolkit", std::string(kToolkit)},
          {"cublas", CublasVersion()},
          {"cudnn", CudnnVersion()},
          {"onednn", OneDnnVersion()},
          {"rdma_core", RdmaCoreVersion()}};
}

GpuInventory ReadGpuInventory() {
  GpuInventory inventory;
  if (const absl::StatusOr<GpuList> list = ListGpus(); list.ok()) {
    for (const GpuModel& gpu : list->gpus) inventory.names.push_back(gpu.name);
    inventory.ids = VisibleGpus(nullptr).value_or(inventory.ids);
    return inventory;
  }
  // A container may have CUDA without NVML.
  auto* const init = FindFunction<int(unsigned)>(kCudaDriver, "cuInit");
  auto* const get_count = FindFunction<int(int*)>(kCudaDriver, "cuDeviceGetCount");
  int count = 0;
  if (init != nullptr && get_count != nullptr && init(0) == 0 && get_count(&count) == 0) {
    for (int i = 0; i < count; ++i) inventory.ids.push_back(absl::StrCat(i));
  }
  return inventory;
}

}  // namespace gg
