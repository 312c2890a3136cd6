// SPDX-License-Identifier: Apache-2.0
#include "telemetry/http_server.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <latch>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

int Connect(int port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  timeval timeout{20, 0};  // a hang fails the test instead of the whole run
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  inet_pton(AF_INET, "127.0.0.1", &address.sin_addr);
  EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
  return fd;
}

std::string ReadToEnd(int fd) {
  std::string reply;
  char buffer[4096];
  for (ssize_t n; (n = recv(fd, buffer, sizeof(buffer), 0)) > 0;) reply.append(buffer, n);
  close(fd);
  return reply;
}

// Whether or not the server has hung up.
void SendText(int fd, const std::string& text) {
  send(fd, text.data(), text.size(), MSG_NOSIGNAL);
}

std::string Ask(int port, const std::string& request) {
  const int fd = Connect(port);
  EXPECT_EQ(send(fd, request.data(), request.size(), MSG_NOSIGNAL),
            static_cast<ssize_t>(request.size()));
  return ReadToEnd(fd);
}

std::string Get(int port, absl::string_view path, absl::string_view method = "GET",
                absl::string_view headers = "") {
  return Ask(port, absl::StrCat(method, " ", path, " HTTP/1.1\r\nHost: x\r\n", headers, "\r\n"));
}

std::unique_ptr<HttpServer> Start(
    std::function<absl::Status()> ready = [] { return absl::OkStatus(); },
    absl::Duration patience = absl::Seconds(1)) {
  HttpServerOptions options;
  options.patience = patience;
  options.metrics = [] { return "some_metric 1\n"; };
  options.live = [] { return absl::OkStatus(); };
  options.ready = std::move(ready);
  auto server = StartHttpServer(std::move(options));
  EXPECT_TRUE(server.ok()) << server.status();
  return *std::move(server);
}

TEST(HttpServer, ServesMetricsInTextFormatOnAFreePort) {
  auto server = Start();
  EXPECT_GT(server->port(), 0);
  EXPECT_EQ(server->address(), absl::StrCat("127.0.0.1:", server->port()));
  const std::string reply = Get(server->port(), "/metrics");
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(reply, HasSubstr("Content-Type: text/plain; version=0.0.4"));
  EXPECT_THAT(reply, EndsWith("\r\n\r\nsome_metric 1\n"));
}

TEST(HttpServer, AsksTheDaemonForWhatItDoesNotKnow) {
  HttpServerOptions options;
  options.metrics = [] { return "some_metric 1\n"; };
  options.pages = [](const HttpRequest& request) {
    HttpReply reply;
    reply.code = request.if_none_match == "\"1\"" ? 304 : 200;
    reply.content_type = "text/plain";
    reply.body = absl::StrCat(request.path, "|", request.query, "|", request.host);
    reply.headers = {{"ETag", "\"1\""}, {"Cache-Control", "no-cache"}};
    return reply;
  };
  const auto server = StartHttpServer(std::move(options));
  ASSERT_TRUE(server.ok()) << server.status();
  const int port = (*server)->port();
  const std::string reply = Get(port, "/a%20page?x=1&y=2");
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(reply, HasSubstr("Content-Type: text/plain\r\n"));
  EXPECT_THAT(reply, HasSubstr("ETag: \"1\"\r\n"));
  EXPECT_THAT(reply, EndsWith("\r\n\r\n/a page|x=1&y=2|x"));
  // As a proxy is asked: the host of the target counts.
  EXPECT_THAT(Get(port, "http://gg.example:7071/a%20page?x=1"),
              EndsWith("/a page|x=1|gg.example:7071"));
  EXPECT_THAT(Get(port, "HTTP://gg.example?x=1"), EndsWith("/|x=1|gg.example"));
  EXPECT_THAT(Get(port, "http://gg.example"), EndsWith("/||gg.example"));
  EXPECT_THAT(Get(port, "http://gg.example/metrics"), EndsWith("some_metric 1\n"));
  const std::string known = Get(port, "/a", "GET", "If-None-Match: \"1\"\r\n");
  EXPECT_THAT(known, StartsWith("HTTP/1.1 304 "));
  EXPECT_THAT(known, EndsWith("\r\n\r\n"));
  const std::string head = Get(port, "/a", "HEAD");
  EXPECT_THAT(head, HasSubstr("Content-Length: 5\r\n"));
  EXPECT_THAT(head, EndsWith("\r\n\r\n"));
  EXPECT_THAT(Get(port, "/metrics"), EndsWith("some_metric 1\n"));
  EXPECT_THAT(Get(port, "/a", "POST"), StartsWith("HTTP/1.1 405 "));
}

TEST(HttpServer, AScraperThatPrefersOpenMetricsGetsText) {
  auto server = Start();
  EXPECT_THAT(Get(server->port(), "/metrics", "GET",
                  "Accept: application/openmetrics-text;version=1.0.0,text/plain;q=0.5\r\n"),
              HasSubstr("Content-Type: text/plain; version=0.0.4"));
}

TEST(HttpServer, ProbesTellTheState) {
  std::atomic<bool> ready{false};
  auto server = Start(
      [&ready] { return ready ? absl::OkStatus() : absl::UnavailableError("no coordinator yet"); });
  EXPECT_THAT(Get(server->port(), "/livez"), StartsWith("HTTP/1.1 200 "));
  const std::string not_ready = Get(server->port(), "/readyz");
  EXPECT_THAT(not_ready, StartsWith("HTTP/1.1 503 "));
  EXPECT_THAT(not_ready, EndsWith("no coordinator yet\n"));
  ready = true;
  EXPECT_THAT(Get(server->port(), "/readyz"), StartsWith("HTTP/1.1 200 "));
}

