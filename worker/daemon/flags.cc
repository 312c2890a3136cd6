// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/flags.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "core/worker_id.h"
#include "platform/affinity.h"
#include "platform/cpu_quota.h"
#include "platform/flags/empty_values.h"
#include "platform/host.h"
#include "platform/listen.h"
#include "platform/placed_thread.h"
#include "platform/topology.h"
#include "telemetry/build_version.h"
#include "telemetry/metrics_markdown.h"
#include "worker/daemon/cache_folder.h"
#include "worker/daemon/environment.h"

namespace gg {
namespace {

// The host's name and something that tells two workers on it apart.
std::string DefaultWorkerId() {
  return absl::StrCat(HostName(), "-",
                      absl::Hex(static_cast<uint32_t>(UniqueBits()), absl::kZeroPad8));
}

// Sets threads, where they are 0, and placement.
absl::Status Place(absl::string_view pin, WorkerFlags& flags) {
  GG_ASSIGN_OR_RETURN(const PinWish wish, ParsePinWish(pin));
  GG_ASSIGN_OR_RETURN(const std::vector<int> cpus, WishedCpus(wish, Affinity()));
  const Topology topology = ReadTopology(cpus);
  const double cpu_limit = CgroupCpuLimit();
  if (flags.threads == 0) flags.threads = ComputeThreads(topology, cpu_limit);
  GG_ASSIGN_OR_RETURN(flags.placement,
                      PlaceWorker(topology, wish, flags.threads, cpu_limit, OpenMpPinSetting()));
  flags.placement = PossiblePlacement(std::move(flags.placement));
  return absl::OkStatus();
}

absl::StatusOr<VerbsTransportOptions::Polling> ParsePolling(absl::string_view text) {
  using Polling = VerbsTransportOptions::Polling;
  if (text == "adaptive") return Polling::kAdaptive;
  if (text == "busy") return Polling::kBusy;
  if (text == "events") return Polling::kEvents;
  return absl::InvalidArgumentError(
      absl::StrCat("--rdma-polling: expected adaptive, busy or events, got '", text, "'"));
}

absl::Status Check(const WorkerFlags& flags) {
  const absl::StatusOr<HostPort> coordinator = ParseHostPort(flags.coordinator);
  if (!coordinator.ok()) return Annotate(coordinator.status(), "--coordinator");
  if (coordinator->port == 0) {
    return absl::InvalidArgumentError(absl::StrCat("--coordinator ", flags.coordinator,
                                                   ": 0 is no port that anybody listens on"));
  }
  const bool secured = !flags.tls.empty();
  if (!secured && !flags.insecure.network && !IsLoopback(flags.coordinator).value_or(false)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--coordinator ", flags.coordinator,
        " is no loopback address, and anybody on the way could send jobs: name certificates with "
        "--tls (`ggctl certs` makes them), or add --insecure-network if the network is trusted"));
  }
  GG_RETURN_IF_ERROR(CheckListenAddress("--listen", flags.listen, secured, flags.insecure));
  return CheckListenAddress("--http-listen", flags.http_listen, secured, flags.insecure);
}

}  // namespace

