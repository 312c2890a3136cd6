// SPDX-License-Identifier: Apache-2.0
//
// Where the compute threads of workers run and their memory lies: decisions, which platform/placed_thread.h
// carries out. docs/engine.md#cpu-placement says what users see of it, platform/README.md#cpu-pinning why.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PLATFORM_PLACEMENT_H_
#define GOSSIPGRAD_PLATFORM_PLACEMENT_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "platform/topology.h"

namespace gg {

// Compute threads worth starting: one for each core, because two on one core take its vector units and caches from each
// other (where there is one core alone: one for each of its CPUs); no more than `cpu_limit` (CgroupCpuLimit; 0 = none), rounded up; at least 1.
int ComputeThreads(const Topology& topology, double cpu_limit);

// CPUs for the compute threads of each of `workers`, `threads` for each, ascending. No core is in two teams. A team has as many
// cores as it has threads where there are enough, else an equal share of them, whose other hardware threads it takes
// then. It lies in one node if it fits, else in near ones. Empty: there are not so many CPUs.
std::vector<std::vector<int>> DisjointTeams(const Topology& topology, int workers, int threads);

// Why others may run on the CPUs of these teams too, for a log; "" if nothing speaks for it. Where the CPU quota is below the CPUs,
// somebody uses the rest of them. Where the teams leave cores over, somebody else may have been given the same CPUs and choose the
// same cores, while those stand idle.
std::string WhyShared(const Topology& topology, int workers, int threads, double cpu_limit);

enum class MemoryPolicy {
  kLocal,       // a page lies near the thread that touches it first: the kernel's own way
  kPrefer,      // on memory_nodes.front(), and on ordinary memory when that is full
  kInterleave,  // page by page on each of memory_nodes
};

struct Placement {
  std::vector<int> cpus;        // those of the compute threads; empty: where the kernel puts them
  std::vector<int> other_cpus;  // those of all other threads; PossiblePlacement sets them
  MemoryPolicy memory = MemoryPolicy::kLocal;
  std::vector<int> memory_nodes;
  // For the log: what was chosen, and why where it is not what one might expect.
  std::string cpus_text, memory_text;
};

// What the user says.
struct PinWish {
  enum Mode {
    kAuto,  // pin when the process was given CPUs of its own
    kOff,
    kAll,  // the usable CPUs are this worker's own
    kList  // these are
  };
  Mode mode = kAuto;
  std::vector<int> cpus;  // of kList, ascending, not empty
};

// auto, off, all, or a list such as 0-3,8. kInvalidArgument: none of them.
absl::StatusOr<PinWish> ParsePinWish(absl::string_view text);

// The usable CPUs that the wish leaves. kInvalidArgument: the list names others; says which there are.
absl::StatusOr<std::vector<int>> WishedCpus(const PinWish& wish, const std::vector<int>& usable);

// For one worker with `threads` compute threads. `topology` is that of WishedCpus(). `openmp_setting`: "" or the name of a
// setting by which the user binds threads himself; it wins. kInvalidArgument: the CPUs that the wish names are
// fewer than threads.
absl::StatusOr<Placement> PlaceWorker(const Topology& topology, const PinWish& wish, int threads,
                                      double cpu_limit, absl::string_view openmp_setting);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_PLACEMENT_H_
