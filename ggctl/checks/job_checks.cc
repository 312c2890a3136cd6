// SPDX-License-Identifier: Apache-2.0
#include "ggctl/checks/job_checks.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/schedule/graph.h"
#include "core/schedule/grouping.h"
#include "core/schedule/influence.h"
#include "core/schedule/schedule.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/exchange_use.h"
#include "ggctl/checks/model_checks.h"
#include "ggctl/checks/script_checks.h"
#include "ggctl/client/worker_places.h"
#include "platform/cpu_features.h"
#include "platform/file.h"
#include "platform/gpu/nvidia.h"

namespace gg {
namespace {

constexpr const char* kGraphFile = "spec.exchange.graph_file";
constexpr const char* kSchedule = "spec.exchange.schedule";
constexpr const char* kTopology = "spec.exchange.topology";

// A receiver takes half of what comes: where it does not send too, weight is lost, else made. Push-sum (sgp) weighs that.
void WarnOfTheMean(const JobSpec& spec, const ScheduleGraph& graph, Findings& found) {
  if (AlgorithmOf(spec.exchange.algorithm).push_sum) return;
  const auto schedule = MakeSchedule(
      "graph",
      {.size = graph.size, .rotate = false, .graph = std::make_shared<const ScheduleGraph>(graph)});
  if (!schedule.ok()) return;
  const auto one_way = FindOneWayStep(**schedule, graph.send_to.size());
  if (!one_way.has_value()) return;
  found.warnings.push_back(
      {kGraphFile,
       absl::StrCat(graph.source, ":", graph.lines[one_way->step], ": worker ", one_way->worker,
                    one_way->sends ? " sends and receives nothing" : " receives and sends nothing",
                    " in this stage: the mean of the models is not preserved and drifts towards "
                    "the workers that only send"),
       "make every sender also receive (A-B, or a cycle A>B B>C C>A), or use algorithm sgp, which "
       "weights the models"});
}

void CheckSize(const JobSpec& spec, const JobPlace& place, const ScheduleGraph& graph,
               Findings& found) {
  const WorkersSpec& workers = spec.workers;
  const int64_t min = place.here ? workers.max : workers.min;
  if (graph.size == min && graph.size == workers.max) return;
  const std::string range = min == workers.max
                                ? absl::StrCat("there are ", min)
                                : absl::StrCat("the job may start with ", min, " to ", workers.max);
  found.errors.push_back({kGraphFile,
                          absl::StrCat(graph.source, " is for ", graph.size,
                                       graph.size == 1 ? " worker" : " workers", ", but ", range),
                          absl::StrCat("set spec.workers.min and max to ", graph.size,
                                       ", or use a graph of another size")});
}

void CheckGraph(const JobSpec& spec, const JobPlace& place, Findings& found) {
  const std::string& path = spec.exchange.graph_file;
  const absl::StatusOr<std::string> text = platform::ReadFile(path, kLongestScheduleGraph);
  if (!text.ok()) {
    FieldError problem = {kGraphFile, std::string(text.status().message()), ""};
    if (place.here || !absl::IsNotFound(text.status())) {
      found.errors.push_back(std::move(problem));
    } else {
      problem.message += "; its contents were not checked";
      problem.suggestion = "every worker needs the file at this path";
      found.warnings.push_back(std::move(problem));
    }
    return;
  }
  const absl::StatusOr<ScheduleGraph> graph = ParseScheduleGraph(*text, path);
  if (!graph.ok()) {
    found.errors.push_back({kGraphFile, std::string(graph.status().message()),
                            "docs/formats/graph.md describes the graph file format"});
    return;
  }
  CheckSize(spec, place, *graph, found);
  WarnOfTheMean(spec, *graph, found);
}

// Each worker here is a process with threads, connections to the others and data of its own.
void CheckNumber(const JobSpec& spec, Findings& found) {
  if (spec.workers.max <= kMostWorkersHere) return;
  found.errors.push_back(
      {"spec.workers.max",
       absl::StrCat("must be at most ", kMostWorkersHere,
                    " when all workers run on this machine, got ", spec.workers.max),
       "submit the job to a cluster for more"});
}

// Of workers that all run here.
void CheckGroups(const JobSpec& spec, const JobPlace& place, Findings& found) {
  const int64_t size = spec.workers.max;
  const std::string& label = spec.exchange.topology;
  const absl::StatusOr<WorkerPlaces> given = ParseWorkerPlaces(place.topology, size);
  if (!given.ok() || size == 1) return;
  std::vector<std::string> places;
  if (const auto it = given->find(label); it != given->end()) {
    places = it->second;
  } else if (label == "host") {
    places.assign(static_cast<size_t>(size), "this host");
  } else {
    found.errors.push_back(
        {kTopology,
         absl::StrCat("schedule hierarchical groups the workers by the label ", label,
                      ", which none of them has"),
         absl::StrCat("label each of the ", size, " workers: --topology ", label, "=0,0,1,1")});
    return;
  }
  const absl::StatusOr<Grouping> grouping = GroupByPlace(places);
  if (!grouping.ok()) {
    found.errors.push_back({kTopology, std::string(grouping.status().message()), ""});
  } else if (grouping->groups.size() == 1) {
    found.warnings.push_back(
        {kSchedule,
         absl::StrCat("all ", size, " workers have the same label ", label,
                      ": they are one group, in which every step is an all-reduce"),
         "place them with --topology rack=0,0,1,1 and exchange.topology rack, or use another "
         "schedule"});
  }
}

// Other machines may have one: a worker there refuses by itself.
void CheckDevice(const JobSpec& spec, const JobPlace& place, Findings& found) {
  if (spec.workers.device != "cuda" || !place.here || HasNvidiaDriver()) return;
  found.errors.push_back(
      {"spec.workers.device",
       "device cuda needs an NVIDIA GPU, and this machine has no NVIDIA driver (libcuda.so.1)",
       "use auto"});
}

// Of other machines the processor is not known: a worker there refuses by itself.
void CheckPrecision(const JobSpec& spec, const JobPlace& place, Findings& found) {
  const std::string& precision = spec.train.precision;
  if ((precision == "fp16" || precision == "tf32") && spec.workers.device != "cuda") {
    found.errors.push_back(
        {"spec.train.precision",
         absl::StrCat("device ", spec.workers.device, " does not compute in ", precision),
         "use bf16 or fp32"});
  }
  if (spec.train.precision != "bf16" || spec.workers.device == "cuda") return;
  if (spec.workers.device == "reference") {
    found.errors.push_back({"spec.train.precision", "device reference does not compute in bf16",
                            "use fp32, or spec.workers.device onednn or cuda"});
    return;
  }
  if (MultipliesBfloat16()) return;
  std::vector<FieldError>& findings = place.here ? found.errors : found.warnings;
  findings.push_back(
      {"spec.train.precision",
       absl::StrCat("device onednn",
                    spec.workers.device == "onednn"
                        ? ""
                        : absl::StrCat(", which ", spec.workers.device, " selects,"),
                    " does not compute in bf16 on this CPU, which lacks AVX-512 BF16"),
       "use fp32"});
}

Findings CheckEngineJob(const JobPlace& place, JobSpec& spec, DataChecker& checker) {
  const DataCheck elsewhere = place.validating ? DataCheck::kValidate : DataCheck::kSubmit;
  const DataFindings& data = checker.Check(spec, place.here ? DataCheck::kRun : elsewhere);
  Findings found = {.errors = data.errors, .warnings = data.warnings};
  if (place.here) CheckNumber(spec, found);
  if (spec.model.file.empty()) {
    CheckZooModel(spec, found, data.facts);
  } else {
    CheckModelFile(place.here, spec, found, data.facts);
  }
  CheckDevice(spec, place, found);
  CheckPrecision(spec, place, found);
  return found;
}

}  // namespace

Findings CheckOnThisMachine(const JobPlace& place, JobSpec& spec, DataChecker& checker) {
  Findings found;
  if (!spec.runs_script()) {
    found = CheckEngineJob(place, spec, checker);
  } else if (place.here) {
    CheckNumber(spec, found);
    CheckScriptHere(spec.script, found);
  }
  CheckLauncher(spec, found);
  if (!IsUsed(spec.exchange, kSchedule)) return found;
  if (spec.exchange.schedule == "graph") CheckGraph(spec, place, found);
  if (spec.exchange.schedule == "hierarchical" && place.here) CheckGroups(spec, place, found);
  return found;
}

}  // namespace gg
