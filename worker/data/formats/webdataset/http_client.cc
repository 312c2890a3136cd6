// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/http_client.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/clock.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "platform/ca_bundle.h"

namespace gg {

struct HttpAccess {
  std::string token;   // "": none is sent
  std::string remedy;  // for 401 and 403
};

namespace {

constexpr absl::Duration kFirstBackoff = absl::Milliseconds(100), kMaxBackoff = absl::Seconds(4);
// An attempt that delivers this much restarts the time for retries.
constexpr uint64_t kProgressBytes = 64 << 10;
constexpr uint64_t kMaxRemoteBytes = uint64_t{1} << 50;
constexpr long kMaxRedirects = 10;
constexpr size_t kMaxTokenBytes = 64 << 10;

std::optional<uint64_t> ByteCount(absl::string_view text) {
  uint64_t count = 0;
  if (!absl::SimpleAtoi(text, &count) || count > kMaxRemoteBytes) return std::nullopt;
  return count;
}

// "" if none is set. The file is read for each request, because tokens rotate.
absl::StatusOr<std::string> ReadDataToken() {
  std::string text(absl::NullSafeStringView(std::getenv(kDataTokenVariable)));
  const std::string path(absl::NullSafeStringView(std::getenv(kDataTokenFileVariable)));
  if (text.empty() && path.empty()) return text;
  // Not even the path is shown: it may be the token, in the wrong variable.
  const auto refuse = [&](absl::string_view why) {
    return absl::FailedPreconditionError(
        absl::StrCat(path.empty() ? kDataTokenVariable : kDataTokenFileVariable, " ", why));
  };
  if (!path.empty()) {
    if (!text.empty())
      return refuse(absl::StrCat("and ", kDataTokenVariable, " are both set; unset one"));
    std::error_code ignored;
    std::ifstream file;
    if (std::filesystem::is_regular_file(path, ignored)) file.open(path);
    if (!file.is_open())
      return refuse("names no readable regular file; check its path and permissions");
    for (char c = 0; text.size() <= kMaxTokenBytes && file.get(c);) text += c;
  }
  absl::string_view token =
      absl::StripLeadingAsciiWhitespace(absl::StripPrefix(text, "\xEF\xBB\xBF"));
  if (absl::StartsWithIgnoreCase(token, "Bearer ")) token.remove_prefix(token.find(' '));
  token = absl::StripAsciiWhitespace(token);
  if (token.empty()) return refuse("gives an empty token; supply one, or unset the variable");
  if (text.size() > kMaxTokenBytes ||
      !std::all_of(token.begin(), token.end(), absl::ascii_isgraph)) {
    return refuse("must give the token alone: one line of ASCII without spaces, at most 64 KiB");
  }
  return std::string(token);
}

// "" if the URL lacks that part or is malformed; the request itself reports the latter.
std::string LowerCasePartOfUrl(const std::string& url, CURLUPart part) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), &curl_url_cleanup);
  char* text = nullptr;
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), CURLU_ALLOW_SPACE) == CURLUE_OK)
    curl_url_get(parsed.get(), part, &text, CURLU_DEFAULT_PORT);
  const std::unique_ptr<char, decltype(&curl_free)> owner(text, &curl_free);
  return absl::AsciiStrToLower(absl::NullSafeStringView(text));
}

std::string OriginOfUrl(const std::string& url) {
  return absl::StrCat(LowerCasePartOfUrl(url, CURLUPART_SCHEME), "://",
                      LowerCasePartOfUrl(url, CURLUPART_HOST), ":",
                      LowerCasePartOfUrl(url, CURLUPART_PORT));
}

bool IsLoopbackUrl(const std::string& url) {
  const std::string host = LowerCasePartOfUrl(url, CURLUPART_HOST);
  uint8_t address[4];
  return host == "localhost" || host == "[::1]" ||
         (inet_pton(AF_INET, host.c_str(), address) == 1 && address[0] == 127);
}

// Other queries, such as ?download=true and ?alt=media, still need the token.
bool HasCredentials(const std::string& url) {
  const std::string query = LowerCasePartOfUrl(url, CURLUPART_QUERY);
  return !LowerCasePartOfUrl(url, CURLUPART_USER).empty() ||
         !LowerCasePartOfUrl(url, CURLUPART_PASSWORD).empty() ||
         std::ranges::any_of(std::array{"signature=", "sig=", "token=", "jwt="},
                             [&](const char* key) { return absl::StrContains(query, key); });
}

