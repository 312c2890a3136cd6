// SPDX-License-Identifier: Apache-2.0
#include "telemetry/http_server.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/status.hpp>
#include <chrono>
#include <deque>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/hex.h"
#include "telemetry/socket_owner.h"

namespace gg {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = boost::beast::http;
using asio::ip::tcp;
using ErrorCode = beast::error_code;

constexpr size_t kMostConnections = 256;
constexpr uint32_t kMostHeaderBytes = 16 * 1024;
constexpr size_t kPageThreads = 16;  // a page may wait for a coordinator that does not answer
constexpr auto kReplyTime = std::chrono::seconds(30);
constexpr auto kLingerTime = std::chrono::seconds(1);

constexpr char kPlain[] = "text/plain; charset=utf-8";

// Of what is different the next time.
HttpReply Fresh(int code, absl::string_view content_type, std::string body) {
  return {code, std::string(content_type), std::move(body), {{"Cache-Control", "no-store"}}};
}

HttpReply Probe(const std::function<absl::Status()>& check) {
  const absl::Status status = check ? check() : absl::OkStatus();
  if (status.ok()) return Fresh(200, kPlain, "ok\n");
  return Fresh(503, kPlain, absl::StrCat(status.message(), "\n"));
}

// "a%20b" is "a b"; what is no such sequence stays.
std::string Decoded(absl::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.size() >= 3 && text[0] == '%' && absl::ascii_isxdigit(text[1]) &&
        absl::ascii_isxdigit(text[2])) {
      out += BytesFromHex(text.substr(1, 2));
      text.remove_prefix(3);
    } else {
      out += text[0];
      text.remove_prefix(1);
    }
  }
  return out;
}

// Of "http://host/path", as proxies are asked and every server has to accept it (RFC 9112, 3.2.2), leaves "/path". The host in it counts,
// whatever the header says.
void TakeHost(std::string* target, std::string* host) {
  absl::string_view rest = *target;
  const size_t scheme = rest.find("://");
  if (scheme == rest.npos) return;
  const absl::string_view name = rest.substr(0, scheme);
  if (!absl::EqualsIgnoreCase(name, "http") && !absl::EqualsIgnoreCase(name, "https")) return;
  rest.remove_prefix(scheme + 3);
  const size_t end = std::min(rest.find_first_of("/?"), rest.size());
  *host = std::string(rest.substr(0, end));
  rest.remove_prefix(end);
  *target = absl::StrCat(absl::StartsWith(rest, "/") ? "" : "/", rest);
}

std::string ToText(const HttpReply& reply, bool with_body) {
  const auto reason = http::obsolete_reason(http::int_to_status(static_cast<unsigned>(reply.code)));
  std::string text = absl::StrCat("HTTP/1.1 ", reply.code, " ",
                                  absl::string_view(reason.data(), reason.size()), "\r\n");
  const bool unchanged = reply.code == 304;
  if (!unchanged) {
    absl::StrAppend(&text, "Content-Type: ", reply.content_type,
                    "\r\nContent-Length: ", reply.body.size(), "\r\n");
  }
  for (const auto& [name, value] : reply.headers) absl::StrAppend(&text, name, ": ", value, "\r\n");
  absl::StrAppend(&text, "Connection: close\r\n\r\n");
  if (with_body && !unchanged) text += reply.body;
  return text;
}

SocketEnd EndOf(const tcp::endpoint& endpoint) {
  const asio::ip::address address = endpoint.address();
  const asio::ip::address_v6 v6 =
      address.is_v4() ? asio::ip::make_address_v6(asio::ip::v4_mapped, address.to_v4())
                      : address.to_v6();
  return {v6.to_bytes(), endpoint.port()};
}

bool IsOnLoopback(const SocketEnd& end) {
  const asio::ip::address_v6 v6(end.address);
  return v6.is_v4_mapped() ? asio::ip::make_address_v4(asio::ip::v4_mapped, v6).is_loopback()
                           : v6.is_loopback();
}