absl::StatusOr<WorkerFlags> ParseWorkerFlags(int argc, const char* const* argv) {
  WorkerFlags flags;
  flags.cache_folder = DefaultCacheFolder();
  double timeout_seconds = absl::ToDoubleSeconds(flags.coordinator_timeout);
  double grace_seconds = absl::ToDoubleSeconds(flags.grace);
  std::string log_format = "text", log_level = "info", pin = "auto", polling = "adaptive";
  bool version = false, metrics_markdown = false;
  std::vector<std::string> topology;
  CLI::App app(
      "Trains one replica of a job: registers with the coordinator, waits for work, exchanges with "
      "its partners.",
      "gg-worker");
  app.add_option("--coordinator", flags.coordinator, "HOST:PORT of gg-coordinator");
  app.add_option("--worker-id", flags.worker_id,
                 "name that stays the same over restarts (default: host name and a random suffix)");
  app.add_option("--listen", flags.listen, "HOST:PORT for other workers; port 0 = any free one")
      ->capture_default_str();
  app.add_option("--advertise-host", flags.advertise_host,
                 "host that other workers are told to use (default: that of --listen)");
  app.add_option("--http-listen", flags.http_listen, "HOST:PORT of /metrics, /livez and /readyz")
      ->capture_default_str();
  app.add_option("--threads", flags.threads,
                 "compute threads; 0 = one for each core that affinity and CPU quota allow")
      ->capture_default_str()
      ->check(CLI::Range(0, 4096));
  app.add_option("--pin", pin,
                 "CPUs for the compute threads alone: a list such as 0-15; all = those that "
                 "affinity allows, on a machine without other workers; auto = all, if affinity "
                 "gives this worker CPUs of its own; off = where the kernel puts them. "
                 "OMP_PROC_BIND and its like come first")
      ->capture_default_str();
  app.add_option("--device", flags.device,
                 "auto, reference, onednn or cuda; a job's own wish comes first")
      ->capture_default_str();
  app.add_option(
         "--rdma", flags.rdma.port,
         "RDMA port for the exchange: DEVICE, DEVICE:PORT or a pattern such as mlx5_*, whose "
         "ports are used together; auto = one on the network by which other workers reach this "
         "one; off = none")
      ->capture_default_str();
  app.add_option(
         "--rdma-polling", polling,
         "how completions are waited for: adaptive = polled for a moment, then slept for; busy "
         "= always polled, which takes a CPU; events = slept for")
      ->capture_default_str();
  app.add_flag("--rdma-relaxed-ordering", flags.rdma.relaxed_ordering,
               "let the RDMA device write to memory in any order, which some machines do faster");
  app.add_option(
         "--cache-dir", flags.cache_folder,
         "folder for what can be found out again: which kernels are the fastest here; empty = "
         "keep nothing")
      ->capture_default_str()
      ->envname("GOSSIPGRAD_CACHE_DIR");
  app.add_option("--job-files", flags.job_files,
                 "folder in which all files that a job names must lie (default: wherever this "
                 "process may read and write)");
  app.add_option("--port-file", flags.port_file, "file to write the addresses to, as JSON");
  app.add_option("--topology", topology,
                 "NAME=VALUE that says where this worker stands, for schedule hierarchical: rack=3 "
                 "(repeatable; host is the host's name unless given)")
      ->allow_extra_args(false);
  app.add_option("--coordinator-timeout-seconds", timeout_seconds,
                 "how long the coordinator may be away before a worker without a job gives up; one "
                 "that trains goes on, and tells the coordinator when that is back")
      ->capture_default_str()
      ->check(CLI::Range(0.1, 1e6));
  app.add_option("--jobs", flags.jobs,
                 "end with code 0 after so many jobs that were trained to their end; 0 = serve "
                 "until told to end")
      ->capture_default_str()
      ->check(CLI::Range(0, 1000000));
  app.add_option("--grace-seconds", grace_seconds,
                 "how long it may take to write a checkpoint when the worker is told to end; what "
                 "ends it should wait a little longer before it kills")
      ->capture_default_str()
      ->check(CLI::Range(1.0, 1e6));
  app.add_option("--log-format", log_format, "text or json")->capture_default_str();
  app.add_option("--log-level", log_level, "debug, info, warning or error")->capture_default_str();
  app.add_option(
         "--tls", flags.tls,
         "folder with tls.crt, tls.key and ca.crt (`ggctl certs` makes them): connections to "
         "the coordinator and to other hosts are encrypted, and show who is who")
      ->envname("GOSSIPGRAD_TLS");
  app.add_flag("--insecure", flags.insecure.loopback,
               "do without --tls, on loopback addresses only: every user of this machine gets in");
  app.add_flag("--insecure-network", flags.insecure.network,
               "do without --tls on any address: whoever reaches it gets in");
  app.add_option("--fail-points", flags.fail_points,
                 "for tests: faults on purpose, such as file.write=2*return(resource_exhausted)")
      ->envname("GOSSIPGRAD_FAIL_POINTS");
  app.add_flag("--version", version, "print the version");
  app.add_flag("--print-metrics-markdown", metrics_markdown,
               "print the table of metrics as Markdown");
  GG_RETURN_IF_ERROR(RefuseBareEquals({argv + 1, argv + argc}));
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    flags.print_and_exit = app.help();
    return flags;
  } catch (const CLI::ParseError& error) {
    return absl::InvalidArgumentError(
        absl::StrCat(error.what(), " (gg-worker --help lists the flags)"));
  }
  if (version) {
    flags.print_and_exit = absl::StrCat("gg-worker ", SoftwareVersion(), "\n");
    return flags;
  }
  if (metrics_markdown) {
    flags.print_and_exit = MetricsMarkdown();
    return flags;
  }
  GG_RETURN_IF_ERROR(RefuseEmptyValues(app, {"--cache-dir"}));
  if (flags.coordinator.empty()) {
    return absl::InvalidArgumentError("--coordinator HOST:PORT is required");
  }
  flags.coordinator_timeout = absl::Seconds(timeout_seconds);
  flags.grace = absl::Seconds(grace_seconds);
  GG_ASSIGN_OR_RETURN(flags.log_format, ParseLogFormat(log_format));
  GG_ASSIGN_OR_RETURN(flags.log_level, ParseLogLevel(log_level));
  if (flags.worker_id.empty()) flags.worker_id = DefaultWorkerId();
  if (const absl::Status id = CheckWorkerId(flags.worker_id); !id.ok()) {
    return absl::InvalidArgumentError(absl::StrCat("--worker-id: ", id.message()));
  }
  for (const std::string& label : topology) {
    GG_RETURN_IF_ERROR(Annotate(AddTopologyLabel(label, flags.topology), "--topology"));
  }
  GG_ASSIGN_OR_RETURN(flags.rdma.polling, ParsePolling(polling));
  GG_RETURN_IF_ERROR(Annotate(Place(pin, flags), "--pin"));
  GG_RETURN_IF_ERROR(Check(flags));
  flags.rdma.host =
      flags.advertise_host.empty() ? ParseHostPort(flags.listen)->host : flags.advertise_host;
  return flags;
}

}  // namespace gg
