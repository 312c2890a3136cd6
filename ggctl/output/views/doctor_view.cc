// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/doctor_view.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/tables.h"
#include "proto/codec/link_notes.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

using Json = nlohmann::ordered_json;

constexpr int kNameWidth = 13, kVerdictWidth = 9;
constexpr int kMargin = kNameWidth + kVerdictWidth;
constexpr int kLeastText = 30;     // a narrower terminal breaks lines by itself
constexpr int kMostInMatrix = 12;  // workers; more do not fit beside each other

const char* VerdictName(Verdict verdict) {
  return verdict == Verdict::kOk ? "ok" : verdict == Verdict::kWarning ? "warning" : "failed";
}

int Count(const DoctorReport& report, Verdict verdict) {
  const auto is = [verdict](const Check& check) { return check.verdict == verdict; };
  return static_cast<int>(std::count_if(report.machine.begin(), report.machine.end(), is) +
                          std::count_if(report.cluster.begin(), report.cluster.end(), is));
}

// `text` from column kMargin on, without the margin of its first line.
std::string Hanging(const std::string& text, int width) {
  if (width < kMargin + kLeastText) return absl::StrCat(Printable(text), "\n");
  return std::string(absl::StripLeadingAsciiWhitespace(Wrapped(text, kMargin, width)));
}

std::string Lines(const std::vector<Check>& checks, int width) {
  std::string text;
  for (const Check& check : checks) {
    absl::StrAppend(&text,
                    absl::StrFormat("%-*s%-*s", kNameWidth, check.name, kVerdictWidth,
                                    VerdictName(check.verdict)),
                    Hanging(check.found, width));
    if (!check.remedy.empty()) {
      absl::StrAppend(&text, std::string(kMargin, ' '),
                      Hanging(absl::StrCat("-> ", check.remedy), width));
    }
  }
  return text;
}

std::string WorkerLines(const v1::ProbeWorkersResponse& workers) {
  Rows rows = {{"WORKER", "STATE", "HOST", "ADDRESS", "TRANSPORT", "DEVICE", "VERSION", "RDMA"}};
  for (const v1::ProbedWorker& worker : workers.workers()) {
    if (rows.size() > kMostProblemsShown) break;
    const v1::WorkerStatus& w = worker.status();
    rows.push_back({w.worker_id(), w.state(), w.host(), ShortAddress(w.address()),
                    std::string(WithoutLinkNotes(w.transport())), w.device(),
                    worker.software_version(), w.rdma()});
  }
  const size_t left = static_cast<size_t>(workers.workers_size()) + 1 - rows.size();
  return absl::StrCat(
      Table(rows), left > 0 ? absl::StrCat("... and ", left, " more: `ggctl get workers`\n") : "");
}

// Who reaches whom: a row for each worker that tried, a column for each that was tried.
std::string Matrix(const v1::ProbeWorkersResponse& workers) {
  Rows rows = {{"FROM\\TO"}};
  for (const v1::ProbedWorker& worker : workers.workers())
    rows[0].push_back(worker.status().worker_id());
  for (const v1::ProbedWorker& worker : workers.workers()) {
    std::map<std::string, std::string> cells = {{worker.status().worker_id(), "-"}};
    for (const v1::ProbedPeer& peer : worker.peers()) {
      const v1::Reach& reach = peer.reach();
      cells[peer.worker_id()] = reach.outcome() == v1::REACH_OUTCOME_CONNECTED
                                    ? absl::StrFormat("%.1fms", reach.seconds() * 1e3)
                                    : OutcomeName(reach.outcome());
    }
    std::vector<std::string>& row = rows.emplace_back();
    for (const std::string& id : rows[0]) {
      const auto cell = cells.find(id);
      row.push_back(cell == cells.end() ? "?" : cell->second);
    }
    row[0] = worker.status().worker_id();
  }
  return Table(rows);
}

Json ChecksToJson(const std::vector<Check>& checks) {
  Json out = Json::array();
  for (const Check& check : checks) {
    out.push_back({{"name", check.name},
                   {"result", VerdictName(check.verdict)},
                   {"found", check.found},
                   {"remedy", check.remedy.empty() ? Json(nullptr) : Json(check.remedy)}});
  }
  return out;
}

