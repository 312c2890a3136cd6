// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/suggest.h"
#include "core/status.h"
#include "ggctl/client/job_parts.h"
#include "ggctl/client/selector.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/listing.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/job_workers.h"
#include "proto/json/brief_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

struct GetOptions {
  std::string kind;
  std::vector<std::string> names;
  std::string state;
  std::string selector;
  ListForm form;
  size_t limit = 0;  // workers; 0 = not given
  bool all = false;
};

// Whether the output reads more of a job than its table shows.
bool UsesDocuments(const ListForm& form) {
  return !form.sort_by.empty() ||
         !(form.output.empty() || form.output == "wide" || form.output == "name");
}

// As proto/gossipgrad/v1/job.proto has them.
const std::vector<std::string>& WorkerStates() {
  static const auto& states =
      *new std::vector<std::string>{"idle",     "preparing", "ready", "running", "finishing",
                                    "finished", "failed",    "lost",  "stopped", "absent"};
  return states;
}

// A state that does not exist would select nothing, and look like a cluster without such jobs.
absl::Status CheckState(const std::string& given, const std::vector<std::string>& known) {
  const auto same = [&](const std::string& state) { return absl::EqualsIgnoreCase(state, given); };
  if (given.empty() || std::any_of(known.begin(), known.end(), same)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--state: no state \"", given, "\"; known: ", absl::StrJoin(known, ", ")));
}

bool HasState(const GetOptions& options, const std::string& state) {
  return options.state.empty() || absl::EqualsIgnoreCase(options.state, state);
}

template <typename Item>
std::vector<Item> Picked(const std::vector<Item>& items, const std::vector<size_t>& places) {
  std::vector<Item> out;
  for (const size_t place : places) out.push_back(items[place]);
  return out;
}

// Those that the options select.
absl::StatusOr<std::vector<v1::Job>> SelectedJobs(JobClient& client, const GetOptions& options,
                                                  bool complete) {
  GG_ASSIGN_OR_RETURN(const LabelSelector selector, LabelSelector::Parse(options.selector));
  GG_RETURN_IF_ERROR(CheckState(options.state, JobStateNames()));
  std::vector<v1::Job> jobs;
  if (options.names.empty()) {
    GG_ASSIGN_OR_RETURN(jobs, client.List());
    if (complete) {
      GG_ASSIGN_OR_RETURN(jobs, CompleteJobs(std::move(jobs), [&](const std::string& id) {
                            return client.Get(id);
                          }));
    }
    // As they were submitted: the newest is the last, next to the prompt.
    std::stable_sort(jobs.begin(), jobs.end(), [](const v1::Job& a, const v1::Job& b) {
      return ToTime(a.created()) < ToTime(b.created());
    });
  }
  for (const std::string& given : options.names) {
    const std::string name = BareName(given);
    auto job = complete ? client.Get(name) : client.GetBrief(name);
    if (!job.ok()) return AboutJob(&client, name, job.status());
    jobs.push_back(*std::move(job));
  }
  std::erase_if(jobs, [&](const v1::Job& job) {
    return !HasState(options, StateName(job.state())) || !selector.Matches(job.spec().labels());
  });
  return jobs;
}

absl::StatusOr<ResourceList> LookAtJobs(JobClient& client, const GetOptions& options) {
  const bool documents = UsesDocuments(options.form);
  GG_ASSIGN_OR_RETURN(std::vector<v1::Job> jobs, SelectedJobs(client, options, documents));
  ResourceList listing;
  listing.kind = "JobList";
  listing.things = "jobs";
  listing.is_one = options.names.size() == 1 && jobs.size() == 1;
  for (const v1::Job& job : jobs) {
    // Steps and losses change all the time.
    const std::string state = absl::StrCat(StateName(job.state()), " ", CountMembers(job), " ",
                                           static_cast<int64_t>(job.progress().epoch()));
    listing.entries.push_back({absl::StrCat("job/", job.spec().name()),
                               documents ? JobToJson(job) : nlohmann::ordered_json(), job.id(),
                               state});
  }
  listing.table = [jobs = std::move(jobs)](const std::vector<size_t>& places, bool wide) {
    return JobTable(Picked(jobs, places), wide);
  };
  return listing;
}

absl::Status WorkerNotFound(const std::string& name, const std::vector<v1::WorkerStatus>& all) {
  std::vector<std::string> known;
  for (const v1::WorkerStatus& worker : all) known.push_back(worker.worker_id());
  const std::string near = Nearest(name, known);
  return absl::NotFoundError(absl::StrCat("worker \"", name, "\" not found",
                                          near.empty()
                                              ? "; `ggctl get workers` lists them"
                                              : absl::StrCat("; did you mean \"", near, "\"?")));
}

