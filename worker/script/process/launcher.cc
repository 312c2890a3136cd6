// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/launcher.h"

#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "worker/script/process/hung_script.h"

namespace gg {
namespace {

constexpr int kMaxGroupProcesses = 64;
constexpr int kLoopbackMs = 1000;
// After one process has failed, the others may still be printing their errors, or saving.
constexpr int kGroupGraceMs = 5000, kGroupPollMs = 10;

std::string ValueOf(const Variables& environment, const char* name) {
  const auto found = environment.find(name);
  return found == environment.end() ? "" : found->second;
}

std::vector<std::string> VisibleDevices(const Variables& environment) {
  if (environment.contains("CUDA_VISIBLE_DEVICES"))
    return absl::StrSplit(ValueOf(environment, "CUDA_VISIBLE_DEVICES"), ',', absl::SkipEmpty());
  std::vector<std::string> numbers;  // CUDA counts from 0, whichever devices a container has
  for (int device = 0; device < kMaxGroupProcesses; ++device) {
    if (access(absl::StrCat("/dev/nvidia", device).c_str(), R_OK) == 0)
      numbers.push_back(absl::StrCat(numbers.size()));
  }
  return numbers;
}

// Frameworks take the GPU of LOCAL_RANK, so each worker of a machine must see only its own. Workers
// share GPUs if there are too few. Empty: there is nothing to choose from.
std::string GpusOfGroup(const Variables& environment, int first, int processes) {
  const std::vector<std::string> visible = VisibleDevices(environment);
  if (std::ssize(visible) <= processes) return "";
  std::vector<std::string> own;
  for (int gpu = first; gpu < first + processes; ++gpu)
    own.push_back(visible[static_cast<size_t>(gpu) % visible.size()]);
  return absl::StrJoin(own, ",");
}

}  // namespace

absl::StatusOr<int> FreeLoopbackPort() {
  const Descriptor probe(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof(address);
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  // torch binds the port seconds later. A connection in TIME_WAIT keeps the kernel from giving it
  // to others for a minute, while a bind by number with SO_REUSEADDR succeeds.
  const Descriptor client(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int on = 1;
  if (setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
      bind(probe.get(), generic, length) == 0 && getsockname(probe.get(), generic, &length) == 0) {
    pollfd arrival{probe.get(), POLLIN, 0};
    if (listen(probe.get(), 1) == 0 &&
        (connect(client.get(), generic, length) == 0 || errno == EINPROGRESS) &&
        poll(&arrival, 1, kLoopbackMs) > 0) {
      const Descriptor closes_first(accept4(probe.get(), nullptr, nullptr, SOCK_CLOEXEC));
    }
    return int{ntohs(address.sin_port)};
  }
  return absl::ResourceExhaustedError(
      absl::StrCat("no port for the script's processes: ", std::strerror(errno)));
}

absl::StatusOr<int> ProcessCount(int processes, const Variables& environment) {
  if (const std::string own = ValueOf(environment, "GOSSIPGRAD_PROCESSES");
      !own.empty() &&
      !(absl::SimpleAtoi(own, &processes) && processes > 0 && processes <= kMaxGroupProcesses)) {
    return absl::InvalidArgumentError(
        absl::StrCat("this worker's GOSSIPGRAD_PROCESSES must be from 1 to ", kMaxGroupProcesses));
  }
  return std::max(processes, 1);
}

absl::StatusOr<std::vector<Variables>> GroupVariables(int processes, int threads,
                                                      const Variables& environment,
                                                      const std::optional<ScriptWorld>& world) {
  if (processes == 0 && !world.has_value()) return std::vector<Variables>(1);
  GG_ASSIGN_OR_RETURN(processes, ProcessCount(processes, environment));
  // A DDP program runs as under torchrun, where gloo may share a GPU.
  if (const std::vector<std::string> gpus = VisibleDevices(environment);
      !world.has_value() && !gpus.empty() && gpus.front() != "-1" && std::ssize(gpus) < processes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the script is to have ", processes, " processes, but this worker has GPUs for ",
        gpus.size(), ": lower spec.script.processes or this worker's GOSSIPGRAD_PROCESSES, or set ",
        "CUDA_VISIBLE_DEVICES=-1 to train on the CPU"));
  }
  GG_ASSIGN_OR_RETURN(const int port, FreeLoopbackPort());
  Variables common = {{"MASTER_ADDR", "127.0.0.1"},
                      {"MASTER_PORT", absl::StrCat(port)},
                      {"WORLD_SIZE", absl::StrCat(processes)},
                      {"LOCAL_WORLD_SIZE", absl::StrCat(processes)},
                      {"GROUP_RANK", "0"},
                      {"OMP_NUM_THREADS", absl::StrCat(std::max(1, threads / processes))}};
  const std::string interface = world.has_value() ? world->interface : "lo";
  if (!environment.contains("GLOO_SOCKET_IFNAME") && !interface.empty())
    common["GLOO_SOCKET_IFNAME"] = interface;
  if (world.has_value()) {
    // NCCL ignores MASTER_ADDR, and would bypass a tunnel. Without "=", the name is a prefix.
    if (!environment.contains("NCCL_SOCKET_IFNAME") && !interface.empty())
      common["NCCL_SOCKET_IFNAME"] = "=" + interface;
    for (const auto& [name, value] : world->variables) common[name] = value;
    const std::string mode = ValueOf(environment, "GOSSIPGRAD_DDP");
    common["GOSSIPGRAD_DDP"] = mode.empty() ? "auto" : mode;
    common["GOSSIPGRAD_DDP_JOB"] = absl::StrCat(1);
    common["GOSSIPGRAD_STACK_SIGNAL"] = absl::StrCat(kStackSignal);
  }
  if (int worker = 0;
      absl::SimpleAtoi(ValueOf(environment, "GOSSIPGRAD_LOCAL_RANK"), &worker) && worker >= 0) {
    const std::string gpus = GpusOfGroup(environment, worker * processes, processes);
    if (!gpus.empty()) common["CUDA_VISIBLE_DEVICES"] = gpus;
  }
  std::vector<Variables> all(static_cast<size_t>(processes), common);
  for (int rank = 0; rank < processes; ++rank) {
    all[rank]["RANK"] = all[rank]["LOCAL_RANK"] = absl::StrCat(rank);
    if (world.has_value())
      all[rank]["RANK"] = all[rank]["ROLE_RANK"] = absl::StrCat(world->first_rank + rank);
  }
  return all;
}

int ForkGroup(int processes, int descriptors, bool terminates, int64_t grace_ms) {
  const pid_t launcher = getpid();
  for (int rank = 0; rank < processes; ++rank) {
    const pid_t child = fork();
    if (child < 0) _exit(128 + SIGKILL);  // as if memory had run out
    if (child > 0) continue;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != launcher) _exit(1);
    return rank;
  }
  for (int descriptor = 3; descriptor < descriptors; ++descriptor) close(descriptor);
  static volatile sig_atomic_t group_is_signalled = 0;  // the children decide what follows
  for (const int number : {SIGINT, SIGTERM}) signal(number, [](int) { group_is_signalled = 1; });
  int status = 0;
  while (status == 0 && wait(&status) > 0) {
  }
  if (terminates && status != 0 && group_is_signalled == 0) kill(0, SIGTERM);
  const int64_t grace = terminates ? grace_ms : WIFSIGNALED(status) ? 0 : kGroupGraceMs;
  for (int64_t waited = 0; waited < grace && waitpid(-1, nullptr, WNOHANG) >= 0;
       waited += kGroupPollMs)
    poll(nullptr, 0, kGroupPollMs);
  _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

}  // namespace gg
