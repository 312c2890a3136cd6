// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/report.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <map>

#include "core/sync.h"

namespace gg::mock_cuda {
namespace {

struct Counters {
  Mutex mutex;
  std::map<std::string, int64_t> values ABSL_GUARDED_BY(mutex);
};
Counters& counters = *new Counters;

}  // namespace

double Setting(const char* variable, double otherwise) {
  const char* text = std::getenv(variable);
  return text == nullptr ? otherwise : std::atof(text);
}

std::string SharedPath(const std::string& name) {
  const char* directory = std::getenv("MOCK_CUDA_DIRECTORY");
  if (directory == nullptr) {
    WriteWithStack(STDERR_FILENO, "mock CUDA: MOCK_CUDA_DIRECTORY is not set");
    _exit(1);
  }
  return directory + ("/" + name);
}

int64_t Count(const std::string& name, int64_t added) {
  MutexLock lock(&counters.mutex);
  return counters.values[name] += added;
}

void Report(const std::string& kind, const std::string& text) {
  Count(kind);
  const std::string line = "mock CUDA: " + kind + ": " + text;
  if (Count(line) > 1) return;
  const std::string path = SharedPath("findings-" + std::to_string(gettid()));
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  WriteWithStack(STDERR_FILENO, line);
  if (file < 0) _exit(1);  // No finding may get lost.
  WriteWithStack(file, line);
  close(file);
}

void Fail(const std::string& kind, const std::string& text) {
  Report(kind, text);
  _exit(1);
}

void WriteWithStack(int descriptor, const std::string& line) {
  dprintf(descriptor, "%s (process %d)\n", line.c_str(), getpid());
  const auto dump =
      reinterpret_cast<void (*)(int, void*)>(dlsym(RTLD_DEFAULT, "_Py_DumpTraceback"));
  const auto thread =
      reinterpret_cast<void* (*)()>(dlsym(RTLD_DEFAULT, "PyGILState_GetThisThreadState"));
  if (dump != nullptr && thread != nullptr && thread() != nullptr) dump(descriptor, thread());
}

}  // namespace gg::mock_cuda
