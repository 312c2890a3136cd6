// SPDX-License-Identifier: Apache-2.0
#include "coordinator/daemon/flags.h"

#include <CLI/CLI.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/flags/empty_values.h"
#include "platform/listen.h"
#include "platform/network.h"
#include "telemetry/build_version.h"

namespace gg {
namespace {

constexpr double kShortest = 0.05;  // below, threads are busy with nothing but heartbeats
constexpr double kLongest = 86400;
constexpr int kMaxKeptDays = 36500;
constexpr int kMaxRelayedWorkers = 2048;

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

absl::Status UseStateDirectory(const CLI::App& app, const std::string& advertised, Flags& flags) {
  if (flags.state_dir.empty()) {
    return advertised.empty() ? absl::OkStatus()
                              : absl::InvalidArgumentError("--advertise-host needs --state-dir");
  }
  if (!flags.tls.empty()) {
    return absl::InvalidArgumentError(
        "--state-dir makes its own certificates: omit --tls and GOSSIPGRAD_TLS");
  }
  flags.tls = flags.state_dir + "/certs/coordinator";
  if (flags.store.empty()) flags.store = flags.state_dir + "/store.db";
  if (app.count("--listen") == 0) flags.listen = "0.0.0.0:7070";
  const std::string host = ParseHostPort(flags.listen).value_or(HostPort()).host;
  flags.advertised.host = IsWildcard(host) ? OwnAddress("") : host;
  if (advertised.empty()) return absl::OkStatus();
  const absl::StatusOr<HostPort> parsed = ParseAdvertised(advertised);
  if (parsed.ok()) flags.advertised = *parsed;
  return Annotate(parsed.status(), "--advertise-host");
}

absl::Status CheckBucket(const Flags& flags) {
  const bool keeps_files = !flags.store.empty() && flags.store != ":memory:" && flags.files_gib > 0;
  if (flags.files_bucket.empty() || keeps_files) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--files-bucket needs --state-dir or --store, and --files-gib above 0: logs and the lists of "
      "files stay on the disk");
}

Leave UsageError(const absl::Status& why) {
  return {kExitUsage, absl::StrCat("gg-coordinator: ", why.message(), "\n")};
}

}  // namespace

std::variant<Flags, Leave> ParseFlags(int argc, const char* const* argv) {
  Flags flags;
  std::string format = "text";
  std::string level = "info";
  std::string advertised;
  CLI::App app(
      "Coordinator of a GossipGraD cluster: accepts jobs, assigns workers to them and monitors the "
      "workers.",
      "gg-coordinator");
  app.add_option("--listen", flags.listen, "host:port of the gRPC services; port 0 = any")
      ->capture_default_str();
  app.add_option("--http-listen", flags.http_listen,
                 "host:port of the web page, /metrics, /livez and /readyz; port 0 = any")
      ->capture_default_str();
  app.add_flag("--public-metrics", flags.public_metrics,
               "with TLS, serve /metrics also to other machines; it names jobs and hosts, and has "
               "no authentication");
  app.add_option("--page-host", flags.page_hosts,
                 "host name (of this machine or a proxy) that browsers may use for the page; IP "
                 "addresses and names without a dot are always allowed (repeatable)")
      ->take_all();
  app.add_option("--store", flags.store,
                 "file that stores jobs across restarts; :memory: = lose them on exit");
  app.add_option("--state-dir", flags.state_dir,
                 "directory for a CA, the store and files, created if missing; secures the "
                 "cluster, issues join tokens, and listens on 0.0.0.0:7070 by default");
  app.add_option(
      "--advertise-host", advertised,
      "HOST[:PORT] at which others reach this machine, for join tokens (default: its own address)");
  app.add_option("--files-gib", flags.files_gib,
                 "limit for uploaded scripts, checkpoints and models, which are kept beside the "
                 "store; 0 = keep none")
      ->check(CLI::Range(0.0, 1e6))
      ->capture_default_str();
  app.add_option("--files-bucket", flags.files_bucket,
                 "s3://BUCKET[/PREFIX]: keep those files in an S3-compatible bucket, where "
                 "--files-gib does not apply; the key, "
                 "region and server come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION "
                 "and AWS_ENDPOINT_URL, or ~/.aws");
  app.add_option("--port-file", flags.port_file,
                 "file to write the listening addresses to, as JSON, once serving");
  app.add_option("--lease-seconds", flags.lease_seconds,
                 "a worker counts as lost after this long without a heartbeat")
      ->capture_default_str();
  app.add_option("--heartbeat-seconds", flags.heartbeat_seconds, "heartbeat interval for workers")
      ->capture_default_str();
  app.add_option("--settle-seconds", flags.settle_seconds,
                 "a job that has its minimum but not its maximum of workers starts once no new "
                 "worker has arrived for this long")
      ->capture_default_str();
  app.add_option("--comeback-seconds", flags.comeback_seconds,
                 "how long the workers of running jobs have to reconnect after a restart with the "
                 "same --store; after that they count as lost")
      ->capture_default_str();
  app.add_option("--keep-finished-days", flags.keep_finished_days,
                 "a job is deleted, with its model, checkpoints and log, so many days after its "
                 "end; if it has a stored model or checkpoint, the days count from "
                 "`ggctl model pull`")
      ->check(CLI::Range(1, kMaxKeptDays))
      ->capture_default_str();
  app.add_option("--relayed-workers", flags.relayed_workers,
                 "/metrics also has the metrics of up to this many workers; 0 = of none")
      ->check(CLI::Range(0, kMaxRelayedWorkers))
      ->capture_default_str();
  app.add_option("--log-format", format, "text | json")->capture_default_str();
  app.add_option("--log-level", level, "debug | info | warning | error")->capture_default_str();
  app.add_option("--tls", flags.tls,
                 "directory with tls.crt, tls.key and ca.crt (see `ggctl certs`); encrypts all "
                 "gRPC connections and requires client certificates")
      ->envname("GOSSIPGRAD_TLS");
  app.add_flag(
      "--insecure", flags.insecure.loopback,
      "run without --tls, on loopback addresses only; every user of this machine has access");
  app.add_flag("--insecure-network", flags.insecure.network,
               "run without --tls on any address; anyone who can reach it has access");
  app.add_option("--fail-points", flags.fail_points,
                 "for tests: inject faults, such as store.commit=1%return")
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
       {RefuseEmptyValues(app), UseStateDirectory(app, advertised, flags), parsed_format.status(),
        parsed_level.status(), CheckListen(flags), CheckTimes(flags), CheckBucket(flags)}) {
    if (!status.ok()) return UsageError(status);
  }
  flags.log_format = *parsed_format;
  flags.log_level = *parsed_level;
  return flags;
}

}  // namespace gg
