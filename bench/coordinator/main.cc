// SPDX-License-Identifier: Apache-2.0
//
// gg-bench-workers: a crowd of simulated workers for main.py, which submits their job. It prints one
// line of JSON at the end of each phase: registered, training, steady, regrouped, settled.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/synchronization/mutex.h"
#include "bench/coordinator/simulated_worker.h"
#include "bench/fail.h"
#include "core/clock.h"
#include "platform/file_limit.h"

namespace gg::bench {
namespace {

constexpr absl::Duration kSweep = absl::Milliseconds(10);
constexpr absl::Duration kPhaseTimeout = absl::Minutes(10);
constexpr double kLingerSeconds = 30;
// This one thread does every worker's side of its handshake.
constexpr int kMaxConnecting = 32;

struct Settings {
  std::string coordinator, tls;
  int workers = 0;
  int kill = 0;
  bool silent = false;
  double seconds = 0;
};

class Run {
 public:
  explicit Run(const Settings& settings) : settings_(settings) {
    crowd_.coordinator = settings.coordinator;
    if (!settings.tls.empty()) crowd_.tls = Take(Tls::Open(settings.tls, {Role::kWorker}));
  }

  void Go() {
    Until("register", [&] { return Connect(); });
    Print("registered");
    UntilAll("begin", [](const SimulatedWorker& worker) { return worker.training(); });
    Print("training");
    Wait(settings_.seconds);
    Print("steady");
    const absl::Time killed = RealClock().Now();
    Kill();
    UntilAll("get a view without the dead", [&](const SimulatedWorker& worker) {
      return worker.view_size() <= settings_.workers - settings_.kill;
    });
    Print("regrouped");
    // Long enough for a lease that the new view has cost to run out.
    Wait(std::max(workers_.back().lease_seconds() + 1 - Since(killed), 1.0));
    Print("settled");
    // main.py ends this process: thousands of closing connections must not reach its figures.
    Wait(kLingerSeconds);
  }

 private:
  static double Since(absl::Time time) { return absl::ToDoubleSeconds(RealClock().Now() - time); }

  // True once all are registered.
  bool Connect() {
    int connecting = 0;
    for (const SimulatedWorker& worker : workers_) {
      if (!worker.expelled().empty()) Fail(worker.expelled());
      connecting += worker.registered() ? 0 : 1;
    }
    for (; connecting < kMaxConnecting && std::ssize(workers_) < settings_.workers; ++connecting) {
      workers_.emplace_back(&crowd_, static_cast<int>(workers_.size()));
    }
    return connecting == 0;
  }

  // Evenly spread, and never the last, which is the partner of the one before.
  void Kill() {
    for (size_t i = 0; i < static_cast<size_t>(settings_.kill); ++i) {
      const size_t victim = i * (workers_.size() / static_cast<size_t>(settings_.kill));
      if (settings_.silent) {
        workers_[victim].Freeze();
      } else {
        workers_[victim].Kill();
        workers_[victim + 1].Miss(workers_[victim].id());
      }
    }
  }

  void Until(absl::string_view what, absl::FunctionRef<bool()> done) {
    const absl::Time deadline = RealClock().Now() + kPhaseTimeout;
    while (!done()) {
      const absl::Time now = RealClock().Now();
      if (now > deadline) {
        Fail(absl::StrCat("not all workers could ", what, " within ",
                          absl::FormatDuration(kPhaseTimeout)));
      }
      for (SimulatedWorker& worker : workers_) worker.Advance(now);
      Poll(RealClock().Now() + kSweep);
    }
  }

  void UntilAll(absl::string_view what, absl::FunctionRef<bool(const SimulatedWorker&)> done) {
    Until(what, [&] {
      return std::ranges::all_of(workers_, [&](const SimulatedWorker& worker) {
        return worker.dead() || !worker.expelled().empty() || done(worker);
      });
    });
  }

  void Wait(double seconds) {
    const absl::Time began = RealClock().Now();
    Until("wait", [&] { return Since(began) >= seconds; });
  }

  // Until `deadline`, and on while completions are ready.
  void Poll(absl::Time deadline) {
    void* tag = nullptr;
    bool ok = false;
    while (crowd_.queue.AsyncNext(&tag, &ok, absl::ToChronoTime(deadline)) ==
           grpc::CompletionQueue::GOT_EVENT) {
      (*static_cast<Completion*>(tag))(ok);
      if (RealClock().Now() > deadline + kStepTime) return;
    }
  }

  void Print(absl::string_view phase) const {
    int expelled = 0, views = 0;
    uint64_t messages = 0;
    size_t view_bytes = 0;
    for (const SimulatedWorker& worker : workers_) {
      messages += worker.sent_messages();
      if (worker.dead()) continue;
      if (!worker.expelled().empty() && ++expelled == 1) std::cerr << worker.expelled() << '\n';
      views = std::max(views, worker.views());
      view_bytes = std::max(view_bytes, worker.view_bytes());
    }
    std::cout << absl::StrFormat(
                     R"({"phase":"%s","seconds":%.6f,"expelled":%d,"views":%d,"view_bytes":%d,)"
                     R"("messages":%d,"lease_seconds":%g})",
                     phase, Since(born_), expelled, views, view_bytes, messages,
                     workers_.back().lease_seconds())
              << '\n'
              << std::flush;
  }

  const Settings settings_;
  const absl::Time born_ = RealClock().Now();
  Crowd crowd_;
  std::deque<SimulatedWorker> workers_;
};

int Main(int argc, char** argv) {
  Settings settings;
  CLI::App app("Simulated workers for scripts/bench coordinator");
  app.add_option("--coordinator", settings.coordinator, "HOST:PORT")->required();
  app.add_option("--tls", settings.tls, "Directory with the workers' certificate");
  app.add_option("--workers", settings.workers)->required();
  app.add_option("--kill", settings.kill, "Workers that die at once")->required();
  app.add_flag("--silent", settings.silent, "They fall silent, and no partner reports them");
  app.add_option("--seconds", settings.seconds, "Of training before that")->required();
  CLI11_PARSE(app, argc, argv);
  if (settings.kill < 1 || settings.kill > settings.workers / 2) {
    Fail("--kill must be from 1 to half of --workers");
  }
  RaiseFileLimit();
  Run run(settings);
  run.Go();
  std::_Exit(0);  // with calls in flight
}

}  // namespace
}  // namespace gg::bench

int main(int argc, char** argv) {
  // Its cost grows with the connections of a process, and a real worker has few.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  try {
    return gg::bench::Main(argc, argv);
  } catch (const std::exception& error) {
    gg::bench::Fail(error.what());
  }
}