absl::StatusOr<std::vector<v1::WorkerStatus>> SelectedWorkers(JobClient& client,
                                                              const GetOptions& options) {
  GG_ASSIGN_OR_RETURN(const LabelSelector selector, LabelSelector::Parse(options.selector));
  GG_RETURN_IF_ERROR(CheckState(options.state, WorkerStates()));
  GG_ASSIGN_OR_RETURN(std::vector<v1::WorkerStatus> all, client.ListWorkers());
  std::stable_sort(all.begin(), all.end(),
                   [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
                     return NaturalLess(a.worker_id(), b.worker_id());
                   });
  std::vector<v1::WorkerStatus> workers;
  for (const std::string& given : options.names) {
    const std::string name = BareName(given, "worker");
    const auto it = std::find_if(all.begin(), all.end(),
                                 [&](const auto& worker) { return worker.worker_id() == name; });
    if (it == all.end()) return WorkerNotFound(name, all);
    workers.push_back(*it);
  }
  if (options.names.empty()) workers = std::move(all);
  std::erase_if(workers, [&](const v1::WorkerStatus& worker) {
    return !HasState(options, worker.state()) || !selector.Matches(worker.topology());
  });
  return workers;
}

absl::StatusOr<ResourceList> LookAtWorkers(JobClient& client, const GetOptions& options,
                                           bool on_terminal) {
  GG_ASSIGN_OR_RETURN(std::vector<v1::WorkerStatus> workers, SelectedWorkers(client, options));
  ResourceList listing;
  // Programs read pipes and documents, and get every worker unless they ask for fewer.
  const bool too_many = on_terminal && workers.size() > kMaxWorkersInFull && !options.all &&
                        options.names.empty() && !options.form.watch &&
                        !UsesDocuments(options.form) && options.form.output != "name";
  if (options.limit > 0 || too_many) {
    std::vector<v1::WorkerStatus> worst =
        WorstWorkers(workers, options.limit > 0 ? options.limit : kWorstWorkersShown);
    if (worst.size() < workers.size())
      listing.note = absl::StrCat(ShownWorkersText(workers, worst.size()), "; --all shows all");
    workers = std::move(worst);
  }
  const bool documents = UsesDocuments(options.form);
  listing.kind = "WorkerList";
  listing.things = "workers";
  listing.is_one = options.names.size() == 1 && workers.size() == 1;
  for (const v1::WorkerStatus& worker : workers) {
    const std::string state = absl::StrCat(worker.state(), worker.drained() ? " drained " : " ",
                                           worker.rank(), " ", worker.job());
    listing.entries.push_back({absl::StrCat("worker/", worker.worker_id()),
                               documents ? WorkerToJson(worker) : nlohmann::ordered_json(),
                               worker.worker_id(), state});
  }
  listing.table = [workers = std::move(workers)](const std::vector<size_t>& places, bool wide) {
    return WorkerTable(Picked(workers, places), wide);
  };
  return listing;
}

LookAtList LookAtParts(const GetOptions& options, const JobPart& part) {
  return [options, list = std::make_shared<JobPartsList>(part)](
             JobClient& client) -> absl::StatusOr<ResourceList> {
    GG_ASSIGN_OR_RETURN(const std::vector<v1::Job> jobs,
                        SelectedJobs(client, options, /*complete=*/false));
    return list->Look(client, jobs);
  };
}

// Null: there are no such things.
LookAtList LookAt(const GetOptions& options, bool on_terminal) {
  const std::string& kind = options.kind;
  const auto is = [&](const std::string& plural) {
    return kind == plural || absl::StrCat(kind, "s") == plural;
  };
  if (is("jobs")) return [options](JobClient& client) { return LookAtJobs(client, options); };
  if (is("workers")) {
    return [options, on_terminal](JobClient& client) {
      return LookAtWorkers(client, options, on_terminal);
    };
  }
  if (is("events")) return LookAtParts(options, kEventsOfJobs);
  if (is("checkpoints")) return LookAtParts(options, kCheckpointsOfJobs);
  return nullptr;
}

}  // namespace

Action AddGet(CLI::App& app) {
  auto options = std::make_shared<GetOptions>();
  app.add_option("kind", options->kind,
                 "jobs (in submission order), workers (by name), events or checkpoints; or "
                 "job/NAME or worker/NAME")
      ->required()
      ->check(RefuseNoName);
  app.add_option("names", options->names, "Only these jobs or workers, in this order")
      ->check(RefuseNoName);
  app.add_option("--state", options->state, "Only those in this state, for example running");
  app.add_option(
      "-l,--selector", options->selector,
      "Select jobs by label (team=vision,tier!=test,owner,!old) or workers by topology (rack=3)");
  auto* limit = app.add_option("--limit", options->limit,
                               "Only this many workers, unhealthy and slowest first")
                    ->check(CLI::Range(1, 1'000'000));
  app.add_flag("--all", options->all,
               "List every worker on a terminal, even if there are more than 64")
      ->excludes(limit);
  AddListForm(app, &options->form);
  return [options](Session& session) {
    SplitKind(&options->kind, &options->names);
    if (options->limit > 0 && (options->form.watch || !absl::StartsWith(options->kind, "worker")))
      return session.Fail(ExitCode::kUsage,
                          "--limit applies only to `ggctl get workers` without --watch");
    if (const LookAtList look = LookAt(*options, session.out_terminal.is_terminal); look != nullptr)
      return ShowList(session, options->form, look);
    const std::vector<std::string> known = {"jobs", "workers", "events", "checkpoints"};
    const std::string near = Nearest(options->kind, known);
    return session.Fail(
        ExitCode::kUsage,
        absl::StrCat("cannot get \"", options->kind, "\"; ",
                     near.empty() ? absl::StrCat("known: ", absl::StrJoin(known, ", "))
                                  : absl::StrCat("did you mean \"", near, "\"?")));
  };
}

}  // namespace gg