TEST(HttpServer, AnythingElseIsNotFoundAndNothingCanBePut) {
  auto server = Start();
  for (const char* path : {"/", "/metrics/", "/metricsx", "/../../etc/passwd", "/etc/passwd"}) {
    EXPECT_THAT(Get(server->port(), path), StartsWith("HTTP/1.1 404 ")) << path;
  }
  EXPECT_THAT(Get(server->port(), "/metrics", "POST"), StartsWith("HTTP/1.1 405 "));
  EXPECT_THAT(Get(server->port(), "/metrics", "PUT"), StartsWith("HTTP/1.1 405 "));
  EXPECT_THAT(Get(server->port(), "/metrics", "HEAD"), EndsWith("\r\n\r\n"));
}

TEST(HttpServer, NonsenseIsRefused) {
  auto server = Start();
  EXPECT_THAT(Ask(server->port(), "\x16\x03\x01 not http\r\n\r\n"), StartsWith("HTTP/1.1 400 "));
  const std::string endless = absl::StrCat("Cookie: ", std::string(20000, 'x'), "\r\n");
  EXPECT_THAT(Get(server->port(), "/metrics", "GET", endless), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(Get(server->port(), "/metrics"), StartsWith("HTTP/1.1 200 "));
}

// Nobody waits for them: here each may take an hour.
TEST(HttpServer, ProbesComeThroughHoweverManyRequestsAreNeverFinished) {
  const auto server = Start([] { return absl::OkStatus(); }, absl::Hours(1));
  std::vector<int> unfinished;
  for (int i = 0; i < 300; ++i) {
    unfinished.push_back(Connect(server->port()));
    if (i % 2 == 0) SendText(unfinished.back(), "GET /livez HTTP/1.1\r\nHost:");
  }
  for (const char* path : {"/livez", "/readyz", "/metrics"}) {
    EXPECT_THAT(Get(server->port(), path), StartsWith("HTTP/1.1 200 ")) << path;
  }
  // There is room for so many and no more.
  EXPECT_EQ(ReadToEnd(unfinished.front()), "") << "the oldest gives way";
  unfinished.erase(unfinished.begin());
  char answer = 0;
  EXPECT_EQ(recv(unfinished.back(), &answer, 1, MSG_DONTWAIT), -1) << "the newest is not cut off";
  EXPECT_EQ(errno, EAGAIN);
  for (const int fd : unfinished) close(fd);
}

TEST(HttpServer, WhoDoesNotFinishARequestIsCutOff) {
  const auto server = Start([] { return absl::OkStatus(); }, absl::Milliseconds(10));
  const int fd = Connect(server->port());
  SendText(fd, "GET /met");
  EXPECT_EQ(ReadToEnd(fd), "");
}

TEST(HttpServer, ProbesDoNotWaitForPages) {
  std::latch probed(1);
  HttpServerOptions options;
  options.pages = [&](const HttpRequest&) {
    probed.wait();
    return HttpReply{200, "text/plain", "late"};
  };
  const auto server = StartHttpServer(std::move(options));
  ASSERT_TRUE(server.ok()) << server.status();
  std::vector<int> readers;
  for (int i = 0; i < 100; ++i) {
    readers.push_back(Connect((*server)->port()));
    SendText(readers.back(), "GET /a HTTP/1.1\r\n\r\n");
  }
  EXPECT_THAT(Get((*server)->port(), "/livez"), StartsWith("HTTP/1.1 200 "));
  probed.count_down();
  for (const int fd : readers) EXPECT_THAT(ReadToEnd(fd), EndsWith("late"));
}

// The end of a page was lost when the socket was closed before its reader had taken it.
TEST(HttpServer, ALongPageReachesASlowReaderWhole) {
  const std::string page = absl::StrCat(std::string(100000, 'x'), "end");
  HttpServerOptions options;
  options.metrics = [&] { return page; };
  auto server = StartHttpServer(std::move(options));
  ASSERT_TRUE(server.ok()) << server.status();
  const int fd = Connect((*server)->port());
  const int little = 4096;
  ASSERT_EQ(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &little, sizeof(little)), 0);
  const std::string request = "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n";
  ASSERT_EQ(send(fd, request.data(), request.size(), MSG_NOSIGNAL),
            static_cast<ssize_t>(request.size()));
  const std::string reply = ReadToEnd(fd);
  EXPECT_THAT(reply.substr(reply.size() - 10), EndsWith("xend"));
  EXPECT_GT(reply.size(), page.size());
}

TEST(HttpServer, RefusesABusyPortAndABadAddressWithAReason) {
  auto server = Start();
  HttpServerOptions same;
  same.listen = server->address();
  const auto second = StartHttpServer(same);
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(second.status().message()), HasSubstr(server->address()));
  for (const char* bad : {"", "nohost", ":1", "127.0.0.1:", "127.0.0.1:99999", "127.0.0.1:x"}) {
    HttpServerOptions options;
    options.listen = bad;
    EXPECT_EQ(StartHttpServer(options).status().code(), absl::StatusCode::kInvalidArgument) << bad;
  }
}

}  // namespace
}  // namespace gg