// One connection. All but the pages runs on the server's one thread; it lives as long as it waits for something.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(tcp::socket socket, const HttpServerOptions* options, asio::thread_pool* pages)
      : options_(*options), pages_(*pages), stream_(std::move(socket)) {}

  void Start() {
    ErrorCode gone;  // The address is then 0.0.0.0, which is nobody's.
    client_ = EndOf(stream_.socket().remote_endpoint(gone));
    server_ = EndOf(stream_.socket().local_endpoint(gone));
    parser_.header_limit(kMostHeaderBytes);
    stream_.expires_after(absl::ToChronoNanoseconds(options_.patience));
    http::async_read_header(
        stream_, buffer_, parser_,
        [self = shared_from_this()](ErrorCode error, size_t) { self->OnHeader(error); });
  }

  // Do not set SO_LINGER to 0: closing would discard what a slow client has not read yet.
  void CutOff() {
    cut_off_ = true;
    stream_.close();
  }

 private:
  void OnHeader(ErrorCode error) {
    if (error.category() == http::make_error_code(http::error::bad_method).category() &&
        error != http::error::end_of_stream) {
      return Send(Fresh(400, kPlain, absl::StrCat(error.message(), "\n")));
    }
    if (error) return;
    const auto& request = parser_.get();
    if (request.method() != http::verb::get && request.method() != http::verb::head)
      return Send(Fresh(405, kPlain, "only GET and HEAD\n"));
    std::string target(request.target()), host(request[http::field::host]);
    TakeHost(&target, &host);
    const size_t end = std::min(target.find('?'), target.size());
    HttpRequest asked = {.path = target[0] == '/' ? Decoded(target.substr(0, end)) : "",
                         .query = target.substr(std::min(end + 1, target.size())),
                         .host = std::move(host),
                         .if_none_match = std::string(request[http::field::if_none_match])};
    if (asked.path == "/livez") return Send(Probe(options_.live));
    if (asked.path == "/readyz") return Send(Probe(options_.ready));
    asio::post(pages_, [self = shared_from_this(), asked = std::move(asked)] {
      if (self->cut_off_) return;
      HttpReply reply = self->Page(asked);
      asio::post(self->stream_.get_executor(),
                 [self, reply = std::move(reply)] { self->Send(reply); });
    });
  }

  HttpReply Page(const HttpRequest& asked) const {
    if (options_.own_user_only) {
      const std::optional<uid_t> user = OwnerOfTcpSocket(client_, server_);
      if (user != geteuid() && user != uid_t{0})
        return Fresh(403, kPlain, "this page serves only the user who has started it\n");
    }
    if (asked.path == "/metrics" && options_.metrics) {
      if (!options_.public_metrics && !IsOnLoopback(client_)) {
        return Fresh(403, kPlain,
                     "this daemon has TLS, so /metrics answers only on loopback; start it with "
                     "--public-metrics to let other machines scrape it\n");
      }
      return Fresh(200, "text/plain; version=0.0.4; charset=utf-8", options_.metrics());
    }
    if (options_.pages) return options_.pages(asked);
    return Fresh(404, kPlain, "there are /metrics, /livez and /readyz\n");
  }

  void Send(const HttpReply& reply) {
    reply_ = ToText(reply, /*with_body=*/parser_.get().method() != http::verb::head);
    stream_.expires_after(kReplyTime);
    asio::async_write(stream_, asio::buffer(reply_),
                      [self = shared_from_this()](ErrorCode error, size_t) {
                        if (error) return;
                        self->stream_.socket().shutdown(tcp::socket::shutdown_send, error);
                        self->stream_.expires_after(kLingerTime);
                        self->WaitForClose();
                      });
  }

  // A socket that is closed with something unread takes back the end of the reply.
  void WaitForClose() {
    buffer_.clear();
    stream_.async_read_some(buffer_.prepare(kMostHeaderBytes),
                            [self = shared_from_this()](ErrorCode error, size_t) {
                              if (!error) self->WaitForClose();
                            });
  }

  const HttpServerOptions& options_;
  asio::thread_pool& pages_;
  beast::tcp_stream stream_;
  SocketEnd client_;
  SocketEnd server_;
  beast::flat_buffer buffer_;
  http::request_parser<http::empty_body> parser_;
  std::string reply_;
  std::atomic<bool> cut_off_{false};
};

