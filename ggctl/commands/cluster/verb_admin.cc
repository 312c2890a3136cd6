// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/out_file.h"
#include "platform/aside.h"

namespace gg {
namespace {

absl::Status FetchSnapshot(JobClient& client, const std::string& out,
                           std::atomic<uint64_t>& answers) {
  GG_RETURN_IF_ERROR(CheckOutFile(out));
  GG_RETURN_IF_ERROR(
      client.ServerInfo().status());  // says sooner than a stream that nobody is there
  ++answers;
  return FillPrivateOutFile(out, [&](model::AppendToFile append) {
    absl::Status written;
    const absl::Status read =
        client.SnapshotStore([&](const gossipgrad::v1::SnapshotStoreResponse& response) {
          ++answers;
          written = append(response.part());
          return written.ok();
        });
    return written.ok() ? read : written;
  });
}

ExitCode TakeSnapshot(Session& session, const std::string& out) {
  Signals signals;  // before gRPC makes threads
  JobClient client = session.Client();
  std::atomic<uint64_t> answers = 0;
  const Aside<absl::Status> fetching([&] { return FetchSnapshot(client, out, answers); });
  uint64_t seen = 0;
  absl::Time due = absl::InfiniteFuture();
  bool interrupted = false;
  std::optional<absl::Status> end;
  // Also what is broken off is waited for: it removes what it has written.
  while (!end.has_value()) {
    const absl::Time now = RealClock().Now();
    if (answers != seen) {
      seen = answers;
      due = now + session.request_timeout;
    }
    interrupted = interrupted || Signals::IsStop(signals.Wait(absl::ZeroDuration()));
    if (interrupted || now > due) client.Shutdown();
    end = fetching.Wait(now + absl::Milliseconds(50));
  }
  if (end->ok()) {
    session.PrintLine(absl::StrCat("Wrote ", out));
    return ExitCode::kOk;
  }
  if (interrupted) return ExitCode::kInterrupted;
  if (!absl::IsCancelled(*end)) return session.Fail(*end);
  return session.Fail(
      ExitCode::kUnavailable,
      absl::StrCat("the coordinator at ", session.server,
                   " stopped sending the snapshot; see its log, and --request-timeout"));
}

}  // namespace

Action AddAdminSnapshot(CLI::App& app) {
  auto out = std::make_shared<std::string>();
  app.add_option("--out", *out, "File to write; usable as a coordinator's --store")
      ->required()
      ->check(RefuseEmpty);
  return [out](Session& session) { return TakeSnapshot(session, *out); };
}

}  // namespace gg
