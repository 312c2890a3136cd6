// SPDX-License-Identifier: Apache-2.0
//
// The small HTTP server of every daemon: /metrics for Prometheus, /livez and /readyz for probes and
// people, and what else the daemon adds. Any method but GET and HEAD is 405. Each request is answered and
// its connection closed. Clients that send or read slowly keep nobody waiting: they hold a connection, of which
// there are some hundreds, and the oldest gives way to a new one.
// Thread-safety: thread-safe after Start.
#ifndef GOSSIPGRAD_TELEMETRY_HTTP_SERVER_H_
#define GOSSIPGRAD_TELEMETRY_HTTP_SERVER_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace gg {

// Of a GET or HEAD. Headers that are not there are empty.
struct HttpRequest {
  std::string path;   // decoded: "/api/v1/jobs/a"
  std::string query;  // as it was sent, without '?'
  std::string host;
  std::string if_none_match;
};

struct HttpReply {
  int code = 200;
  std::string content_type;
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers =
      {};  // further ones, such as Cache-Control
};

struct HttpServerOptions {
  // "host:port"; port 0 lets the kernel choose. IPv6 hosts in brackets.
  std::string listen = "127.0.0.1:0";
  // Body of /metrics in Prometheus's text format 0.0.4. Null: there is no such page.
  std::function<std::string()> metrics;
  // False: /metrics answers 403 unless the client has a loopback address.
  bool public_metrics = true;
  // True: `metrics` and `pages` answer 403 unless the client is a process of this machine that runs
  // as the server's user, or as root.
  bool own_user_only = false;
  // OK answers 200 "ok", an error 503 with the message. /livez must not depend on other daemons,
  // /readyz may. They must not block: all clients wait for them.
  std::function<absl::Status()> live;
  std::function<absl::Status()> ready;
  // Answers what is left. Null: that is not found. Like `metrics` on several threads at once.
  std::function<HttpReply(const HttpRequest&)> pages = nullptr;
  absl::Duration patience = absl::Seconds(1);  // until a client has sent its request
};

class HttpServer {
 public:
  virtual ~HttpServer() = default;          // waits for callbacks that run
  virtual std::string address() const = 0;  // "host:port" with the real port
  virtual int port() const = 0;
};

// kInvalidArgument: `listen` is not host:port. kUnavailable: cannot listen there, with the reason.
absl::StatusOr<std::unique_ptr<HttpServer>> StartHttpServer(HttpServerOptions options);

}  // namespace gg

#endif  // GOSSIPGRAD_TELEMETRY_HTTP_SERVER_H_
