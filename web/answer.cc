// SPDX-License-Identifier: Apache-2.0
#include "web/answer.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/utf8.h"
#include "proto/json/documents.h"
#include "proto/json/text.h"
#include "proto/json/values.h"
#include "web/host_names.h"
#include "web/partners.h"
#include "web/static_files.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using Json = nlohmann::ordered_json;

constexpr char kJson[] = "application/json; charset=utf-8";
constexpr char kApi[] = "/api/v1/";
// Scripts and styles from this server only, nothing from elsewhere, and no other site may show or read it.
constexpr char kPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

HttpReply Reply(int code, absl::string_view content_type, std::string body,
                absl::string_view cache) {
  return {code,
          std::string(content_type),
          std::move(body),
          {{"Cache-Control", std::string(cache)},
           {"Content-Security-Policy", kPolicy},
           {"Cross-Origin-Resource-Policy", "same-origin"},
           {"Referrer-Policy", "no-referrer"},
           {"X-Content-Type-Options", "nosniff"},
           {"X-Frame-Options", "DENY"}}};
}

HttpReply Document(int code, const Json& json) {
  // What workers say may hold bytes that are no text.
  return Reply(code, kJson, json.dump(-1, ' ', false, Json::error_handler_t::replace), "no-store");
}

HttpReply Problem(int code, absl::string_view sentence) {
  return Document(code, {{"error", std::string(sentence)}});
}

int HttpCodeOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
      return 400;
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return 403;
    case absl::StatusCode::kNotFound:
      return 404;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kResourceExhausted:
      return 503;
    case absl::StatusCode::kDeadlineExceeded:
      return 504;
    default:
      return 500;
  }
}

HttpReply DocumentOr(const absl::StatusOr<Json>& json) {
  if (json.ok()) return Document(200, *json);
  return Problem(HttpCodeOf(json.status()), json.status().message());
}

// In the order of `ggctl get jobs`.
absl::StatusOr<Json> JobsDocument(ClusterView& view) {
  absl::StatusOr<std::vector<v1::Job>> jobs = view.Jobs();
  if (!jobs.ok()) return jobs.status();
  std::stable_sort(jobs->begin(), jobs->end(), [](const v1::Job& a, const v1::Job& b) {
    return ToTime(a.created()) < ToTime(b.created());
  });
  std::vector<Json> items;
  for (const v1::Job& job : *jobs) items.push_back(JobToJson(WithoutEnvValues(job)));
  return ListToJson("JobList", std::move(items));
}

// In the order of `ggctl get workers`.
absl::StatusOr<Json> WorkersDocument(ClusterView& view) {
  absl::StatusOr<std::vector<v1::WorkerStatus>> workers = view.Workers();
  if (!workers.ok()) return workers.status();
  std::stable_sort(workers->begin(), workers->end(),
                   [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
                     return NaturalLess(a.worker_id(), b.worker_id());
                   });
  std::vector<Json> items;
  for (const v1::WorkerStatus& worker : *workers) items.push_back(WorkerToJson(worker));
  return ListToJson("WorkerList", std::move(items));
}

absl::StatusOr<Json> ServerDocument(ClusterView& view) {
  const absl::StatusOr<v1::GetServerInfoResponse> info = view.Server();
  if (!info.ok()) return info.status();
  const bool ready = info->not_ready().empty();
  return Json{{"version", info->version()},
              {"protocol_version", info->protocol_version()},
              {"coordinator_id", info->coordinator_id()},
              {"uptime_seconds", info->uptime_seconds()},
              {"time", TimeToJson(info->has_time(), info->time())},
              {"ready", ready},
              {"not_ready", ready ? Json(nullptr) : Json(info->not_ready())}};
}

// A whole number of the query; nothing when it is not there.
absl::StatusOr<std::optional<uint64_t>> NumberIn(absl::string_view query, absl::string_view name) {
  for (absl::string_view part : absl::StrSplit(query, '&')) {
    uint64_t value = 0;
    if (!absl::ConsumePrefix(&part, name) || !absl::ConsumePrefix(&part, "=")) continue;
    if (absl::SimpleAtoi(part, &value)) return value;
    return absl::InvalidArgumentError(absl::StrCat(name, " must be a whole number"));
  }
  return std::nullopt;
}

