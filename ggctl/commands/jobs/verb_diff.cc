// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/spec/choices.h"
#include "core/spec/data_paths.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/json_path.h"
#include "ggctl/output/output.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/spec/api_version.h"
#include "proto/json/spec/spec_json.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

using Json = nlohmann::ordered_json;

// Of each job, whether they differ or not: places in its document.
constexpr const char* kOutcomes[] = {
    "status.state",
    "status.progress.epoch",
    "status.progress.step",
    "status.progress.loss",
    "status.result.test_accuracy",
    "status.result.test_loss",
    "status.result.train_seconds",
    "status.result.samples_per_second",
    "status.result.sent_bytes_per_step",
    "status.result.comm_wait_ratio",
    "status.result.consensus_distance",
};

// One value of each job.
struct DiffLine {
  std::string field;
  std::vector<Json> values;
};

// Settings that are not the same in all. Names always differ, and where it begins is no property of the training.
std::vector<DiffLine> SettingsOf(const std::vector<v1::Job>& jobs) {
  std::vector<DiffLine> lines;
  for (const Field& field : Fields()) {
    if (field.path == "metadata.name" || field.path == "spec.checkpoint.resume_from") continue;
    DiffLine line{std::string(field.path), {}};
    for (const v1::Job& job : jobs) {
      const JobSpec spec = FromProto(job.spec());
      line.values.push_back(JobHasField(spec, field.path) ? ValueToJson(GetField(field, spec))
                                                          : Json(nullptr));
    }
    const bool same = std::all_of(line.values.begin(), line.values.end(),
                                  [&](const Json& value) { return value == line.values.front(); });
    if (same) continue;
    for (Json& value : line.values) {
      for (Json& item : value) {  // a scalar is its own only item
        if (item.is_string()) item = MaskUrlSecrets(item.get<std::string>());
      }
    }
    lines.push_back(std::move(line));
  }
  // An equal value means something else in a job that has set it.
  DiffLine chosen{"spec.chosen", {}};
  for (const v1::Job& job : jobs) {
    std::vector<std::string> paths = ChosenFields(FromProto(job.spec()));
    std::erase_if(paths, [&](const std::string& path) {
      return std::ranges::contains(lines, "spec." + path, &DiffLine::field);
    });
    chosen.values.emplace_back(paths);
  }
  if (std::ranges::count(chosen.values, chosen.values.front()) < std::ssize(jobs))
    lines.push_back(std::move(chosen));
  return lines;
}

std::vector<DiffLine> OutcomesOf(const std::vector<v1::Job>& jobs) {
  std::vector<Json> documents;
  for (const v1::Job& job : jobs) documents.push_back(JobToJson(job));
  std::vector<DiffLine> lines;
  for (const char* place : kOutcomes) {
    DiffLine& line = lines.emplace_back(DiffLine{place, {}});
    const absl::StatusOr<JsonPath> path = JsonPath::Parse(place);
    for (const Json& document : documents) {
      const JsonPath::Values found = path->Find(document);
      line.values.push_back(found.empty() ? Json(nullptr) : *found.front());
    }
  }
  std::map<std::string, std::vector<Json>> logged;
  for (size_t i = 0; i < jobs.size(); ++i) {
    for (const auto& [name, value] : jobs[i].result().logged())
      logged.try_emplace(name, jobs.size()).first->second[i] = value;
  }
  for (auto& [name, values] : logged)
    lines.push_back({absl::StrCat("status.result.logged.", name), std::move(values)});
  return lines;
}

// As the user may call them: by the id where two have the same name.
std::vector<std::string> JobNames(const std::vector<v1::Job>& jobs) {
  std::set<std::string> distinct;
  for (const v1::Job& job : jobs) distinct.insert(job.spec().name());
  std::vector<std::string> names;
  for (const v1::Job& job : jobs)
    names.push_back(distinct.size() == jobs.size() ? job.spec().name() : job.id());
  return names;
}

Json LinesToJson(const std::vector<DiffLine>& lines) {
  Json list = Json::array();
  for (const DiffLine& line : lines)
    list.push_back({{"field", line.field}, {"values", line.values}});
  return list;
}

std::string Rounded(double value) {
  return std::abs(value) < 1e5 ? absl::StrFormat("%.5g", value) : absl::StrFormat("%.0f", value);
}

void AppendRows(const std::vector<DiffLine>& lines, std::vector<std::vector<std::string>>* rows) {
  for (const DiffLine& line : lines) {
    std::vector<std::string>& row = rows->emplace_back();
    row.push_back(line.field);
    for (const Json& value : line.values)
      row.push_back(value.is_number_float() ? Rounded(value.get<double>()) : TextOf({&value}, ""));
  }
}

}  // namespace

Action AddDiff(CLI::App& app) {
  struct Options {
    std::vector<std::string> jobs;
    std::string output;
  };
  auto options = std::make_shared<Options>();
  app.add_option("jobs", options->jobs, "Names or ids of two or more jobs")
      ->required()
      ->check(RefuseNoName);
  AddOutput(app, &options->output, {kJsonForm, kYamlForm});
  return [options](Session& session) {
    if (options->jobs.size() < 2)
      return session.Fail(ExitCode::kUsage, "name two jobs or more: `ggctl diff JOB JOB`");
    JobClient client = session.Client();
    std::vector<v1::Job> jobs;
    for (const std::string& given : options->jobs) {
      const std::string name = BareName(given);
      auto job = client.Get(name);
      if (!job.ok()) return session.FailForJob(&client, name, job.status());
      const bool again = std::any_of(jobs.begin(), jobs.end(),
                                     [&](const v1::Job& other) { return other.id() == job->id(); });
      if (again) {
        return session.Fail(ExitCode::kUsage,
                            absl::StrCat("job/", job->spec().name(), " (", job->id(),
                                         ") is named twice: name two different jobs"));
      }
      jobs.push_back(*std::move(job));
    }
    const std::vector<DiffLine> settings = SettingsOf(jobs), outcomes = OutcomesOf(jobs);
    const std::vector<std::string> names = JobNames(jobs);
    if (IsDocument(options->output)) {
      const Json document = {{"apiVersion", kApiVersion},
                             {"kind", "JobDifference"},
                             {"jobs", names},
                             {"settings", LinesToJson(settings)},
                             {"outcomes", LinesToJson(outcomes)}};
      WriteDocument(session, document, options->output);
      return ExitCode::kOk;
    }
    std::vector<std::vector<std::string>> rows = {{"FIELD"}};
    rows[0].insert(rows[0].end(), names.begin(), names.end());
    AppendRows(settings, &rows);
    AppendRows(outcomes, &rows);
    session.Print(Table(rows));
    return ExitCode::kOk;
  };
}

}  // namespace gg
