// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/devices.h"

#include <atomic>
#include <cstdlib>
#include <sstream>
#include <vector>

#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

thread_local int current_device = 0;
std::atomic<unsigned> contexts = 0;  // It has a bit for each device.

std::vector<int> VisibleGpus() {
  const char* variable = std::getenv("CUDA_VISIBLE_DEVICES");
  std::istringstream list(variable == nullptr ? "0" : variable);
  std::vector<int> gpus;
  for (int gpu = 0; list >> gpu && gpu >= 0; list.ignore()) gpus.push_back(gpu);
  return gpus;
}

}  // namespace

int DeviceCount() {
  return VisibleGpus().size();
}

GpuId IdOf(int device) {
  return {static_cast<int>(Setting("GROUP_RANK", 0)), VisibleGpus().at(device)};
}

int CurrentDevice() {
  return current_device;
}

void SetCurrentDevice(int device) {
  current_device = device;
}

int EnsureContext() {
  const unsigned own = 1U << current_device;
  const unsigned before = contexts.fetch_or(own);
  if (before != 0 && (before & own) == 0) {
    Report("context",
           "the process makes a further context, on GPU " + std::to_string(current_device));
  }
  return current_device;
}

bool HasContext(int device) {
  return (contexts & (1U << device)) != 0;
}

}  // namespace gg::mock_cuda
