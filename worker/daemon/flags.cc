// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/flags.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "core/worker_id.h"
#include "platform/affinity.h"
#include "platform/cache_folder.h"
#include "platform/cpu_quota.h"
#include "platform/file.h"
#include "platform/flags/empty_values.h"
#include "platform/gpu/nvidia.h"
#include "platform/host.h"
#include "platform/listen.h"
#include "platform/placed_thread.h"
#include "platform/topology.h"
#include "rdma/port_list.h"
#include "telemetry/build_version.h"
#include "telemetry/metrics_markdown.h"
#include "worker/daemon/environment.h"

#include "worker/daemon/own_address.h"
#include "worker/transport/grpc/path_meter.h"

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

absl::Status UseJoinToken(const CLI::App& app, std::string text, const std::string& file,
                          WorkerFlags& flags) {
  if (!file.empty()) {
    GG_ASSIGN_OR_RETURN(text, platform::ReadFile(file, 1 << 20));
  }
  GG_ASSIGN_OR_RETURN(flags.join, ParseJoinToken(text));
  if (flags.join->role != Role::kWorker) {
    return absl::InvalidArgumentError(
        "this token is for `ggctl login`, which then prints the command for workers");
  }
  if (!flags.tls.empty())
    return absl::InvalidArgumentError("brings its own certificate: omit --tls and GOSSIPGRAD_TLS");
  if (flags.coordinator.empty()) flags.coordinator = flags.join->coordinator;
  flags.join_file = file;
  flags.join_name = flags.worker_id;
  // A start script may have no HOME, and no supervisor starts the worker again.
  if (flags.cache_folder.empty() && app.count("--cache-dir") == 0)
    flags.cache_folder = StateDirectory() + "/cache";
  if (app.count("--coordinator-timeout-seconds") == 0) flags.coordinator_timeout = absl::Hours(24);
  return absl::OkStatus();
}

