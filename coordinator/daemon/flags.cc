// SPDX-License-Identifier: Apache-2.0
#include "coordinator/daemon/flags.h"

#include <CLI/CLI.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/flags/empty_values.h"
#include "platform/listen.h"
#include "telemetry/build_version.h"

namespace gg {
namespace {

constexpr double kShortest = 0.05;  // below, threads are busy with nothing but heartbeats
constexpr double kLongest = 86400;

absl::Status CheckListen(const Flags& flags) {
  const bool secured = !flags.tls.empty();
  GG_RETURN_IF_ERROR(CheckListenAddress("--listen", flags.listen, secured, flags.insecure));
  return CheckListenAddress("--http-listen", flags.http_listen, secured, flags.insecure);
}

// Written so that "not a number" fails too.
absl::Status CheckRange(absl::string_view flag, double value, double least) {
  if (value >= least && value <= kLongest) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(flag, " ", value, " is not in ", least, " .. ", kLongest, " seconds"));
}

absl::Status CheckTimes(const Flags& flags) {
  GG_RETURN_IF_ERROR(CheckRange("--lease-seconds", flags.lease_seconds, kShortest));
  GG_RETURN_IF_ERROR(CheckRange("--heartbeat-seconds", flags.heartbeat_seconds, kShortest));
  GG_RETURN_IF_ERROR(CheckRange("--settle-seconds", flags.settle_seconds, 0));
  GG_RETURN_IF_ERROR(CheckRange("--comeback-seconds", flags.comeback_seconds, 0));
  if (flags.heartbeat_seconds * 2 > flags.lease_seconds) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--heartbeat-seconds ", flags.heartbeat_seconds, " is more than half of --lease-seconds ",
        flags.lease_seconds, ": one late heartbeat would cost a worker its lease"));
  }
  return absl::OkStatus();
}

Leave UsageError(const absl::Status& why) {
  return {kExitUsage, absl::StrCat("gg-coordinator: ", why.message(), "\n")};
}

}  // namespace

std::variant<Flags, Leave> ParseFlags(int argc, const char* const* argv) {
  Flags flags;
  std::string format = "text";
  std::string level = "info";
  CLI::App app(
      "Coordinator of a GossipGraD cluster: accepts jobs, forms groups of workers, watches over "
      "them.",
      "gg-coordinator");
  app.add_option("--listen", flags.listen, "host:port of the gRPC services; port 0 = any")
      ->capture_default_str();
  app.add_option("--http-listen", flags.http_listen,
                 "host:port of the page, /metrics, /livez and /readyz; port 0 = any")
      ->capture_default_str();
  app.add_option("--page-host", flags.page_hosts,
                 "a name of this machine or of a proxy by which browsers may ask for the page; "
                 "addresses and names without a "
                 "dot always may; may be repeated")
      ->take_all();
  app.add_option("--store", flags.store,
                 "file that keeps the jobs over restarts; :memory: = forget them at exit");
  app.add_option("--port-file", flags.port_file,
                 "file to write the addresses to, as JSON, when serving");
  app.add_option("--lease-seconds", flags.lease_seconds,
                 "a worker without a heartbeat for longer is lost")
      ->capture_default_str();
  app.add_option("--heartbeat-seconds", flags.heartbeat_seconds, "interval asked of workers")
      ->capture_default_str();
  app.add_option("--settle-seconds", flags.settle_seconds,
                 "a job with enough, but not all, of its workers waits for more until none has "
                 "come for so long")
      ->capture_default_str();
  app.add_option("--comeback-seconds", flags.comeback_seconds,
                 "after a restart with the same --store, the workers of running jobs have so long "
                 "to come back; who does not is lost")
      ->capture_default_str();
  app.add_option("--log-format", format, "text | json")->capture_default_str();
  app.add_option("--log-level", level, "debug | info | warning | error")->capture_default_str();
  app.add_option("--tls", flags.tls,
                 "folder with tls.crt, tls.key and ca.crt (`ggctl certs` makes them): all gRPC "
                 "connections are encrypted then, and only who has a certificate gets in")
      ->envname("GOSSIPGRAD_TLS");
  app.add_flag("--insecure", flags.insecure.loopback,
               "do without --tls, on loopback addresses only: every user of this machine gets in");
  app.add_flag("--insecure-network", flags.insecure.network,
               "do without --tls on any address: whoever reaches it gets in");
  app.add_option("--fail-points", flags.fail_points,
                 "for tests: faults on purpose, such as store.commit=1%return")
      ->envname("GOSSIPGRAD_FAIL_POINTS");
  app.set_version_flag("--version",
                       absl::StrCat("gg-coordinator ", std::string(SoftwareVersion())));
  const absl::Status bare = RefuseBareEquals({argv + 1, argv + argc});
  if (!bare.ok()) return UsageError(bare);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::ostringstream out, err;
    const int code = app.exit(error, out, err);
    return code == 0 ? Leave{kExitOk, out.str()} : Leave{kExitUsage, err.str()};
  }
  const absl::StatusOr<LogFormat> parsed_format = ParseLogFormat(format);
  const absl::StatusOr<LogLevel> parsed_level = ParseLogLevel(level);
  for (const absl::Status& status :
       {RefuseEmptyValues(app), parsed_format.status(), parsed_level.status(), CheckListen(flags),
        CheckTimes(flags)}) {
    if (!status.ok()) return UsageError(status);
  }
  flags.log_format = *parsed_format;
  flags.log_level = *parsed_level;
  return flags;
}

}  // namespace gg
