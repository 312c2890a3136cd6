// SPDX-License-Identifier: Apache-2.0
//
// The command line of gg-worker.
// Thread-safety: values.
#ifndef GOSSIPGRAD_WORKER_DAEMON_FLAGS_H_
#define GOSSIPGRAD_WORKER_DAEMON_FLAGS_H_

#include <map>
#include <string>
#include <vector>

#include <optional>
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "platform/listen.h"
#include "platform/placement.h"
#include "security/join_token.h"
#include "telemetry/logging.h"
#include "worker/daemon/rdma_start.h"

namespace gg {

struct WorkerFlags {
  std::string coordinator;  // HOST:PORT
  std::string worker_id;    // never empty after ParseWorkerFlags
  std::string listen = "127.0.0.1:0";
  std::string advertise_host;
  int advertise_port = 0;         // 0 = that of `listen`
  int spare_ports = 0;            // after that one, for further workers of this machine
  bool finds_address = false;     // the user has named no host
  std::optional<JoinToken> join;  // gives `tls` once it is traded
  std::string join_file;          // where the token is; "" = in no file
  std::string join_name;          // for its certificate; "" = as in machine_name.h
  std::string http_listen = "127.0.0.1:0";
  bool public_metrics = false;  // with `tls`, other machines may read /metrics
  int threads = 0;              // > 0 after ParseWorkerFlags
  Placement placement;          // of their CPUs and memory
  std::string device = "auto";
  std::string gpu;      // for ChooseGpu; "" = leave the visible GPUs as they are
  int connections = 0;  // for GrpcTransportOptions
  RdmaWish rdma;
  bool shared_memory = true;
  std::string job_files;                        // JobParts::files
  std::vector<std::string> data_urls;           // JobParts::data_urls
  std::string port_file;                        // "" = none
  std::string cache_folder;                     // "" = keep nothing
  std::map<std::string, std::string> topology;  // labels beside the host's name
  absl::Duration coordinator_timeout = absl::Seconds(30);
  std::string job;                           // name of the only one that it serves; "" = any
  bool ephemeral = false;                    // its disk goes away with it
  int jobs = 0;                              // JobParts::jobs
  double idle_seconds = 0;                   // after which it exits; 0 = never
  absl::Duration grace = absl::Seconds(25);  // to write a checkpoint when it is told to end
  bool no_handover = false;
  bool allow_scripts = false;
  bool no_hide_keys = false;  // from scripts
  int script_fd = -1;  // the socket of the script that has started this worker; negative = none
  std::vector<std::string> script_wrapper;  // words before the command of every script
  LogFormat log_format = LogFormat::kText;
  LogLevel log_level = LogLevel::kInfo;
  std::string tls;  // folder with this process's certificate; "" = connections are not secured
  Insecure insecure;
  std::string fail_points;  // core/fail_points.h
  std::string infer;        // the directory of a request (worker/inference/inference.h)
  std::string self_test;    // the part to run instead of the daemon (self_test/self_test.h)

  // Set instead of everything else: print this and exit with 0.
  std::string print_and_exit;

  // A worker that a script has started ends with that script instead.
  bool exits_with_job() const { return !job.empty() && script_fd < 0; }
};

// kInvalidArgument: what is wrong and what is possible, ready to print.
absl::StatusOr<WorkerFlags> ParseWorkerFlags(int argc, const char* const* argv);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_FLAGS_H_
