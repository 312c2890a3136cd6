// SPDX-License-Identifier: Apache-2.0
//
// gg-coordinator: the composition root.
#include <grpcpp/grpcpp.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "coordinator/daemon/flags.h"
#include "coordinator/daemon/open_files.h"
#include "coordinator/daemon/state_directory.h"
#include "coordinator/service/metrics/worker_reports.h"
#include "coordinator/service/server.h"
#include "coordinator/store/memory_store.h"
#include "coordinator/store/sqlite_store.h"
#include "core/clock.h"
#include "core/fail_points.h"
#include "core/status.h"
#include "files/backup.h"
#include "files/store.h"
#include "platform/end_signals.h"
#include "platform/file_limit.h"
#include "platform/host.h"
#include "security/grpc/tls.h"
#include "security/openssl_exit.h"
#include "security/tls_files.h"
#include "security/tls_memory.h"
#include "telemetry/build_version.h"
#include "telemetry/grpc/grpc_log.h"
#include "telemetry/http_server.h"
#include "telemetry/logging.h"
#include "telemetry/port_file.h"
#include "telemetry/prometheus_sink.h"
#include "web/answer.h"

namespace gg {
namespace {

// All streams have been ended before; what is left is clients that hold an idle connection, some of
// which look at it every few seconds only.
constexpr absl::Duration kGrace = absl::Milliseconds(500);

absl::StatusOr<std::unique_ptr<JobStore>> OpenStore(const std::string& path, Logger& log) {
  if (!path.empty() && path != ":memory:") {
    SqliteStoreOptions options;
    options.path = path;
    return OpenSqliteStore(options);
  }
  if (path.empty()) {
    log.Warning("no --store: jobs are kept in memory and lost when this process exits");
  }
  return MakeMemoryStore();
}

// Returns the directory of the CA, or "" without --state-dir.
absl::StatusOr<std::string> PrepareDisk(const Flags& flags, Logger& log) {
  const absl::StatusOr<bool> restored =
      RestoreBackup({flags.store, flags.state_dir.empty() ? "" : flags.state_dir + "/certs"});
  GG_RETURN_IF_ERROR(Annotate(restored.status(), "restoring the snapshot " + flags.store));
  if (*restored) log.Info("restored from a snapshot", {{"store", flags.store}});
  if (flags.state_dir.empty()) return "";
  absl::StatusOr<std::string> ca = PrepareStateDirectory(flags.state_dir);
  GG_RETURN_IF_ERROR(Annotate(ca.status(), "--state-dir"));
  return ca;
}

// Returns the signal that ends the process.
int OfferLoginUntil(const sigset_t& signals, const Flags& flags, const std::string& address,
                    Logger& log) {
  for (bool is_first = true;; is_first = false) {
    if (!flags.state_dir.empty()) {
      const absl::Status written = WriteLoginCommand(flags.state_dir, address);
      if (!written.ok()) log.Warning(written.message());
      if (written.ok() && is_first) {
        // Not the command itself: even a terminal may be recorded.
        log.Info("to log in, run the command in this file on your own machine",
                 {{"file", flags.state_dir + "/login"}, {"address", address}});
      }
    }
    const timespec renewal = absl::ToTimespec(kLoginTokenLife / 6);
    if (const int number = sigtimedwait(&signals, nullptr, &renewal); number > 0) return number;
  }
}

// Certificates, and what the keys of views are made of.
absl::Status Secure(const Flags& flags, Logger& log, ServerOptions* options) {
  if (flags.tls.empty()) {
    log.Warning("no --tls: connections are neither encrypted nor authenticated");
    return absl::OkStatus();
  }
  const auto on_unsound = [&log](const absl::Status& why) { log.Warning(why.message()); };
  GG_ASSIGN_OR_RETURN(options->tls, Tls::Open(flags.tls, {Role::kCoordinator}, on_unsound));
  GG_ASSIGN_OR_RETURN(options->loop.view_secret, DeriveViewSecret(TlsFiles::In(flags.tls)));
  return absl::OkStatus();
}

// gRPC stops listening when it runs out of files, so workers are refused before that.
size_t WorkersThatFit(size_t wanted) {
  constexpr rlim_t kOtherFiles = 256;  // clients, the page, the store
  rlimit files = {};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  return std::min<size_t>(wanted, files.rlim_cur - std::min(kOtherFiles, files.rlim_cur / 2));
}

absl::StatusOr<ServerOptions> MakeServerOptions(const Flags& flags, Logger& log) {
  ServerOptions options;
  options.listen = flags.listen;
  options.advertised = flags.advertised;
  options.loop.cluster.restored = RestoreTimeOf(flags.store);
  GG_ASSIGN_OR_RETURN(options.loop.files, OpenFiles(flags, options.loop.cluster.restored, log));
  options.loop.cluster.keeps_files = options.loop.files != nullptr;
  if (flags.store != ":memory:") options.loop.store_path = flags.store;
  options.loop.worker_reports = std::make_shared<WorkerReports>(flags.relayed_workers, RealClock());
  options.software_version = std::string(SoftwareVersion());
  options.loop.streams_max = WorkersThatFit(options.loop.streams_max);
  options.loop.entropy = UniqueBits();
  options.loop.coordinator_id =
      absl::StrCat("c-", absl::Hex(UniqueBits() & 0xffffffffffff, absl::kZeroPad12));
  options.loop.cluster.lease = absl::Seconds(flags.lease_seconds);
  options.loop.cluster.heartbeat = absl::Seconds(flags.heartbeat_seconds);
  options.loop.cluster.settle = absl::Seconds(flags.settle_seconds);
  options.loop.cluster.comeback = absl::Seconds(flags.comeback_seconds);
  options.loop.cluster.finished_ttl = absl::Hours(24 * flags.keep_finished_days);
  options.loop.log = [&log](bool warning, absl::string_view line) {
    log.Log(warning ? LogLevel::kWarning : LogLevel::kInfo, line);
  };
  return options;
}

// Returns the handler of /metrics, which must not outlive `sink`.
std::function<std::string()> MetricsPage(const ServerOptions& options, PrometheusSink& sink) {
  return [&sink, tls = options.tls, files = options.loop.files,
          reports = options.loop.worker_reports] {
    if (tls != nullptr) {
      sink.Set(GaugeId::kCertificateTimeLeft, tls->SecondsLeft(), tls->name());
      sink.Set(GaugeId::kConfigReloaded, tls->FilesAreSound() ? 1 : 0, "tls");
    }
    if (files != nullptr) {
      const FileStore::Usage usage = files->Measure();
      sink.Set(GaugeId::kFilesBytes, static_cast<double>(usage.stored_bytes));
      sink.Set(GaugeId::kFilesRoom, static_cast<double>(usage.room_bytes));
    }
    return sink.Text(reports->Recent());
  };
}

// What ends it waits for sigwait below; blocked before any thread starts, so that no thread
// gets them.
sigset_t BlockSignals() {
  signal(SIGPIPE, SIG_IGN);
  const sigset_t set = EndSignals();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  return set;
}

// With this experiment, gRPC 1.51 ignores the server's size for reads and holds 8 KiB for each
// connection. A version without it would log an error at the name. Call before threads start.
void AllowSmallReadBuffers() {
  if (grpc::Version().starts_with("1.51.")) {
    setenv("GRPC_EXPERIMENTS", "-tcp_read_chunks", /*overwrite=*/0);
  }
}

int ExitCode(const absl::Status& status) {
  return absl::IsUnavailable(status) ? kExitUnavailable : kExitStore;
}

int Serve(const Flags& flags) {
  // Before anybody looks at the clock.
  if (const absl::Status armed = ArmFailPoints(flags.fail_points); !armed.ok()) {
    std::fprintf(stderr, "gg-coordinator: --fail-points: %s\n", armed.ToString().c_str());
    return kExitUsage;
  }
  const sigset_t signals = BlockSignals();
  RaiseFileLimit();
  ShrinkIdleTlsConnections();
  SkipOpenSslCleanup();
  AllowSmallReadBuffers();
  // Debian's Abseil tracks the order of gRPC's locks, at a cost that grows with the connections.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  const std::unique_ptr<PrometheusSink> metrics = PrometheusSink::Make(MetricSide::kCoordinator);
  LoggerOptions log_options;
  log_options.component = "gg-coordinator";
  log_options.format = flags.log_format;
  log_options.level = flags.log_level;
  log_options.metrics = metrics.get();
  const std::unique_ptr<Logger> log = MakeLogger(std::move(log_options));
  const std::unique_ptr<GrpcLog> grpc_log = GrpcLog::RouteTo(*log);
  if (!flags.fail_points.empty()) {
    log->Warning("fault injection is enabled", {{"fail_points", flags.fail_points}});
  }

  const absl::StatusOr<std::string> ca = PrepareDisk(flags, *log);
  if (!ca.ok()) {
    log->Error(ca.status().message());
    return kExitStore;
  }
  absl::StatusOr<std::unique_ptr<JobStore>> store = OpenStore(flags.store, *log);
  if (!store.ok()) {
    log->Error(store.status().message());
    return kExitStore;
  }
  absl::StatusOr<ServerOptions> made = MakeServerOptions(flags, *log);
  if (!made.ok()) {
    log->Error(Annotate(made.status(), "--files-bucket").message());
    return absl::IsInvalidArgument(made.status()) ? kExitUsage : kExitStore;
  }
  ServerOptions options = *std::move(made);
  options.ca_directory = *ca;
  if (const absl::Status secured = Secure(flags, *log, &options); !secured.ok()) {
    log->Error(Annotate(secured, "--tls").message());
    return kExitPermission;
  }
  const std::shared_ptr<const Tls> tls = options.tls;
  HttpServerOptions http_options;
  http_options.metrics = MetricsPage(options, *metrics);
  const absl::StatusOr<std::unique_ptr<CoordinatorServer>> server =
      StartCoordinator(std::move(options), *std::move(store), &RealClock(), metrics.get());
  if (!server.ok()) {
    log->Error(server.status().message());
    return ExitCode(server.status());
  }
  http_options.listen = flags.http_listen;
  http_options.public_metrics = tls == nullptr || flags.public_metrics;
  http_options.live = [&] { return (*server)->Live(); };
  http_options.ready = [&] { return (*server)->Ready(); };
  std::vector<std::string> names = flags.page_hosts;
  names.push_back(HostName());
  http_options.pages = [&, names](const HttpRequest& request) {
    return tls == nullptr ? Answer(request, names, &(*server)->view()) : AnswerSecured(request);
  };
  const absl::StatusOr<std::unique_ptr<HttpServer>> http = StartHttpServer(std::move(http_options));
  if (!http.ok()) {
    log->Error(Annotate(http.status(), "--http-listen").message());
    return kExitUnavailable;
  }
  log->Info("serving", {{"grpc", (*server)->address()},
                        {"http", (*http)->address()},
                        {"version", std::string(SoftwareVersion())}});
  if (!flags.port_file.empty()) {
    const absl::Status written = WritePortFile(
        flags.port_file, {{"grpc", (*server)->address()}, {"http", (*http)->address()}});
    if (!written.ok()) {
      log->Error(written.message());
      return kExitUsage;
    }
  }
  const int signal_number = OfferLoginUntil(signals, flags, (*server)->advertised_address(), *log);
  log->Info("shutting down", {{"signal", SignalName(signal_number)}});
  (*server)->Shutdown(kGrace);
  return kExitOk;
}

int Main(int argc, char** argv) {
  const std::variant<Flags, Leave> parsed = ParseFlags(argc, argv);
  if (const auto* leave = std::get_if<Leave>(&parsed)) {
    std::fputs(leave->text.c_str(), leave->code == kExitOk ? stdout : stderr);
    return leave->code;
  }
  return Serve(std::get<Flags>(parsed));
}

}  // namespace
}  // namespace gg

int main(int argc, char** argv) {
  try {
    return gg::Main(argc, argv);
  } catch (const std::exception& error) {  // a library's: ours does not throw
    std::fprintf(stderr, "gg-coordinator: bug: %s\n", error.what());
    return gg::kExitBug;
  }
}