class Server final : public HttpServer {
 public:
  explicit Server(HttpServerOptions options) : options_(std::move(options)) {}

  ~Server() override {
    io_.stop();
    if (thread_.joinable()) thread_.join();
    pages_.stop();
    pages_.join();
  }

  absl::Status Start() {
    const size_t colon = options_.listen.rfind(':');
    int port = 0;
    if (colon == std::string::npos || colon == 0 ||
        !absl::SimpleAtoi(options_.listen.substr(colon + 1), &port) || port < 0 || port > 65535) {
      return absl::InvalidArgumentError(
          absl::StrCat("HTTP address '", options_.listen, "' is not HOST:PORT"));
    }
    host_ = options_.listen.substr(0, colon);
    if (const ErrorCode error = Listen(static_cast<uint16_t>(port))) {
      return absl::UnavailableError(
          absl::StrCat("HTTP server cannot listen on ", options_.listen, ": ", error.message()));
    }
    Accept();
    thread_ = std::thread([this] { io_.run(); });
    return absl::OkStatus();
  }

  std::string address() const override { return absl::StrCat(host_, ":", port_); }
  int port() const override { return port_; }

 private:
  ErrorCode Listen(uint16_t port) {
    // The one name that is common is allowed.
    std::string host = host_ == "localhost" ? "127.0.0.1" : host_;
    if (host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
    ErrorCode error;
    const tcp::endpoint endpoint(asio::ip::make_address(host, error), port);
    if (!error) acceptor_.open(endpoint.protocol(), error);
    if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor_.bind(endpoint, error);
    if (!error) acceptor_.listen(tcp::acceptor::max_listen_connections, error);
    if (error) return error;
    CloseOnExec(acceptor_.native_handle());
    port_ = acceptor_.local_endpoint(error).port();
    return error;
  }

  void Accept() {
    acceptor_.async_accept([this](ErrorCode error, tcp::socket socket) {
      if (!error) {
        Admit(std::move(socket));
        return Accept();
      }
      // Such as no file being left.
      pause_.expires_after(std::chrono::milliseconds(100));
      pause_.async_wait([this](ErrorCode) { Accept(); });
    });
  }

  void Admit(tcp::socket socket) {
    CloseOnExec(socket.native_handle());
    std::erase_if(open_, [](const auto& connection) { return connection.expired(); });
    if (open_.size() >= kMostConnections) {
      if (const auto oldest = open_.front().lock()) oldest->CutOff();
      open_.pop_front();
    }
    const auto connection = std::make_shared<Connection>(std::move(socket), &options_, &pages_);
    open_.push_back(connection);
    connection->Start();
  }

  static void CloseOnExec(int fd) { fcntl(fd, F_SETFD, FD_CLOEXEC); }

  const HttpServerOptions options_;
  std::string host_;
  int port_ = 0;
  asio::io_context io_;  // outlives what waits in it and for it
  asio::thread_pool pages_{kPageThreads};
  tcp::acceptor acceptor_{io_};
  asio::steady_timer pause_{io_};
  std::deque<std::weak_ptr<Connection>> open_;  // the oldest first
  std::thread thread_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<HttpServer>> StartHttpServer(HttpServerOptions options) {
  auto server = std::make_unique<Server>(std::move(options));
  if (absl::Status status = server->Start(); !status.ok()) return status;
  return server;
}

}  // namespace gg