// `url` is `named`, or where that redirects to.
absl::StatusOr<HttpAccess> AccessToUrl(const std::string& url, const std::string& named) {
  const std::string origin = OriginOfUrl(url);
  if (origin != OriginOfUrl(named)) {
    return HttpAccess{
        "", absl::StrCat("the token is not sent across the redirect to ", DisplayPath(origin),
                         "; if that server needs it, name its URL")};
  }
  // Object stores refuse a request with two kinds of credentials.
  if (HasCredentials(url)) {
    return HttpAccess{"", absl::StrCat("check the URL, and that its credentials have not expired; ",
                                       kDataTokenVariable, " is sent only to URLs without any")};
  }
  GG_ASSIGN_OR_RETURN(std::string token, ReadDataToken());
  if (token.empty()) {
    return HttpAccess{
        "", absl::StrCat("check the URL, or give a bearer token in ", kDataTokenVariable, " or ",
                         kDataTokenFileVariable, " (gg-worker uses it only with --data-url)")};
  }
  if (!origin.starts_with("https:") && !IsLoopbackUrl(url)) {
    return HttpAccess{"", "the token is not sent in clear text; use an https:// URL"};
  }
  return HttpAccess{
      std::move(token),
      "the server refused the token; check that it has not expired and may read this URL"};
}

// Nothing for a code that is worth a retry.
std::optional<absl::Status> RefusalOfHttpCode(long code, const HttpAccess& access) {
  const std::string text = absl::StrCat("HTTP ", code);
  if (code == 408 || code == 429 || code >= 500) return std::nullopt;
  if (code == 404 || code == 410) {
    return absl::NotFoundError(text + ": the server has no such file; check the URL and its range");
  }
  if (code == 401 || code == 403) {
    return absl::PermissionDeniedError(text + ": access is denied; " + access.remedy);
  }
  if (code == 400) return absl::InvalidArgumentError(text + ": bad request; check the URL");
  return absl::FailedPreconditionError(text + ": expected the file; check the URL and the server");
}

std::optional<absl::Status> RefusalOfCurlCode(CURLcode code) {
  const std::string text = curl_easy_strerror(code);
  switch (code) {
    case CURLE_URL_MALFORMAT:
      return absl::InvalidArgumentError(
          "the URL is malformed; correct it, and in a password write / ? # @ as %2F %3F %23 %40");
    case CURLE_UNSUPPORTED_PROTOCOL:
      return absl::FailedPreconditionError(
          "the server does not speak HTTP, or redirects to another protocol or from HTTPS to HTTP, "
          "which is refused; check the URL");
    case CURLE_TOO_MANY_REDIRECTS:
      return absl::FailedPreconditionError("too many redirects; check the URL");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return absl::FailedPreconditionError(
          text + "; check the host name, or set SSL_CERT_FILE to the certificate of the CA");
    default:
      return std::nullopt;
  }
}

}  // namespace

struct HttpResponse {
  long code = 0;
  std::optional<uint64_t> length, range_first, range_total;
  std::string validator, date, retry_after;
  std::optional<uint64_t> position;  // in the file, of the next byte; set when the body begins

  bool redirects() const { return code / 100 == 3; }

  absl::Duration RequestedWait() const {
    double seconds = 0;
    if (!absl::SimpleAtod(retry_after, &seconds)) {
      // By the server's clock, which may differ from ours. An invalid date is -1.
      const time_t sent = curl_getdate(date.c_str(), nullptr);
      seconds = std::difftime(curl_getdate(retry_after.c_str(), nullptr),
                              sent < 0 ? std::time(nullptr) : sent);
    }
    return absl::Seconds(seconds > 0 ? seconds : 0);
  }

  // Reads the head of the last response, which follows any redirects.
  void ReadHead(CURL* curl) {
    const auto header = [curl](const char* name) -> std::string {
      curl_header* found = nullptr;
      return curl_easy_header(curl, name, 0, CURLH_HEADER, -1, &found) == CURLHE_OK ? found->value
                                                                                    : "";
    };
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &code);
    length = ByteCount(header("Content-Length"));
    validator = std::string(absl::StripPrefix(header("ETag"), "W/"));
    if (validator.empty()) validator = header("Last-Modified");
    retry_after = header("Retry-After");
    date = header("Date");
    const std::vector<std::string> range =  // bytes 0-0/1234
        absl::StrSplit(header("Content-Range"), absl::ByAnyChar(" -/"));
    if (range.size() != 4) return;
    range_first = ByteCount(range[1]);
    range_total = ByteCount(range[3]);
  }
};

// One Stat, Fetch or Read, across its attempts.
struct HttpClient::Transfer {
  RemoteFile file;
  uint64_t next, end;  // the bytes that are still to come
  MayContinue may_continue;
  std::optional<Sink> sink;  // none: Stat, which fills in `file`
  bool whole = false;        // Read: no range, and the file ends where the body does

