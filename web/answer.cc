// SPDX-License-Identifier: Apache-2.0
#include "web/answer.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/types/span.h"
#include "core/spec/exchange_use.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "core/utf8.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/stored_log.h"
#include "proto/json/brief_job.h"
#include "proto/json/documents.h"
#include "proto/json/spec/spec_json.h"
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

// As it was sent; nothing when it is not there.
std::optional<absl::string_view> ParameterIn(absl::string_view query, absl::string_view name) {
  for (absl::string_view part : absl::StrSplit(query, '&')) {
    if (absl::ConsumePrefix(&part, name) && absl::ConsumePrefix(&part, "=")) return part;
  }
  return std::nullopt;
}

absl::StatusOr<std::optional<uint64_t>> NumberIn(absl::string_view query, absl::string_view name) {
  const std::optional<absl::string_view> text = ParameterIn(query, name);
  if (!text.has_value()) return std::nullopt;
  uint64_t value = 0;
  if (absl::SimpleAtoi(*text, &value)) return value;
  return absl::InvalidArgumentError(absl::StrCat(name, " must be a whole number"));
}

// Undoes the URL encoding of a form's value.
std::string FormDecoded(absl::string_view text) {
  const auto is_hex = [&](size_t at) {
    return at < text.size() && absl::ascii_isxdigit(static_cast<unsigned char>(text[at]));
  };
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    int byte = text[i] == '+' ? ' ' : text[i];
    if (byte == '%' && is_hex(i + 1) && is_hex(i + 2) &&
        absl::SimpleHexAtoi(text.substr(i + 1, 2), &byte)) {
      i += 2;
    }
    out += static_cast<char>(byte);
  }
  return out;
}

// Leaves `request` alone if the query has none of limit, offset, match and order.
template <typename Request>
absl::Status ReadWorkerQuery(absl::string_view query, Request* request) {
  GG_ASSIGN_OR_RETURN(const std::optional<uint64_t> limit, NumberIn(query, "limit"));
  GG_ASSIGN_OR_RETURN(const std::optional<uint64_t> offset, NumberIn(query, "offset"));
  const auto match = ParameterIn(query, "match"), order = ParameterIn(query, "order");
  if (!limit && !offset && !match && !order) return absl::OkStatus();
  if (order.has_value() && *order != "worst")
    return absl::InvalidArgumentError("order must be worst, or absent");
  const auto clamped = [](std::optional<uint64_t> number) {
    return static_cast<uint32_t>(std::min<uint64_t>(number.value_or(0), UINT32_MAX));
  };
  v1::WorkerQuery& workers = *request->mutable_workers();
  workers.set_limit(clamped(limit));
  workers.set_offset(clamped(offset));
  workers.set_match(ValidUtf8(FormDecoded(match.value_or(""))));
  workers.set_worst_first(order.has_value());
  return absl::OkStatus();
}

template <typename Response>
Json WithWorkerCounts(const Response& response, Json json) {
  if (!response.has_counts()) return json;
  const auto& states = response.counts().states();
  json["worker_counts"] = {
      {"matching", response.counts().matching()},
      {"states", std::map<std::string, uint32_t>(states.begin(), states.end())}};
  return json;
}

absl::StatusOr<v1::Job> CompleteJob(ClusterView& view, const std::string& name) {
  v1::GetJobRequest request;
  request.set_name(name);
  GG_ASSIGN_OR_RETURN(v1::GetJobResponse response, view.FindJob(request));
  return std::move(*response.mutable_job());
}

// In the order of `ggctl get jobs`.
absl::StatusOr<Json> JobsDocument(ClusterView& view, absl::string_view query) {
  GG_ASSIGN_OR_RETURN(const std::optional<uint64_t> brief, NumberIn(query, "brief"));
  absl::StatusOr<std::vector<v1::Job>> jobs = view.BriefJobs();
  if (brief.value_or(0) == 0) {
    jobs =
        CompleteJobs(std::move(jobs), [&](const std::string& id) { return CompleteJob(view, id); });
  }
  if (!jobs.ok()) return jobs.status();
  std::stable_sort(jobs->begin(), jobs->end(), [](const v1::Job& a, const v1::Job& b) {
    return ToTime(a.created()) < ToTime(b.created());
  });
  std::vector<Json> items;
  for (const v1::Job& job : *jobs) items.push_back(JobToJson(WithoutEnvValues(job)));
  return ListToJson("JobList", std::move(items));
}

// Lists the paths of the fields that have their defaults, and of those that the algorithm ignores.
Json FieldsToJson(const JobSpec& spec) {
  JobSpec defaults;
  defaults.script.command = spec.script.command;
  if (spec.runs_script()) ApplyScriptDefaults(&defaults);
  defaults.script.command.clear();
  std::vector<std::string> at_default;
  std::vector<std::string> unused;
  for (const Field& field : Fields()) {
    if (!JobHasField(spec, field.path)) continue;
    const bool is_idle = IsIdleDdpField(spec, field);
    if (is_idle || GetField(field, spec) == GetField(field, defaults))
      at_default.emplace_back(field.path);
    if (is_idle || !IsUsed(spec.exchange, field.path)) unused.emplace_back(field.path);
  }
  return {{"at_default", at_default}, {"unused", unused}};
}

