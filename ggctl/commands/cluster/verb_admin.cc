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

absl::Status FetchSnapshot(JobClient& client, const std::string& out, bool store_only,
                           std::atomic<uint64_t>& answers, std::string& omitted) {
  GG_RETURN_IF_ERROR(CheckOutFile(out));
  GG_RETURN_IF_ERROR(client.CheckProtocol());  // says sooner than a stream that nobody is there
  ++answers;
  return FillPrivateOutFile(out, [&](platform::AppendToFile append) {
    absl::Status written;
    const auto take = [&](const std::string& bytes) {
      ++answers;
      written = append(bytes);
      return written.ok();
    };
    absl::Status read =
        client.SnapshotStore([&](const auto& response) { return take(response.part()); });
    // The files come second, so that every job that has succeeded in the store has its model.
    if (read.ok() && written.ok() && !store_only) {
      read = client.SnapshotFiles([&](const auto& response) {
        omitted += response.omitted();
        return take(response.data());
      });
    }
    return written.ok() ? read : written;
  });
}

ExitCode TakeSnapshot(Session& session, const std::string& out, bool store_only) {
  Signals signals;  // before gRPC makes threads
  JobClient client = session.Client();
  std::atomic<uint64_t> answers = 0;
  std::string omitted;
  const Aside<absl::Status> fetching(
      [&] { return FetchSnapshot(client, out, store_only, answers, omitted); });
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
    if (!omitted.empty()) session.PrintLine(omitted);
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
  auto store_only = std::make_shared<bool>();
  app.add_flag("--store-only", *store_only, "Without the CA, models, checkpoints and logs");
  return [out, store_only](Session& session) { return TakeSnapshot(session, *out, *store_only); };
}

}  // namespace gg