  CURL* curl = nullptr;  // during an attempt
  HttpAccess access = {};
  HttpResponse response = {};
  std::optional<absl::Status> outcome = {};  // once set, there is no further attempt
  absl::Status interruption = {};            // of may_continue or the sink, returned unchanged
  std::string failure = {};                  // of the last attempt

  // Whether the body is wanted.
  bool BeginBody() {
    const bool partial = response.code == 206;
    if (response.code == 416) {  // the range lies behind the end
      outcome = sink.has_value() ? Changed() : absl::OkStatus();
      return false;
    }
    if (response.code != 200 && !partial) {
      failure = absl::StrCat("HTTP ", response.code);
      outcome = RefusalOfHttpCode(response.code, access);
      // The token may have rotated since the request was sent.
      if (!access.token.empty() && ReadDataToken().value_or("") != access.token) outcome.reset();
      return false;
    }
    const std::optional<uint64_t> size = partial ? response.range_total : response.length;
    const std::string& validator = response.validator;
    response.position = partial ? response.range_first : 0;
    if (!response.position.has_value() || *response.position > next) {
      outcome = absl::FailedPreconditionError("the server sent a wrong range; use another server");
    } else if (whole && next == 0) {
      file = {file.url, size.value_or(0), validator, false};
    } else if (sink.has_value()) {
      if (size.value_or(file.size) != file.size || validator != file.validator) outcome = Changed();
    } else if (size.has_value()) {
      file = {file.url, *size, validator, partial};
      end = std::min(end, *size);
    } else {
      outcome = absl::FailedPreconditionError(
          "the server does not tell the length of the file; use one that sends Content-Length");
    }
    return !outcome.has_value();
  }

  // Whether more is wanted. A body is read to its end where possible, to keep the connection.
  bool TakeBody(absl::Span<const uint8_t> bytes) {
    if (!response.position.has_value()) response.ReadHead(curl);
    if (response.redirects()) return true;
    if (!response.position.has_value() && !BeginBody()) return false;
    const uint64_t first = *response.position;
    *response.position += bytes.size();
    if (next < end && next < *response.position) {
      const auto fresh = bytes.subspan(next - first, end - next);
      if (sink.has_value()) interruption = (*sink)(next, fresh);
      next += fresh.size();
    }
    return interruption.ok() && *response.position <= end;
  }

  static absl::Status Changed() {
    return absl::FailedPreconditionError(
        "the file changed on the server while it was in use; restore it, or start the job again");
  }
  static size_t OnBody(char* data, size_t, size_t size, void* self) {
    return static_cast<Transfer*>(self)->TakeBody({reinterpret_cast<uint8_t*>(data), size}) ? size
                                                                                            : 0;
  }
  static int OnProgress(void* self, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    Transfer& transfer = *static_cast<Transfer*>(self);
    if (transfer.interruption.ok()) transfer.interruption = transfer.may_continue();
    return transfer.interruption.ok() ? 0 : 1;
  }
};

HttpClient::HttpClient(HttpTimeouts timeouts) : timeouts_(timeouts), ca_bundle_(FindCaBundle()) {
  // Once, and never undone: other threads may still use libcurl.
  [[maybe_unused]] static const CURLcode kInitialized = curl_global_init(CURL_GLOBAL_DEFAULT);
}

HttpClient::~HttpClient() {
  for (void* handle : idle_handles_) curl_easy_cleanup(handle);
}