absl::StatusOr<Json> JobDocument(ClusterView& view, const std::string& name,
                                 absl::string_view query) {
  v1::GetJobRequest request;
  request.set_name(name);
  GG_RETURN_IF_ERROR(ReadWorkerQuery(query, &request));
  GG_ASSIGN_OR_RETURN(const std::optional<uint64_t> fields, NumberIn(query, "fields"));
  GG_ASSIGN_OR_RETURN(const v1::GetJobResponse response, view.FindJob(request));
  Json json = JobToJson(WithoutEnvValues(response.job()));
  if (fields.value_or(0) != 0) json["fields"] = FieldsToJson(FromProto(response.job().spec()));
  return WithWorkerCounts(response, std::move(json));
}

// In the order of `ggctl get workers`, unless the coordinator has answered a query.
absl::StatusOr<Json> WorkersDocument(ClusterView& view, absl::string_view query) {
  v1::ListWorkersRequest request;
  GG_RETURN_IF_ERROR(ReadWorkerQuery(query, &request));
  GG_ASSIGN_OR_RETURN(v1::ListWorkersResponse response, view.Workers(request));
  if (!response.has_counts()) {
    std::sort(response.mutable_workers()->pointer_begin(),
              response.mutable_workers()->pointer_end(),
              [](const v1::WorkerStatus* a, const v1::WorkerStatus* b) {
                return NaturalLess(a->worker_id(), b->worker_id());
              });
  }
  std::vector<Json> items;
  for (const v1::WorkerStatus& worker : response.workers()) items.push_back(WorkerToJson(worker));
  return WithWorkerCounts(response, ListToJson("WorkerList", std::move(items)));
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
              {"not_ready", ready ? Json(nullptr) : Json(info->not_ready())},
              {"issues_tokens", info->issues_tokens()}};
}

absl::StatusOr<Json> PartnersDocument(ClusterView& view, const std::string& name,
                                      const std::string& query) {
  const auto from = NumberIn(query, "from"), steps = NumberIn(query, "steps");
  if (!from.ok()) return from.status();
  if (!steps.ok()) return steps.status();
  const absl::StatusOr<v1::Job> job = CompleteJob(view, name);
  if (!job.ok()) return job.status();
  return PartnersToJson(*job, *from, steps->value_or(1));
}

// Has the last lines of each worker, so that a talkative one does not hide another's traceback.
absl::StatusOr<Json> LogDocument(ClusterView& view, const std::string& name) {
  constexpr size_t kReadLines = 2000;
  constexpr size_t kLinesOfWorker = 200;
  const auto log = ReadStoredLog(
      [&](const v1::GetLogRequest& request) { return view.Log(request); }, name, kReadLines);
  if (absl::IsFailedPrecondition(log.status())) return ListToJson("LogLineList", {});
  GG_RETURN_IF_ERROR(log.status());
  std::multimap<absl::Time, Json> by_time;
  for (const auto& [worker, lines] : *log) {
    for (const v1::LogLine& line :
         absl::MakeSpan(lines).last(std::min(lines.size(), kLinesOfWorker))) {
      by_time.emplace(ToTime(line.time()),
                      Json{{"time", TimeToJson(true, line.time())},
                           {"worker", worker},
                           {"level", line.level()},
                           {"message", line.message()},
                           {"fields", std::map<std::string, std::string>(line.fields().begin(),
                                                                         line.fields().end())}});
    }
  }
  std::vector<Json> items;
  items.reserve(by_time.size());
  for (auto& [time, line] : by_time) items.push_back(std::move(line));
  return ListToJson("LogLineList", std::move(items));
}

absl::StatusOr<Json> OfJob(ClusterView& view, absl::string_view path, const std::string& query) {
  const std::vector<std::string> parts = absl::StrSplit(path, '/');
  const std::string& name = parts[0];
  if (parts.size() == 1) return JobDocument(view, name, query);
  if (parts.size() == 2 && parts[1] == "history") {
    const absl::StatusOr<v1::JobHistory> history = view.History(name);
    GG_RETURN_IF_ERROR(history.status());
    v1::GetJobRequest request;
    request.set_name(name);
    request.set_brief(true);
    GG_ASSIGN_OR_RETURN(const v1::GetJobResponse response, view.FindJob(request));
    return HistoryToJson(*history, response.job().progress());
  }
  if (parts.size() == 2 && parts[1] == "partners") return PartnersDocument(view, name, query);
  if (parts.size() == 2 && parts[1] == "log") return LogDocument(view, name);
  return absl::NotFoundError("a job has only history and partners, and its log");
}

HttpReply AnswerApi(absl::string_view path, const std::string& query, ClusterView& view) {
  if (path == "jobs") return DocumentOr(JobsDocument(view, query));
  if (path == "workers") return DocumentOr(WorkersDocument(view, query));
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
