// SPDX-License-Identifier: Apache-2.0
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "ggctl/client/client.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/commands/verb.h"
#include "platform/host.h"
#include "platform/spawn.h"
#include "telemetry/http_server.h"
#include "web/answer.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr char kDefaultListen[] = "127.0.0.1:7072";

// The coordinator as the user may see it.
class ClientView final : public ClusterView {
 public:
  explicit ClientView(JobClient* client) : client_(client) {}
  absl::StatusOr<std::vector<v1::Job>> BriefJobs() override { return client_->List(); }
  absl::StatusOr<v1::GetJobResponse> FindJob(const v1::GetJobRequest& request) override {
    return client_->Get(request);
  }
  absl::StatusOr<v1::JobHistory> History(const std::string& job) override {
    return client_->History(job);
  }
  absl::StatusOr<v1::ListWorkersResponse> Workers(const v1::ListWorkersRequest& request) override {
    return client_->ListWorkers(request);
  }
  absl::StatusOr<v1::GetServerInfoResponse> Server() override { return client_->ServerInfo(); }
  absl::StatusOr<v1::GetLogResponse> Log(const v1::GetLogRequest& request) override {
    return client_->StoredLog(request);
  }

 private:
  JobClient* const client_;
};

// Starts what this desktop opens addresses with; it may outlive this process, as a browser does. 0: it cannot be started.
pid_t OpenInBrowser(const std::string& address) {
  return platform::Spawn({.words = {"xdg-open", address}, .new_session = true}).value_or(0);
}

// Without --listen any free port does when the usual one is taken, as by another `ggctl ui`.
absl::StatusOr<std::unique_ptr<HttpServer>> Listen(const std::string& listen,
                                                   HttpServerOptions options) {
  options.listen = listen.empty() ? kDefaultListen : listen;
  auto server = StartHttpServer(options);
  if (server.ok() || !listen.empty() || !absl::IsUnavailable(server.status())) return server;
  options.listen = "127.0.0.1:0";
  return StartHttpServer(std::move(options));
}

void WaitForStop(Session& session, Signals* signals, pid_t browser) {
  constexpr char kOpenYourself[] = "could not open a browser: open the address yourself";
  if (browser == 0) session.Warn(kOpenYourself);
  while (true) {
    const int signal = signals->Wait(absl::Minutes(1));
    if (Signals::IsStop(signal)) return;
    int status = 0;
    if (browser > 0 && waitpid(browser, &status, WNOHANG) == browser) {
      if (status != 0) session.Warn(kOpenYourself);
      browser = -1;
    }
  }
}

}  // namespace

Action AddUi(CLI::App& app) {
  struct Options {
    std::string listen;
    bool open = false;
  };
  auto options = std::make_shared<Options>();
  app.add_option("--listen", options->listen,
                 absl::StrCat("Loopback host:port to listen on; port 0 = any; default: ",
                              kDefaultListen, ", or any free port if that is taken"));
  app.add_flag("--open", options->open, "Open the page in a browser");
  return [options](Session& session) {
    if (!options->listen.empty()) {
      const absl::StatusOr<bool> loopback = IsLoopback(options->listen);
      if (!loopback.ok())
        return session.Fail(ExitCode::kUsage,
                            absl::StrCat("--listen: ", loopback.status().message()));
      if (!*loopback) {
        return session.Fail(ExitCode::kUsage,
                            "--listen: must be a loopback address such as 127.0.0.1:0, because "
                            "the page is only for you, and has no login");
      }
    }
    Signals signals;
    JobClient client = session.Client();
    // The page goes on trying; but who has mistyped the address should know at once.
    if (const auto info = client.ServerInfo(); !info.ok())
      session.Warn(std::string(info.status().message()));
    ClientView view(&client);
    HttpServerOptions http;
    http.own_user_only = true;
    http.pages = [&view](const HttpRequest& request) { return Answer(request, {}, &view); };
    const auto server = Listen(options->listen, std::move(http));
    if (!server.ok())
      return session.Fail(ExitCode::kGeneral, std::string(server.status().message()));
    const std::string address = absl::StrCat("http://", (*server)->address(), "/");
    session.PrintLine(address);
    session.Hint("press Ctrl-C to stop");
    WaitForStop(session, &signals, options->open ? OpenInBrowser(address) : -1);
    client.Shutdown();  // calls that the page waits for
    return ExitCode::kOk;
  };
}

}  // namespace gg
