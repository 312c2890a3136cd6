// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/environment.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <climits>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/affinity.h"
#include "platform/gpu/nvidia.h"

// OpenMP's library (omp.h), where device onednn brings it along.
extern "C" {
int omp_get_num_places() __attribute__((weak));
int omp_get_place_num_procs(int place) __attribute__((weak));
void omp_get_place_proc_ids(int place, int* ids) __attribute__((weak));
}

namespace gg {

void EnsureOpenMpEnvironment(int threads, char** argv) {
  const std::string wanted = absl::StrCat(threads);
  const char* have = getenv("OMP_NUM_THREADS");
  const bool threads_right = have != nullptr && wanted == have;
  if (threads_right && getenv("OMP_WAIT_POLICY") != nullptr) return;
  setenv("OMP_NUM_THREADS", wanted.c_str(), /*overwrite=*/1);
  setenv("OMP_WAIT_POLICY", "passive", /*overwrite=*/0);
  // By its real path: the process would be called "exe" otherwise.
  char path[PATH_MAX];
  const ssize_t length = readlink("/proc/self/exe", path, sizeof(path) - 1);
  if (length <= 0) return;
  path[length] = '\0';
  execv(path, argv);
}

absl::Status KeepOnlyGpu(const std::string& wish) {
  GG_ASSIGN_OR_RETURN(const std::string gpu, ChooseGpu(wish, getenv(kVisibleGpusVariable)));
  setenv(kVisibleGpusVariable, gpu.c_str(), /*overwrite=*/1);
  return absl::OkStatus();
}

void KeepGrpcThreadsApart() {
  setenv("GRPC_POLL_STRATEGY", "poll", /*overwrite=*/0);
}

std::string OpenMpPinSetting() {
  if (omp_get_num_places != nullptr && omp_get_num_places() == 0)
    return "";  // OMP_PROC_BIND=false, say
  for (const char* name : {"OMP_PROC_BIND", "OMP_PLACES", "GOMP_CPU_AFFINITY", "KMP_AFFINITY"}) {
    if (getenv(name) != nullptr) return name;
  }
  return "";
}

void UnpinFirstThread() {
  if (omp_get_num_places == nullptr) return;
  std::set<int> cpus;
  for (int place = 0; place < omp_get_num_places(); ++place) {
    std::vector<int> ids(static_cast<size_t>(omp_get_place_num_procs(place)));
    omp_get_place_proc_ids(place, ids.data());
    cpus.insert(ids.begin(), ids.end());
  }
  // Without places nothing was pinned.
  if (!cpus.empty()) (void)SetAffinity(std::vector<int>(cpus.begin(), cpus.end()));
}

void ForbidInspection() {
  prctl(PR_SET_DUMPABLE, 0);
}

std::map<std::string, std::string> EnvironmentVariables() {
  std::map<std::string, std::string> variables;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const size_t equals = text.find('=');
    if (equals != std::string::npos)
      variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return variables;
}

}  // namespace gg
