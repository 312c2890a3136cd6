// SPDX-License-Identifier: Apache-2.0
#include "platform/gpu/nvml.h"

#include <dlfcn.h>

#include <array>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/status.h"

namespace gg {
namespace {

// Of NVML's interface, which keeps what it has under a name. Declared here, because its header is a package that few have.
constexpr int kSuccess = 0, kNoPermission = 4, kFunctionNotFound = 13;
constexpr int kSensorOfTheDie = 0;
constexpr unsigned kLongestText = 96;

// clang-format off
#define GG_NVML_FUNCTIONS(X)                               \
  X(nvmlInit_v2, int())                                    \
  X(nvmlShutdown, int())                                   \
  X(nvmlErrorString, const char*(int))                     \
  X(nvmlSystemGetDriverVersion, int(char*, unsigned))      \
  X(nvmlDeviceGetCount_v2, int(unsigned*))                 \
  X(nvmlDeviceGetHandleByIndex_v2, int(unsigned, void**))  \
  X(nvmlDeviceGetHandleByUUID, int(const char*, void**))   \
  X(nvmlDeviceGetName, int(void*, char*, unsigned))
// Older and later drivers may not have one of these.
#define GG_NVML_READINGS(X)                                                 \
  X(nvmlDeviceGetUtilizationRates, int(void*, Utilization*))                \
  X(nvmlDeviceGetMemoryInfo, int(void*, Memory*))                           \
  X(nvmlDeviceGetTemperature, int(void*, int, unsigned*))                   \
  X(nvmlDeviceGetTotalEnergyConsumption, int(void*, unsigned long long*))   \
  X(nvmlDeviceGetUUID, int(void*, char*, unsigned))                         \
  X(nvmlDeviceGetMigMode, int(void*, unsigned*, unsigned*))                 \
  X(nvmlDeviceGetMaxMigDeviceCount, int(void*, unsigned*))                  \
  X(nvmlDeviceGetMigDeviceHandleByIndex, int(void*, unsigned, void**))      \
  X(nvmlDeviceGetDeviceHandleFromMigDeviceHandle, int(void*, void**))
// clang-format on

template <typename Function, typename... Arguments>
bool Answers(Function* function, Arguments... arguments) {
  return function != nullptr && function(arguments...) == kSuccess;
}

}  // namespace

// The library, while somebody uses it.
class Nvml {
 public:
  static absl::StatusOr<std::shared_ptr<const Nvml>> Open(const std::string& name) {
    // It stays loaded: drivers do not expect to be unloaded.
    void* const library = dlopen(name.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (library == nullptr) {
      const char* const reason = dlerror();
      return absl::UnavailableError(
          absl::StrCat("cannot open ", name, ": ", reason == nullptr ? "no reason given" : reason,
                       "; it comes with NVIDIA's driver; a container gets it with "
                       "NVIDIA_DRIVER_CAPABILITIES=compute,utility"));
    }
    auto nvml = std::make_shared<Nvml>();
#define GG_FIND(function, type) \
  nvml->function = reinterpret_cast<std::add_pointer_t<type>>(dlsym(library, #function));
#define GG_NEED(function, type)                                                          \
  GG_FIND(function, type)                                                                \
  if (nvml->function == nullptr) {                                                       \
    return absl::UnavailableError(                                                       \
        absl::StrCat(name, " has no function " #function ": update the NVIDIA driver")); \
  }
    GG_NVML_FUNCTIONS(GG_NEED)
    GG_NVML_READINGS(GG_FIND)
#undef GG_NEED
#undef GG_FIND
    GG_RETURN_IF_ERROR(nvml->StatusOf(nvml->nvmlInit_v2(), "the NVIDIA driver does not work"));
    nvml->begun_ = true;
    return nvml;
  }
  Nvml() = default;
  Nvml(const Nvml&) = delete;
  Nvml& operator=(const Nvml&) = delete;
  ~Nvml() {
    if (begun_) nvmlShutdown();
  }

  absl::Status StatusOf(int result, absl::string_view what) const {
    if (result == kSuccess) return absl::OkStatus();
    return absl::UnavailableError(absl::StrCat(what, ": ", nvmlErrorString(result)));
  }

  // `whole`: the GPU that `device` is a part of; null: it is no part.
  absl::StatusOr<GpuReadings> Read(void* device, void* whole) const {
    int answers = 0, error = kFunctionNotFound;
    const auto answered = [&](auto* function, auto... arguments) {
      const int result = function == nullptr ? kFunctionNotFound : function(arguments...);
      if (result != kSuccess) error = result;
      answers += result == kSuccess;
      return result == kSuccess;
    };
    GpuReadings readings;
    Utilization busy = {};
    Memory memory = {};
    unsigned celsius = 0;
    unsigned long long millijoules = 0;
    if (answered(nvmlDeviceGetMemoryInfo, device, &memory)) {
      readings.used_bytes = static_cast<double>(memory.used);
      readings.free_bytes = static_cast<double>(memory.free);
    }
    if (answered(nvmlDeviceGetTemperature, whole == nullptr ? device : whole, kSensorOfTheDie,
                 &celsius)) {
      readings.celsius = celsius;
    }
    // What all parts of a GPU do together says nothing of one.
    if (whole == nullptr && answered(nvmlDeviceGetUtilizationRates, device, &busy)) {
      readings.utilization = busy.gpu / 100.0;
    }
    if (whole == nullptr && answered(nvmlDeviceGetTotalEnergyConsumption, device, &millijoules)) {
      readings.joules = static_cast<double>(millijoules) / 1000;
    }
    if (answers == 0) return StatusOf(error, "the GPU reports nothing");
    return readings;
  }

  std::string UuidOf(void* device) const {
    std::array<char, kLongestText> text = {};
    return Answers(nvmlDeviceGetUUID, device, text.data(), kLongestText) ? text.data() : "";
  }

  std::optional<std::vector<std::string>> InstancesOf(void* device) const {
    unsigned enabled = 0, pending = 0, slots = 0;
    if (!Answers(nvmlDeviceGetMigMode, device, &enabled, &pending) || enabled == 0 ||
        !Answers(nvmlDeviceGetMaxMigDeviceCount, device, &slots)) {
      return std::nullopt;
    }
    std::vector<std::string> uuids;
    for (unsigned slot = 0; slot < slots; ++slot) {
      void* instance = nullptr;
      if (!Answers(nvmlDeviceGetMigDeviceHandleByIndex, device, slot, &instance)) continue;
      if (std::string uuid = UuidOf(instance); !uuid.empty()) uuids.push_back(std::move(uuid));
    }
    return uuids;
  }

  // Those of NVML.
  struct Utilization {
    unsigned gpu, memory;  // percent
  };
  struct Memory {
    unsigned long long total, free, used;
  };
#define GG_MEMBER(function, type) std::add_pointer_t<type> function = nullptr;
  GG_NVML_FUNCTIONS(GG_MEMBER)
  GG_NVML_READINGS(GG_MEMBER)
#undef GG_MEMBER

 private:
  bool begun_ = false;
};

absl::StatusOr<GpuMeter> GpuMeter::Open(const std::string& uuid, const std::string& library) {
  GG_ASSIGN_OR_RETURN(std::shared_ptr<const Nvml> nvml, Nvml::Open(library));
  void* device = nullptr;
  const std::string gpu = absl::StrCat("GPU-", uuid), part = absl::StrCat("MIG-", uuid);
  const int result = nvml->nvmlDeviceGetHandleByUUID(gpu.c_str(), &device);
  if (result == kSuccess) return GpuMeter(std::move(nvml), gpu, device);
  // CUDA does not say which of the two it is.
  if (nvml->nvmlDeviceGetHandleByUUID(part.c_str(), &device) != kSuccess) {
    return nvml->StatusOf(result, absl::StrCat("the NVIDIA driver does not give ", gpu));
  }
  GpuMeter meter(std::move(nvml), part, device);
  const auto whole_of = meter.nvml_->nvmlDeviceGetDeviceHandleFromMigDeviceHandle;
  if (whole_of == nullptr || whole_of(device, &meter.whole_) != kSuccess) meter.whole_ = device;
  return meter;
}

absl::StatusOr<GpuReadings> GpuMeter::Read() const {
  return nvml_->Read(device_, whole_);
}

absl::StatusOr<GpuList> ListGpus(const std::string& library) {
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<const Nvml> nvml, Nvml::Open(library));
  std::array<char, kLongestText> text = {};
  GpuList list;
  GG_RETURN_IF_ERROR(nvml->StatusOf(nvml->nvmlSystemGetDriverVersion(text.data(), kLongestText),
                                    "the NVIDIA driver does not report its version"));
  list.driver = text.data();
  unsigned count = 0;
  GG_RETURN_IF_ERROR(nvml->StatusOf(nvml->nvmlDeviceGetCount_v2(&count),
                                    "the NVIDIA driver does not count its GPUs"));
  for (unsigned i = 0; i < count; ++i) {
    void* device = nullptr;
    const int given = nvml->nvmlDeviceGetHandleByIndex_v2(i, &device);
    if (given == kNoPermission) continue;  // belongs to other containers
    GpuModel& gpu = list.gpus.emplace_back();
    gpu.name = absl::StrCat("GPU ", i);
    gpu.working = nvml->StatusOf(given, "the driver does not give it");
    if (!gpu.working.ok()) continue;
    if (nvml->nvmlDeviceGetName(device, text.data(), kLongestText) == kSuccess) {
      gpu.name = text.data();
    }
    gpu.uuid = nvml->UuidOf(device);
    gpu.instances = nvml->InstancesOf(device);
    absl::StatusOr<GpuReadings> now = nvml->Read(device, /*whole=*/nullptr);
    gpu.working = now.status();
    if (now.ok()) gpu.now = *now;
  }
  return list;
}

}  // namespace gg