absl::StatusOr<Json> PartnersDocument(ClusterView& view, const std::string& name,
                                      const std::string& query) {
  const auto from = NumberIn(query, "from"), steps = NumberIn(query, "steps");
  if (!from.ok()) return from.status();
  if (!steps.ok()) return steps.status();
  const absl::StatusOr<v1::Job> job = view.FindJob(name);
  if (!job.ok()) return job.status();
  return PartnersToJson(*job, *from, steps->value_or(1));
}

absl::StatusOr<Json> OfJob(ClusterView& view, absl::string_view path, const std::string& query) {
  const std::vector<std::string> parts = absl::StrSplit(path, '/');
  const std::string& name = parts[0];
  if (parts.size() == 1) {
    const absl::StatusOr<v1::Job> job = view.FindJob(name);
    return job.ok() ? absl::StatusOr<Json>(JobToJson(WithoutEnvValues(*job))) : job.status();
  }
  if (parts.size() == 2 && parts[1] == "history") {
    const absl::StatusOr<v1::JobHistory> history = view.History(name);
    return history.ok() ? absl::StatusOr<Json>(HistoryToJson(*history)) : history.status();
  }
  if (parts.size() == 2 && parts[1] == "partners") return PartnersDocument(view, name, query);
  return absl::NotFoundError("a job has only history and partners");
}

HttpReply AnswerApi(absl::string_view path, const std::string& query, ClusterView& view) {
  if (path == "jobs") return DocumentOr(JobsDocument(view));
  if (path == "workers") return DocumentOr(WorkersDocument(view));
  if (path == "server") return DocumentOr(ServerDocument(view));
  if (absl::ConsumePrefix(&path, "jobs/")) return DocumentOr(OfJob(view, path, query));
  return Problem(404, absl::StrCat("there is no ", kApi, path,
                                   "; there are jobs, jobs/NAME, workers and server"));
}

HttpReply AnswerFile(const HttpRequest& request) {
  const StaticFile* const file =
      FindStaticFile(request.path == "/" ? "index.html" : request.path.substr(1));
  if (file == nullptr) return Problem(404, "no such page; start at /");
  const bool known = absl::StrContains(request.if_none_match, file->etag);
  HttpReply reply = Reply(known ? 304 : 200, file->content_type,
                          known ? "" : std::string(file->body), "no-cache");
  reply.headers.emplace_back("ETag", file->etag);
  return reply;
}

}  // namespace

HttpReply Answer(const HttpRequest& request, const std::vector<std::string>& names,
                 ClusterView* view) {
  if (!IsOwnName(request.host, names)) {
    return Problem(421, absl::StrCat("the page is not served under the name ", request.host,
                                     ", which may belong to another site: use the machine's "
                                     "address, or start gg-coordinator with --page-host"));
  }
  // No job has such a name, and messages to the coordinator carry no other text.
  if (ValidUtf8(request.path) != request.path) return Problem(400, "the path is not valid UTF-8");
  absl::string_view path = request.path;
  if (absl::ConsumePrefix(&path, kApi)) return AnswerApi(path, request.query, *view);
  if (request.path.empty()) return Problem(400, "a path is missing");
  return AnswerFile(request);
}

HttpReply AnswerSecured(const HttpRequest& request) {
  constexpr char kHowTo[] =
      "<!doctype html>\n"
      "<html lang=\"en\">\n"
      "<meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width\">\n"
      "<title>GossipGraD</title>\n"
      "<h1>GossipGraD</h1>\n"
      "<p>This cluster uses TLS but this port does not, so it shows no job data.</p>\n"
      "<p>Run this on the machine that has your certificate:</p>\n"
      "<pre>ggctl ui --server HOST:PORT --tls FOLDER</pre>\n"
      "</html>\n";
  if (request.path == "/") return Reply(200, "text/html; charset=utf-8", kHowTo, "no-store");
  return Problem(404, "this cluster uses TLS: use `ggctl ui` for the page and its API");
}

}  // namespace gg
