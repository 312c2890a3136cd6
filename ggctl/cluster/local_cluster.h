// SPDX-License-Identifier: Apache-2.0
//
// A whole cluster on this machine: one gg-coordinator and N gg-workers as children, on loopback
// ports that the kernel chooses. They know each other by certificates of an authority that is made for them and goes with them.
//   LocalCluster::Prepare -> StartCoordinator -> StartWorkers -> Reap ... -> Stop
// Every wait goes through Signals, so that Ctrl-C and the death of a child are seen at once.
// Thread-safety: thread-compatible, main thread only.
#ifndef GOSSIPGRAD_GGCTL_CLUSTER_LOCAL_CLUSTER_H_
#define GOSSIPGRAD_GGCTL_CLUSTER_LOCAL_CLUSTER_H_

#include <sys/types.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "ggctl/cluster/child_process.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/cluster/temp_folder.h"

namespace gg {

// How long a script's handler may run after Ctrl-C.
inline constexpr absl::Duration kScriptInterruptGrace = absl::Minutes(5);

struct LocalClusterOptions {
  std::string bin_folder;  // holds gg-coordinator and gg-worker; "" = beside this executable
  std::string log_folder;  // "" = inside the private folder
  bool keep_logs = false;  // leave the private folder behind
  int workers = 1;
  int threads = 0;  // compute threads of a worker; 0 = its share of the cores this process may use
  // Labels of all workers, in order, by the name of the label; each has one per worker.
  std::map<std::string, std::vector<std::string>> topology;
  // Values of CUDA_VISIBLE_DEVICES that the workers get in turn; empty: they inherit ours.
  std::vector<std::string> gpus;
  std::string rdma = "off";  // as gg-worker --rdma
  // Workers run scripts and log JSON. What the scripts leave running ends with the cluster.
  bool scripts = false;
  double lease_seconds =
      5;  // a frozen worker is reported within ten seconds, a starved one is not given up
  double heartbeat_seconds = 0.5;
};

struct LocalProcess {
  std::string name;  // "coordinator", "worker-0"
  pid_t pid = -1;
  std::string log_path;
  std::optional<ChildExit> exit;  // set once reaped
  bool is_worker() const;
  // "worker-0 (pid 4711) was killed by signal 9 (Killed)"; of a living one "worker-0 (pid 4711)".
  std::string ToString() const;
};

class LocalCluster {
 public:
  // What Prepare() can know before anything is made, for callers with many runs ahead. kInvalidArgument: the programs are
  // not where they should be (names the folder), TMPDIR names no folder or one in which nothing can be made.
  static absl::Status Check(const LocalClusterOptions& options);

  // Makes the private folder. Errors as of Check(); kUnavailable: the log folder cannot be made.
  static absl::StatusOr<std::unique_ptr<LocalCluster>> Prepare(const LocalClusterOptions& options,
                                                               Signals* signals);
  ~LocalCluster();  // kills what still runs
  LocalCluster(const LocalCluster&) = delete;
  LocalCluster& operator=(const LocalCluster&) = delete;

  // Returns when it listens. kCancelled: interrupted by a signal; kUnavailable: it died;
  // kDeadlineExceeded.
  absl::Status StartCoordinator(absl::Duration timeout);
  absl::Status StartWorkers();

  const std::string& address() const { return address_; }  // of the coordinator's gRPC service
  std::string user_tls() const;                            // folder with a certificate for its user
  int threads() const { return threads_; }
  const std::string& folder() const { return folder_->path(); }

  // Collects children that have ended since the last call, in the order of starting.
  std::vector<const LocalProcess*> Reap();
  bool coordinator_runs() const;
  const std::vector<std::unique_ptr<LocalProcess>>& processes() const { return processes_; }

  // `signal` to all, SIGKILL to those that are still there after `grace` or at a second interrupt.
  // Calls `meanwhile` ten times a second, and returns when all are gone.
  void Stop(int signal, absl::Duration grace, absl::FunctionRef<void()> meanwhile);

 private:
  LocalCluster(const LocalClusterOptions& options, Signals* signals)
      : options_(options), signals_(signals) {}
  void ShareCpus();
  absl::Status MakeCertificates();
  std::string TlsOf(const std::string& name) const;
  absl::Status StartProcess(const std::string& name, std::vector<std::string> argv,
                            std::vector<std::string> environment);
  bool AnyRuns() const;
  void SignalAll(int signal);

  const LocalClusterOptions options_;
  Signals* const signals_;
  std::unique_ptr<TempFolder> folder_;
  std::string bin_folder_;
  std::string log_folder_;
  std::string address_;
  int threads_ = 1;
  std::vector<std::vector<int>> teams_;  // CPUs of each worker's compute threads; empty: not pinned
  std::vector<std::unique_ptr<LocalProcess>> processes_;
  std::optional<OrphanReaper> orphans_;  // with `scripts`
};

// The last lines of a log, at most `lines`, without ever reading more than its last 16 KiB.
std::vector<std::string> LogTail(const std::string& path, size_t lines);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLUSTER_LOCAL_CLUSTER_H_