absl::Status Check(const WorkerFlags& flags) {
  const absl::StatusOr<HostPort> coordinator = ParseHostPort(flags.coordinator);
  if (!coordinator.ok()) return Annotate(coordinator.status(), "--coordinator");
  if (coordinator->port == 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("--coordinator ", flags.coordinator, ": cannot connect to port 0"));
  }
  const bool secured = !flags.tls.empty() || flags.join.has_value();
  if (!secured && !flags.insecure.network && !IsLoopback(flags.coordinator).value_or(false)) {
    return absl::InvalidArgumentError(
        absl::StrCat("--coordinator ", flags.coordinator,
                     " is not a loopback address, and anyone on the network path could send jobs: "
                     "name certificates with --tls (`ggctl certs` makes them), or add "
                     "--insecure-network if the network is trusted"));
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
  std::string wrapper, token, token_file, shared_memory = "auto";
  CLI::App app(
      "Trains one replica of a job: registers with the coordinator, waits for a job and exchanges "
      "updates with its partners.",
      "gg-worker");
  app.add_option("--coordinator", flags.coordinator, "HOST:PORT of gg-coordinator");
  app.add_option("--join", token,
                 "token from `ggctl join-command`, in place of --coordinator and --tls")
      ->envname("GOSSIPGRAD_JOIN");
  app.add_option("--join-file", token_file, "file that holds such a token");
  app.add_option(
      "--worker-id", flags.worker_id,
      "worker name, stable across restarts (default: host name and a random suffix, which "
      "a machine keeps with --join)");
  app.add_option(
      "--listen", flags.listen,
      "HOST:PORT to listen on for other workers; port 0 = any free port (default: the address that "
      "leads to the coordinator, and with --join the first free port from 7100)");
  app.add_option("--advertise-host", flags.advertise_host,
                 "HOST or HOST:PORT that other workers connect to (default: that of --listen)");
  app.add_option("--http-listen", flags.http_listen, "HOST:PORT of /metrics, /livez and /readyz")
      ->capture_default_str();
  app.add_flag("--public-metrics", flags.public_metrics,
               "with TLS, serve /metrics also to other machines; it names jobs and hosts, and has "
               "no authentication");
  app.add_option("--threads", flags.threads,
                 "compute threads; 0 = one per core allowed by affinity and CPU quota")
      ->capture_default_str()
      ->check(CLI::Range(0, 4096));
  app.add_option(
         "--pin", pin,
         "CPUs to pin the compute threads to: a list such as 0-15; all = every CPU that affinity "
         "allows, for a machine with no other workers; auto = all, if affinity gives this worker "
         "dedicated CPUs; off = no pinning. OMP_PROC_BIND and similar variables take precedence")
      ->capture_default_str();
  app.add_option("--device", flags.device,
                 "auto, reference, onednn or cuda; a device set in the job takes precedence")
      ->capture_default_str();
  app.add_option("--gpu", flags.gpu,
                 "the only GPU that this worker and its scripts see: a position among the visible "
                 "GPUs, from 0, or a UUID; implies --device cuda unless scripts are allowed");
  app.add_option("--shared-memory", shared_memory,
                 "auto = exchange through shared memory with workers of the same host, network "
                 "namespace and user; off = use only sockets")
      ->capture_default_str();
  app.add_option("--connections", flags.connections,
                 "TCP connections to each peer; 0 = as many as make the link faster")
      ->capture_default_str()
      ->check(CLI::Range(0, kMaxLinkConnections));
  app.add_option(
         "--rdma", flags.rdma.port,
         "RDMA ports for the exchange: auto = the fastest, and among them the GPU's nearest; "
         "off = no RDMA; or a list like NCCL_IB_HCA, such as mlx5_0,mlx5_3:1, mlx5_* or ^mlx5_2")
      ->capture_default_str();
  app.add_option("--rdma-polling", polling,
                 "how to wait for completions: adaptive = spin briefly, then block; busy = always "
                 "spin, which occupies a CPU; events = always block")
      ->capture_default_str();
  app.add_flag(
      "--rdma-relaxed-ordering", flags.rdma.relaxed_ordering,
      "let the RDMA device write to memory in any order, which is faster on some machines");
  for (const rdma::FabricFlag& flag : rdma::kFabricFlags) {
    app.add_option(flag.name, flags.rdma.fabric.*flag.value, flag.help)
        ->check(CLI::Range(flag.min, flag.max));
  }
  app.add_option("--cache-dir", flags.cache_folder,
                 "directory that caches kernel autotuning results, data set indexes and fetched "
                 "shards; empty = no cache")
      ->capture_default_str()
      ->envname("GOSSIPGRAD_CACHE_DIR");
  app.add_option("--job-files", flags.job_files,
                 "directory that must contain every file a job names (default: any path this "
                 "process can access)");
  app.add_option("--data-url", flags.data_urls,
                 "prefix of the URLs that jobs may fetch data from; repeatable (default: none with "
                 "--job-files, otherwise any)")
      ->allow_extra_args(false);
  app.add_flag("--allow-scripts", flags.allow_scripts,
               "run script jobs: whoever may submit a job can then run any program as this user");
  app.add_flag("--no-hide-keys", flags.no_hide_keys,
               "let scripts read this worker's key, so that they can use sudo and mount; implied "
               "by --script-wrapper");
  app.add_option("--script-wrapper", wrapper,
                 "words to put before the command of every script, such as a sandbox; split at "
                 "white space, without a shell");
  app.add_option(
         "--script-fd", flags.script_fd,
         "for gossipgrad.join() and ggrun: socket of the script that has started this worker, "
         "which then serves only that script and starts no command")
      ->check(CLI::Range(3, 1 << 30));
  app.add_option("--port-file", flags.port_file,
                 "file to write the listening addresses to, as JSON");
  app.add_option("--topology", topology,
                 "NAME=VALUE topology label for schedule hierarchical, such as rack=3 (repeatable; "
                 "host defaults to the host name); site=NAME groups machines with fast links")
      ->allow_extra_args(false);
  app.add_option("--coordinator-timeout-seconds", timeout_seconds,
                 "how long an idle worker waits for an unreachable coordinator before it exits; a "
                 "worker that is training continues and reports when the coordinator returns")
      ->capture_default_str()
      ->check(CLI::Range(0.1, 1e6));
  app.add_option(
         "--jobs", flags.jobs,
         "exit with code 0 after training this many jobs to completion; 0 = run until stopped")
      ->capture_default_str()
      ->check(CLI::Range(0, 1000000));
  app.add_option("--job", flags.job,
                 "serve only the job of this name, print its script's output, and exit with its "
                 "result: 0 = succeeded, 8 = failed, 9 = cancelled")
      ->excludes("--jobs");
  app.add_flag("--ephemeral", flags.ephemeral,
               "this worker's disk goes away with it, so a job fails if its model is only there; "
               "implied by --join and --job")
      ->envname("GOSSIPGRAD_EPHEMERAL");
  app.add_option("--idle-seconds", flags.idle_seconds,
                 "exit with code 0 after this long without a job or an upload; 0 = never")
      ->capture_default_str()
      ->check(CLI::Range(0.0, 1e9));
  app.add_option("--grace-seconds", grace_seconds,
                 "time allowed for a script to exit when it is stopped, and for handing over or "
                 "saving the model on shutdown; the supervisor "
                 "should wait a little longer before it kills the worker")
      ->capture_default_str()
      ->check(CLI::Range(1.0, 1e6));
  app.add_flag("--no-handover", flags.no_handover,
               "on SIGTERM, do not hand over or save the model of a job without checkpoints");
  app.add_option("--log-format", log_format, "text or json")->capture_default_str();
  app.add_option("--log-level", log_level, "debug, info, warning or error")->capture_default_str();
  app.add_option("--tls", flags.tls,
                 "directory with tls.crt, tls.key and ca.crt (see `ggctl certs`); encrypts and "
                 "authenticates connections to the coordinator and to other hosts")
      ->envname("GOSSIPGRAD_TLS");
  app.add_flag(
      "--insecure", flags.insecure.loopback,
      "run without --tls, on loopback addresses only; every user of this machine has access");
  app.add_flag("--insecure-network", flags.insecure.network,
               "run without --tls on any address; anyone who can reach it has access");
  app.add_option("--fail-points", flags.fail_points,
                 "for tests: inject faults, such as file.write=2*return(resource_exhausted)")
      ->envname("GOSSIPGRAD_FAIL_POINTS");
  app.add_option(
      "--infer", flags.infer,
      "for `ggctl model evaluate` and `predict`: answer the request in this directory and exit");
  app.add_option("--self-test", flags.self_test,
                 "for `ggctl doctor --self-test`: run this part of it, print the result and exit");
  app.add_flag("--version", version, "print the version");
  app.add_flag("--print-metrics-markdown", metrics_markdown,
               "print the metrics reference as Markdown");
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
  GG_RETURN_IF_ERROR(RefuseEmptyValues(app, {"--cache-dir", "--script-wrapper"}));
  if (!flags.self_test.empty() || !flags.infer.empty()) {
    GG_RETURN_IF_ERROR(Place("off", flags));
    return flags;
  }
  flags.coordinator_timeout = absl::Seconds(timeout_seconds);
  if (!token.empty() || !token_file.empty())
    GG_RETURN_IF_ERROR(Annotate(UseJoinToken(app, token, token_file, flags), "--join"));
  if (flags.coordinator.empty()) {
    return absl::InvalidArgumentError("--coordinator HOST:PORT is required, or --join TOKEN");
  }

  flags.grace = absl::Seconds(grace_seconds);
  flags.script_wrapper = absl::StrSplit(wrapper, absl::ByAnyChar(" \t\n"), absl::SkipEmpty());
  if (!flags.script_wrapper.empty()) {
    // It starts in the job's directory.
    const std::string& program = flags.script_wrapper.front();
    if (program.front() != '/' && program.find('/') != std::string::npos) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--script-wrapper: name ", program, " by an absolute path, or put it on the PATH"));
    }
  }
  if (flags.script_fd >= 0) {
    flags.allow_scripts = true;
    flags.jobs = 1;
  }
  if (flags.job.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos) {
    return absl::InvalidArgumentError(
        "--job: expected a job's name, which has only lower-case letters, digits and '-'");
  }
  flags.ephemeral |= flags.join.has_value() || flags.exits_with_job();
  if (!flags.gpu.empty()) {
    if (!NamesGpu(flags.gpu)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--gpu: expected one number, GPU-UUID or MIG-UUID, got '", flags.gpu, "'"));
    }
    // Device cuda would take memory from a script.
    if (app.count("--device") == 0 && !flags.allow_scripts) flags.device = "cuda";
  }
  GG_ASSIGN_OR_RETURN(flags.log_format, ParseLogFormat(log_format));
  GG_ASSIGN_OR_RETURN(flags.log_level, ParseLogLevel(log_level));
  if (flags.worker_id.empty()) flags.worker_id = DefaultWorkerId();
  if (const absl::Status id = CheckWorkerId(flags.worker_id); !id.ok()) {
    return absl::InvalidArgumentError(absl::StrCat("--worker-id: ", id.message()));
  }
  for (const std::string& label : topology) {
    GG_RETURN_IF_ERROR(Annotate(AddTopologyLabel(label, flags.topology), "--topology"));
  }
  if (shared_memory != "auto" && shared_memory != "off") {
    return absl::InvalidArgumentError(
        absl::StrCat("--shared-memory: expected auto or off, got '", shared_memory, "'"));
  }
  flags.shared_memory = shared_memory == "auto";
  GG_RETURN_IF_ERROR(Annotate(rdma::PortList::Parse(flags.rdma.port).status(), "--rdma"));
  flags.rdma.uses_all_gpus = flags.allow_scripts;
  GG_ASSIGN_OR_RETURN(flags.rdma.polling, ParsePolling(polling));
  GG_RETURN_IF_ERROR(Annotate(Place(pin, flags), "--pin"));
  GG_RETURN_IF_ERROR(Check(flags));
  GG_RETURN_IF_ERROR(ChooseAddress(app.count("--listen") > 0, flags));
  return flags;
}

}  // namespace gg
