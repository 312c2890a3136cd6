// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/job_parts.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/script_job.h"

namespace gg {

namespace {

using Json = nlohmann::ordered_json;

// Without a space, so that awk can read the table.
std::string SizeText(const Json& bytes) {
  if (bytes == 0) return "";  // A Trainer on a shared disk reports no size.
  return absl::StrReplaceAll(FormatBytes(bytes.get<double>()), {{" ", ""}});
}
std::string EpochLine(const Json& epoch) {
  return epoch.is_null() ? "" : absl::StrFormat("%.2f", epoch.get<double>());
}

JsonColumn KeyColumn(const char* title, const char* key,
                     std::string (*show)(const Json& value) = nullptr) {
  return {title, JsonPath::Member(key), show};
}

const std::vector<JsonColumn>& EventColumns() {
  static const auto& columns =
      *new std::vector<JsonColumn>{KeyColumn("TIME", "time"),     KeyColumn("JOB", "job"),
                                   KeyColumn("TYPE", "type"),     KeyColumn("REASON", "reason"),
                                   KeyColumn("WORKER", "worker"), KeyColumn("MESSAGE", "message")};
  return columns;
}

const std::vector<JsonColumn>& CheckpointColumns() {
  static const auto& columns = *new std::vector<JsonColumn>{KeyColumn("NAME", "name"),
                                                            KeyColumn("JOB", "job"),
                                                            KeyColumn("STEP", "step"),
                                                            KeyColumn("EPOCH", "epoch", EpochLine),
                                                            KeyColumn("REPLICAS", "replicas"),
                                                            KeyColumn("WORKERS", "workers"),
                                                            KeyColumn("SIZE", "bytes", SizeText),
                                                            KeyColumn("TIME", "time")};
  return columns;
}

// By id, what people call each of them: its name, or its id where that name stands for a later one, as after a restart.
std::map<std::string, std::string> NamesOf(const std::vector<gossipgrad::v1::Job>& jobs) {
  std::map<std::string, const gossipgrad::v1::Job*> newest;
  for (const auto& job : jobs) {
    const gossipgrad::v1::Job*& holder = newest[job.spec().name()];
    if (holder == nullptr || ToTime(holder->created()) <= ToTime(job.created())) holder = &job;
  }
  std::map<std::string, std::string> names;
  for (const auto& job : jobs)
    names[job.id()] = newest.at(job.spec().name()) == &job ? job.spec().name() : job.id();
  return names;
}

}  // namespace

const JobPart kEventsOfJobs = {"EventList", "events", "reason", EventColumns};
const JobPart kCheckpointsOfJobs = {"CheckpointList", "checkpoints", "name", CheckpointColumns};

absl::StatusOr<ResourceList> JobPartsList::Look(JobClient& client,
                                                const std::vector<gossipgrad::v1::Job>& jobs) {
  std::vector<Json> found;
  for (const auto& listed : jobs) {
    const auto settled = settled_.find(listed.id());
    if (settled != settled_.end() && settled->second.revision == listed.revision()) {
      found.insert(found.end(), settled->second.parts.begin(), settled->second.parts.end());
      continue;
    }
    // A list of jobs comes without them.
    const auto job = client.GetBrief(listed.id());
    if (absl::IsNotFound(job.status())) continue;  // deleted meanwhile
    if (!job.ok()) return job.status();
    std::vector<Json> own;
    const Json status = JobToJson(*job)["status"];
    for (const Json& one : status[part_.things]) {
      Json document = {{"job", job->spec().name()}, {"job_id", job->id()}};
      document.update(one);
      own.push_back(std::move(document));
    }
    found.insert(found.end(), own.begin(), own.end());
    if (IsFinal(job->state())) settled_[job->id()] = {job->revision(), std::move(own)};
  }
  std::stable_sort(found.begin(), found.end(),
                   [time = JsonPath::Member("time")](const Json& a, const Json& b) {
                     return ComesBefore(time, a, b);
                   });
  const std::map<std::string, std::string> names = NamesOf(jobs);
  ResourceList listing;
  listing.kind = part_.kind;
  listing.things = part_.things;
  for (const Json& document : found) {
    const std::string name = absl::StrCat(names.at(document["job_id"].get<std::string>()), "/",
                                          document[part_.name].get<std::string>());
    // Two may have the same name and time: only the whole tells them apart.
    listing.entries.push_back({name, document, document.dump(), ""});
  }
  std::set<std::string> ddp_jobs;
  for (const auto& job : jobs) {
    if (RunsDdp(job)) ddp_jobs.insert(job.id());
  }
  listing.table = [&part = part_, names, ddp_jobs, epoch = EpochTitle(jobs),
                   found = std::move(found)](const std::vector<size_t>& places, bool) {
    std::vector<Json> documents;
    for (const size_t place : places) {
      Json& document = documents.emplace_back(found[place]);
      if (ddp_jobs.contains(document["job_id"].get<std::string>())) document["epoch"] = nullptr;
      document["job"] = names.at(document["job_id"].get<std::string>());
    }
    auto table = ColumnTable(part.columns(), documents);
    std::ranges::replace(table.front(), "EPOCH", epoch);
    return table;
  };
  return listing;
}

}  // namespace gg