void HttpClient::Attempt(Transfer& transfer, const std::string& location, long redirects_left) {
  transfer.response = {};
  const absl::StatusOr<HttpAccess> access = AccessToUrl(location, transfer.file.url);
  transfer.failure = std::string(access.status().message());
  if (!access.ok()) {
    // A token file that has worked may be in the middle of a rotation.
    if (!answered_) transfer.outcome = access.status();
    return;
  }
  transfer.access = *access;
  CURL* curl = nullptr;
  {
    MutexLock lock(&mu_);
    if (!idle_handles_.empty()) {
      curl = idle_handles_.back();
      idle_handles_.pop_back();
    }
  }
  if (curl == nullptr) curl = curl_easy_init();
  if (curl == nullptr) {
    transfer.outcome = absl::FailedPreconditionError("libcurl cannot start; free some memory");
    return;
  }
  const std::string url = absl::StrReplaceAll(location, {{" ", "%20"}});
  const std::string range = absl::StrCat(transfer.next, "-", transfer.end - 1);
  const bool secure = absl::StartsWithIgnoreCase(transfer.file.url, "https:");
  const long stall_seconds = std::max<long>(1, absl::ToInt64Seconds(timeouts_.stall));
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  if (!transfer.whole) curl_easy_setopt(curl, CURLOPT_RANGE, range.c_str());
  // This also binds redirects.
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, secure ? "https" : "http,https");
  if (access->token.empty()) {
    curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(curl, CURLOPT_MAXREDIRS, redirects_left);
  } else {  // redirects are followed below, so that AccessToUrl judges each
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, access->token.c_str());
    if (!secure) curl_easy_setopt(curl, CURLOPT_PROXY, "");  // a proxy could read the token
  }
  if (!ca_bundle_.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, ca_bundle_.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "gossipgrad");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, stall_seconds);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1024L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, stall_seconds);
  curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 256L << 10);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &Transfer::OnBody);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &transfer);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, &Transfer::OnProgress);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &transfer);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);

  transfer.curl = curl;
  CURLcode code = curl_easy_perform(curl);
  transfer.response.ReadHead(curl);
  char* target = nullptr;
  curl_easy_getinfo(curl, CURLINFO_REDIRECT_URL, &target);
  const std::string redirect(absl::NullSafeStringView(target));
  curl_easy_reset(curl);  // keeps the connection, and forgets `transfer`
  {
    MutexLock lock(&mu_);
    idle_handles_.push_back(curl);
  }

  if (transfer.response.code != 0) answered_ = true;
  if (code == CURLE_OK && transfer.response.redirects() && !redirect.empty()) {
    if (redirects_left > 0) return Attempt(transfer, redirect, redirects_left - 1);
    code = CURLE_TOO_MANY_REDIRECTS;
  }
  if (code == CURLE_OK && !transfer.response.position.has_value()) transfer.BeginBody();
  if (transfer.outcome.has_value() || !transfer.failure.empty()) return;
  if (transfer.next == transfer.end || (transfer.whole && code == CURLE_OK)) {
    transfer.outcome = absl::OkStatus();
    return;
  }
  // libcurl's detailed message is not used, because it may quote a URL with its query.
  transfer.failure = code == CURLE_OK ? "the response ended early" : curl_easy_strerror(code);
  transfer.outcome = RefusalOfCurlCode(code);
}

absl::Status HttpClient::Run(Transfer& transfer) {
  absl::Time since = RealClock().Now();
  absl::Duration backoff = kFirstBackoff, requested;
  for (int attempts = 1;; ++attempts) {
    const uint64_t before = transfer.next;
    Attempt(transfer, transfer.file.url, kMaxRedirects);
    GG_RETURN_IF_ERROR(transfer.interruption);
    if (transfer.outcome.has_value()) {
      return Annotate(*transfer.outcome, DisplayPath(transfer.file.url));
    }
    const absl::Time now = RealClock().Now();
    if (transfer.next - before >= kProgressBytes) {
      since = now;
      backoff = kFirstBackoff;
      requested = absl::ZeroDuration();
    }
    const absl::Duration wait = transfer.response.RequestedWait();
    requested += wait;
    since += wait;
    if (requested > timeouts_.retry_after) {
      return absl::FailedPreconditionError(absl::StrCat(
          DisplayPath(transfer.file.url), ": ", transfer.failure, ": the server asks to wait ",
          absl::FormatDuration(requested), " (Retry-After), more than the limit of ",
          absl::FormatDuration(timeouts_.retry_after),
          "; try again later, or download the shards"));
    }
    const absl::Duration left = since + (answered_ ? timeouts_.retry : timeouts_.first_retry) - now;
    if (left <= absl::ZeroDuration()) {
      return absl::FailedPreconditionError(
          absl::StrCat(DisplayPath(transfer.file.url), ": ", transfer.failure,
                       " (attempts: ", attempts, "); check the URL, the server and the network"));
    }
    GG_RETURN_IF_ERROR(PauseFor(std::max(wait, std::min(left, backoff)), transfer.may_continue));
    backoff = std::min(2 * backoff, kMaxBackoff);
  }
}

absl::StatusOr<RemoteFile> HttpClient::Stat(const std::string& url, MayContinue may_continue) {
  Transfer transfer{{url, 0, "", false}, 0, 1, may_continue, std::nullopt};
  GG_RETURN_IF_ERROR(Run(transfer));
  return transfer.file;
}

absl::Status HttpClient::Fetch(const RemoteFile& file, uint64_t offset, uint64_t length,
                               MayContinue may_continue, Sink sink) {
  if (length == 0) return absl::OkStatus();
  Transfer transfer{file, offset, offset + length, may_continue, sink};
  return Run(transfer);
}

absl::StatusOr<std::string> HttpClient::Read(const std::string& url, uint64_t max_bytes,
                                             MayContinue may_continue) {
  std::string text;
  const auto append = [&](uint64_t, absl::Span<const uint8_t> bytes) {
    text.append(bytes.begin(), bytes.end());
    return absl::OkStatus();
  };
  Transfer transfer{{url, 0, "", false}, 0, max_bytes, may_continue, Sink(append), true};
  GG_RETURN_IF_ERROR(Run(transfer));
  return text;
}

}  // namespace gg