Json WorkersToJson(const v1::ProbeWorkersResponse& workers) {
  Json out = Json::array();
  for (const v1::ProbedWorker& worker : workers.workers()) {
    Json json = WorkerToJson(worker.status());
    const bool answered = worker.answered();
    json["version"] = worker.software_version();
    json["answered"] = answered;
    json["clock_ahead_seconds"] = answered ? Json(worker.clock_ahead_seconds()) : Json(nullptr);
    const bool shows = worker.has_identity();
    json["identity"] = shows ? Json(worker.identity().name()) : Json(nullptr);
    json["certificate_expires"] =
        shows ? Json(Rfc3339(worker.identity().valid_until())) : Json(nullptr);
    Json peers = Json::array();
    for (const v1::ProbedPeer& peer : worker.peers()) {
      const v1::Reach& reach = peer.reach();
      const bool connected = reach.outcome() == v1::REACH_OUTCOME_CONNECTED;
      peers.push_back(
          {{"name", peer.worker_id()},
           {"result", OutcomeName(reach.outcome())},
           {"seconds", connected ? Json(reach.seconds()) : Json(nullptr)},
           {"mtu_bytes", reach.mtu_bytes() > 0 ? Json(reach.mtu_bytes()) : Json(nullptr)},
           {"detail", reach.detail()}});
    }
    json["peers"] = std::move(peers);
    out.push_back(std::move(json));
  }
  return out;
}

}  // namespace

ExitCode ExitCodeOf(const DoctorReport& report) {
  if (report.facts.has_value() && !report.facts->info.ok()) {
    return ExitCodeOf(report.facts->info.status());
  }
  return Count(report, Verdict::kFailed) == 0 ? ExitCode::kOk : ExitCode::kGeneral;
}

std::string DoctorToText(const DoctorReport& report, int width) {
  std::string text =
      absl::StrCat("This machine, ", Printable(report.host), ":\n", Lines(report.machine, width));
  if (report.facts.has_value()) {
    absl::StrAppend(&text, "\nThe cluster of ", Printable(report.facts->server), ":\n",
                    Lines(report.cluster, width));
    if (report.facts->workers.ok() && report.facts->workers->workers_size() > 0) {
      const v1::ProbeWorkersResponse& workers = *report.facts->workers;
      absl::StrAppend(&text, "\n", WorkerLines(workers));
      if (workers.workers_size() > 1 && workers.workers_size() <= kMostInMatrix)
        absl::StrAppend(&text, "\n", Matrix(workers));
    }
  }
  absl::StrAppend(&text, "\n", report.machine.size() + report.cluster.size(),
                  " checks: ", Count(report, Verdict::kOk), " ok, ",
                  Count(report, Verdict::kWarning), " with a warning, ",
                  Count(report, Verdict::kFailed), " failed\n");
  return text;
}

Json DoctorToJson(const DoctorReport& report) {
  Json cluster = nullptr;
  if (report.facts.has_value()) {
    const ClusterFacts& facts = *report.facts;
    const bool reached = facts.info.ok();
    cluster = {
        {"server", facts.server},
        {"version", reached ? Json(facts.info->version()) : Json(nullptr)},
        {"round_trip_seconds", reached ? Json(facts.round_trip_seconds) : Json(nullptr)},
        {"clock_ahead_seconds", reached ? Json(facts.clock_ahead_seconds) : Json(nullptr)},
        {"checks", ChecksToJson(report.cluster)},
        {"peers_each", facts.workers.ok() ? Json(facts.workers->peers_each()) : Json(nullptr)},
        {"workers", facts.workers.ok() ? WorkersToJson(*facts.workers) : Json::array()}};
  }
  return {{"apiVersion", kApiVersion},
          {"kind", "DoctorReport"},
          {"host", report.host},
          {"checks", ChecksToJson(report.machine)},
          {"cluster", std::move(cluster)},
          {"summary",
           {{"ok", Count(report, Verdict::kOk)},
            {"warning", Count(report, Verdict::kWarning)},
            {"failed", Count(report, Verdict::kFailed)}}}};
}

}  // namespace gg
