// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "ggctl/client/follow.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_checkpoints.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"
#include "ggctl/output/pager.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/speed_use_view.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/spec/spec_json.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

std::string Indented(const std::string& text) {
  std::string out = "  ";
  for (const char c : text) {
    out += c;
    if (c == '\n') out += "  ";
  }
  while (!out.empty() && out.back() == ' ') out.pop_back();
  return out;
}

std::string OrNone(const std::string& text) {
  return text.empty() ? "<none>" : Printable(text);
}

std::string Describe(v1::Job job, bool wide, bool all) {
  std::string out = absl::StrCat(
      "Name:      ", OrNone(job.spec().name()), "\nId:        ", OrNone(job.id()),
      "\nState:     ", StateName(job.state()), "\nReason:    ", OrNone(job.reason()),
      "\nCreated:   ", OrNone(Rfc3339(job.created())),
      "\nStarted:   ", OrNone(Rfc3339(job.started())),
      "\nFinished:  ", OrNone(Rfc3339(job.finished())), "\nView:      ", job.view(), "\n");
  if (!job.owner().empty()) absl::StrAppend(&out, "Owner:     ", Printable(job.owner()), "\n");
  if (RunsScript(job))
    absl::StrAppend(&out, "Command:   ", ScriptCommandText(job.spec().script().command()), "\n");
  if (job.restarts() > 0)
    absl::StrAppend(&out, "Restarts:  ", job.restarts(),
                    RunsDdp(job) ? "\n" : " from checkpoints\n");
  if (job.has_tuning()) absl::StrAppend(&out, "Tuning:    ", TuningText(job), "\n");
  if (job.progress().step() > 0) absl::StrAppend(&out, "Progress:  ", RenderLine(job), "\n");
  if (!job.has_result()) {
    for (auto [name, text] : SpeedUseRows(job)) {
      name[0] = absl::ascii_toupper(static_cast<unsigned char>(name[0]));
      absl::StrAppendFormat(&out, "%-11s%s\n", name + ":", text);
    }
  }
  // The line of progress and the result have these facts too.
  const bool has_facts =
      job.has_result() || (job.state() == v1::JOB_STATE_RUNNING && job.progress().step() > 0);
  if (const auto facts = DdpFacts(job, absl::Now()); !has_facts && !facts.empty())
    absl::StrAppend(&out, "Program:   ", absl::StrJoin(facts, "; ", absl::PairFormatter(" ")),
                    "\n");
  if (job.has_result()) absl::StrAppend(&out, "Result:\n", Indented(Summary(job)));
  if (wide && job.result().phase_seconds_size() > 0)
    absl::StrAppend(&out, "Time by phase:\n", Indented(Table(PhaseTable(job.result()))));
  const JobSpec spec = FromProto(job.spec());
  absl::StrAppend(
      &out, "Spec:", job.has_tuning() ? "      as submitted; Tuning, above, overrides it\n" : "\n",
      Indented(JsonToYaml(WithoutIdleDdpFields(spec, SpecToJson(spec)))));
  if (job.conditions_size() > 0) {
    std::vector<std::vector<std::string>> rows = {{"TYPE", "STATUS", "REASON", "SINCE", "MESSAGE"}};
    for (const v1::Condition& c : job.conditions()) {
      rows.push_back(
          {c.type(), c.status(), c.reason(), Rfc3339(c.last_transition_time()), c.message()});
    }
    absl::StrAppend(&out, "Conditions:\n", Indented(Table(rows)));
  }
  if (job.last_restarts_size() > 0) {
    Rows rows = {{"TIME", "CAUSE", "REASON"}};
    for (const v1::Restart& restart : job.last_restarts())
      rows.push_back({Rfc3339(restart.time()), restart.cause(), restart.reason()});
    absl::StrAppend(&out, "Last restarts:\n", Indented(Table(rows)));
  }
  if (const Rows sites = SiteTable(job); !sites.empty())
    absl::StrAppend(&out, "Sites:\n", Indented(Table(sites)));
  if (job.workers_size() > 0) {
    const std::string selection = all ? "" : KeepWorstWorkers(&job);
    absl::StrAppend(&out, "Workers:\n", Indented(Table(MemberTable(job, wide))));
    if (!selection.empty()) absl::StrAppend(&out, "  ", selection, "; --all shows all\n");
  }
  if (job.checkpoints_size() > 0) {
    std::vector<std::vector<std::string>> rows = {
        {"CHECKPOINT", "STEP", EpochTitle({&job, 1}), "REPLICAS", "SIZE", "TIME"}};
    for (const v1::Checkpoint& c : job.checkpoints()) {
      rows.push_back(
          {c.name(), absl::StrCat(c.step()), RunsDdp(job) ? "" : absl::StrFormat("%.2f", c.epoch()),
           absl::StrCat(c.replicas(), " of ", c.workers(), CheckpointNote(c).empty() ? "" : ", ",
                        CheckpointNote(c)),
           c.bytes() == 0 ? "" : FormatBytes(static_cast<double>(c.bytes())), Rfc3339(c.time())});
    }
    absl::StrAppend(&out, "Checkpoints:\n", Indented(Table(rows)));
  }
  if (job.events_size() > 0) {
    std::vector<std::vector<std::string>> rows = {{"TIME", "TYPE", "REASON", "WORKER", "MESSAGE"}};
    for (const v1::JobEvent& e : job.events()) {
      rows.push_back({Rfc3339(e.time()), e.type(), e.reason(), e.worker_id(), e.message()});
    }
    absl::StrAppend(&out, "Events:\n", Indented(Table(rows)));
  }
  return out;
}

}  // namespace

Action AddDescribe(CLI::App& app) {
  struct Options {
    std::string kind, name, output;
    bool all = false;
  };
  auto options = std::make_shared<Options>();
  app.add_option("kind", options->kind, "job, or job/NAME as a single argument")
      ->required()
      ->check(RefuseNoName);
  app.add_option("name", options->name, "Job name or id")->check(RefuseNoName);
  app.add_flag("--all", options->all, "List every worker of a job that has more than 64");
  AddOutput(app, &options->output,
            {{"wide", "more detail per worker, and time by phase"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    std::string kind = options->kind, name = options->name;
    if (const size_t slash = kind.find('/'); slash != std::string::npos && name.empty()) {
      name = kind.substr(slash + 1);
      kind.resize(slash);
    }
    if (kind != "job" && kind != "jobs") {
      return session.Fail(ExitCode::kUsage,
                          absl::StrCat("cannot describe \"", kind, "\"; known: job"));
    }
    if (name.empty())
      return session.Fail(ExitCode::kUsage, "name the job: `ggctl describe job NAME`");
    JobClient client = session.Client();
    const auto job = client.Get(BareName(name));
    if (!job.ok()) return session.FailForJob(&client, BareName(name), job.status());
    if (IsDocument(options->output)) {
      WriteDocument(session, JobToJson(WithoutEnvValues(*job)), options->output);
    } else {
      PrintPaged(session,
                 Describe(WithoutEnvValues(*job), options->output == "wide", options->all));
    }
    return ExitCode::kOk;
  };
}

}  // namespace gg
