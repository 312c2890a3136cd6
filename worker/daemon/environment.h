// SPDX-License-Identifier: Apache-2.0
//
// What the process has to arrange before anything else runs.
// Thread-safety: call from main() before other threads exist.
#ifndef GOSSIPGRAD_WORKER_DAEMON_ENVIRONMENT_H_
#define GOSSIPGRAD_WORKER_DAEMON_ENVIRONMENT_H_

#include <map>
#include <string>

#include "absl/status/status.h"

namespace gg {

// OpenMP reads its environment when its library is loaded, before main(). When the variables are
// not set, sets them
// (`threads` threads, and waiting ones sleep instead of taking the CPU from other workers) and
// starts this program anew with the same arguments and process id. Returns when nothing is to be
// done, or when that is not possible.
void EnsureOpenMpEnvironment(int threads, char** argv);

// Hides all GPUs but `wish` (see ChooseGpu) from this process and its children. After the last
// exec, which would choose again among what is left.
absl::Status KeepOnlyGpu(const std::string& wish);

// Each thread that waits for gRPC waits for its own connections alone, unless GRPC_POLL_STRATEGY says otherwise. By default one of them waits
// for all: the one that listens to the coordinator then takes in what other workers send, and hands it on. Before gRPC begins.
void KeepGrpcThreadsApart();

// Where the user has OpenMP pin threads (OMP_PROC_BIND, OMP_PLACES, GOMP_CPU_AFFINITY, KMP_AFFINITY): the name of the setting,
// else "".
std::string OpenMpPinSetting();

// With such a setting GNU's OpenMP pins the first thread of the process to one CPU before main(), and all threads that start from it
// inherit that. Gives the calling thread back all CPUs on which OpenMP may run.
void UnpinFirstThread();

// Keeps other processes of this user, such as scripts, out of this one's memory and descriptors.
// After the last exec, which undoes it.
void ForbidInspection();

// All variables of this process.
std::map<std::string, std::string> EnvironmentVariables();

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_ENVIRONMENT_H_
