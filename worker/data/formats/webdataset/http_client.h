// SPDX-License-Identifier: Apache-2.0
//
// Reads files over HTTP(S) with libcurl. Connection errors, 408, 429, 5xx and short bodies are
// retried. Redirects never leave HTTP(S), nor lead from HTTPS to HTTP. Certificates are verified
// against SSL_CERT_FILE, CURL_CA_BUNDLE or the system's CA bundle.
// The bearer token of kDataTokenVariable or kDataTokenFileVariable goes to the server of the URL
// only, over HTTPS or loopback, and not with a URL that has credentials or a signature.
// Errors name the URL without password and query. kNotFound: 404, 410. kPermissionDenied: 401, 403.
// kInvalidArgument: 400 or a malformed URL. kFailedPrecondition: any other failure of the server.
// Thread-safety: thread-safe. Connections are kept alive between requests.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_HTTP_CLIENT_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_HTTP_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/sync.h"
#include "worker/data/formats/webdataset/waiting.h"

namespace gg {

struct RemoteFile {
  std::string url;
  uint64_t size = 0;
  std::string validator;  // ETag, else Last-Modified; "" if the server sends neither
  bool ranges = false;    // the server honours Range
};

// A request that makes no progress ends after about `retry` plus `stall`, plus the waits that the
// server asks for.
struct HttpTimeouts {
  absl::Duration stall = absl::Seconds(12);  // to connect, and below 1 KiB/s
  absl::Duration retry = absl::Seconds(30);
  absl::Duration first_retry = absl::Seconds(8);  // until a server answers: a wrong URL fails soon
  absl::Duration retry_after = absl::Minutes(5);  // the sum of those waits
};

class HttpClient {
 public:
  using Sink = absl::FunctionRef<absl::Status(uint64_t offset, absl::Span<const uint8_t> bytes)>;

  explicit HttpClient(HttpTimeouts timeouts = {});
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  ~HttpClient();

  // Asks for the first byte, because a presigned URL is not valid for HEAD.
  absl::StatusOr<RemoteFile> Stat(const std::string& url, MayContinue may_continue);

  // Gives `sink` each byte of the range once and in order, also across retries, and returns its
  // error. kFailedPrecondition also if the file is not the one that Stat saw.
  absl::Status Fetch(const RemoteFile& file, uint64_t offset, uint64_t length,
                     MayContinue may_continue, Sink sink);

  // The first `max_bytes` of a small file, whose length the server need not tell.
  absl::StatusOr<std::string> Read(const std::string& url, uint64_t max_bytes,
                                   MayContinue may_continue);

 private:
  struct Transfer;

  absl::Status Run(Transfer& transfer);
  void Attempt(Transfer& transfer, const std::string& location, long redirects_left);

  const HttpTimeouts timeouts_;
  const std::string ca_bundle_;
  std::atomic<bool> answered_ = false;
  Mutex mu_;
  std::vector<void*> idle_handles_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_HTTP_CLIENT_H_
