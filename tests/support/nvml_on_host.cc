// SPDX-License-Identifier: Apache-2.0
#include "tests/support/nvml_on_host.h"

#include <atomic>
#include <cstdio>
#include <cstring>
#include <string>

namespace {

// nvmlReturn_t
enum : int {
  kSuccess = 0,
  kInvalid = 2,
  kNotSupported = 3,
  kNotFound = 6,
  kLost = 15,
  kMismatch = 18
};

constexpr unsigned long long kMemory = 80ull << 30;

// What handles point to.
int whole_gpu, part_of_it, second_gpu;

bool Is(const char* word) {
  const char* const words = std::getenv(gg::kGpuWords);
  return words != nullptr && std::strstr(words, word) != nullptr;
}

// What a function answers that takes whole GPUs, or parts as well.
int Of(const void* device, bool parts) {
  if (Is("lost")) return kLost;
  if (device == &whole_gpu || device == &second_gpu) return kSuccess;
  return device == &part_of_it && parts ? kSuccess : kInvalid;
}

int Put(const char* text, char* to, unsigned size) {
  std::snprintf(to, size, "%s", text);
  return kSuccess;
}

}  // namespace

extern "C" {

int nvmlInit_v2() {
  return Is("broken") ? kMismatch : kSuccess;
}
int nvmlShutdown() {
  return kSuccess;
}
const char* nvmlErrorString(int result) {
  switch (result) {
    case kNotSupported:
      return "Not Supported";
    case kNotFound:
      return "Not Found";
    case kLost:
      return "GPU is lost";
    case kMismatch:
      return "Driver/library version mismatch";
    default:
      return "Invalid Argument";
  }
}
int nvmlSystemGetDriverVersion(char* version, unsigned size) {
  return Put("580.65.06", version, size);
}
int nvmlDeviceGetCount_v2(unsigned* count) {
  *count = Is("two") ? 2 : 1;
  return kSuccess;
}
int nvmlDeviceGetHandleByIndex_v2(unsigned index, void** device) {
  *device = index == 0 ? &whole_gpu : &second_gpu;
  return index < (Is("two") ? 2u : 1u) ? Of(*device, false) : kInvalid;
}
int nvmlDeviceGetUUID(void* device, char* uuid, unsigned size) {
  if (device == &second_gpu) return Put("GPU-22222222", uuid, size);
  const std::string kind = device == &part_of_it ? "MIG-" : "GPU-";
  return Put((kind + gg::kGpuOnHostUuid).c_str(), uuid, size);
}
int nvmlDeviceGetMigMode(void* device, unsigned* current, unsigned* pending) {
  *current = *pending = Is("part") ? 1 : 0;
  return device == &whole_gpu ? kSuccess : kNotSupported;
}
int nvmlDeviceGetMaxMigDeviceCount(void* device, unsigned* count) {
  *count = device == &whole_gpu ? 7 : 0;
  return kSuccess;
}
// Slots may be empty, also the first ones.
int nvmlDeviceGetMigDeviceHandleByIndex(void* device, unsigned index, void** part) {
  *part = &part_of_it;
  return device == &whole_gpu && Is("part") && index == 2 ? kSuccess : kNotFound;
}
int nvmlDeviceGetHandleByUUID(const char* uuid, void** device) {
  if (Is("lost")) return kLost;
  const bool part = Is("part");
  *device = part ? &part_of_it : &whole_gpu;
  return uuid == (part ? "MIG-" : "GPU-") + std::string(gg::kGpuOnHostUuid) ? kSuccess : kNotFound;
}
int nvmlDeviceGetDeviceHandleFromMigDeviceHandle(void* part, void** whole) {
  *whole = &whole_gpu;
  return part == &part_of_it ? kSuccess : kInvalid;
}
int nvmlDeviceGetName(void* device, char* name, unsigned size) {
  return Put("NVIDIA Test", name, size);
}
int nvmlDeviceGetMemoryInfo(void* device, unsigned long long (*total_free_used)[3]) {
  const unsigned long long used = Is("full") ? kMemory / 100 * 99 : kMemory / 4;
  (*total_free_used)[0] = kMemory;
  (*total_free_used)[1] = kMemory - used;
  (*total_free_used)[2] = used;
  return Of(device, /*parts=*/true);
}
int nvmlDeviceGetUtilizationRates(void* device, unsigned (*gpu_memory)[2]) {
  (*gpu_memory)[0] = Is("idle") ? 0 : 90;
  (*gpu_memory)[1] = 10;
  return Of(device, /*parts=*/false);
}
int nvmlDeviceGetTemperature(void* device, int sensor, unsigned* celsius) {
  *celsius = 61;
  return sensor == 0 ? Of(device, /*parts=*/false) : kInvalid;
}
// A kilojoule more at each call.
int nvmlDeviceGetTotalEnergyConsumption(void* device, unsigned long long* millijoules) {
  static std::atomic<unsigned long long> total = 5000000;
  if (Is("old")) return kNotSupported;
  *millijoules = total += 1000000;
  return Of(device, /*parts=*/false);
}

// Of libcuda, which knows the GPU by the same number.
int cuDeviceGet(int* device, int index) {
  *device = index;
  return index == 0 ? 0 : 101;  // CUDA_ERROR_INVALID_DEVICE
}
int cuDeviceGetUuid_v2(char (*uuid)[16], int device) {
  for (char i = 0; i < 16; ++i) (*uuid)[static_cast<int>(i)] = i;
  return device == 0 ? 0 : 101;
}

}  // extern "C"
