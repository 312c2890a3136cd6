// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_report.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "core/spec/exchange_use.h"
#include "core/spec/model_rules.h"
#include "ggctl/client/follow.h"
#include "ggctl/exit_code.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_charts.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/result_view.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/speed_use_view.h"
#include "ggctl/report/page.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/documents.h"
#include "proto/json/spec/spec_json.h"
#include "proto/json/speed_use_json.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr size_t kMostCurveRows = 25;
constexpr char kDay[] = "%Y-%m-%d %H:%M:%S UTC";

// Of every job that goes well: they need no mark in the curves.
bool IsOrdinary(const v1::JobEvent& event) {
  static const auto* const reasons = new std::set<absl::string_view>{
      "Submitted", "Assigned", "Running", "Completing", "Succeeded", "ModelWriter", "NoRdma"};
  return event.type() != "Warning" && reasons->contains(event.reason());
}

std::string Moment(const char* format, const google::protobuf::Timestamp& time) {
  return absl::FormatTime(format, ToTime(time), absl::UTCTimeZone());
}

double SecondsIn(const v1::Job& job, const google::protobuf::Timestamp& time) {
  return absl::ToDoubleSeconds(ToTime(time) - ToTime(job.started()));
}

// By event of the job: the label in the charts, "" for none.
std::vector<std::string> LabelsOf(const v1::Job& job) {
  std::vector<std::string> labels;
  int count = 0;
  for (const v1::JobEvent& event : job.events()) {
    const bool shown = job.has_started() && SecondsIn(job, event.time()) >= 0 && !IsOrdinary(event);
    labels.push_back(shown ? absl::StrCat(++count) : "");
  }
  return labels;
}

std::vector<Chart::Mark> Marked(const v1::Job& job, const std::vector<std::string>& labels) {
  std::vector<Chart::Mark> events;
  for (int i = 0; i < job.events_size(); ++i) {
    const std::string& label = labels[static_cast<size_t>(i)];
    if (label.empty()) continue;
    events.push_back(
        {SecondsIn(job, job.events(i).time()), label, job.events(i).type() == "Warning"});
  }
  return events;
}

std::string Introduction(const v1::Job& job) {
  const JobSpec spec = FromProto(job.spec());
  const size_t workers = CountMembers(job);
  std::string text = spec.runs_script()
                         ? ScriptCommandText(spec.script.command)
                         : absl::StrCat(ModelLabel(spec.model), " on ", spec.data.format, " data");
  absl::StrAppend(&text, ", ", spec.script.ddp ? "ddp" : spec.exchange.algorithm);
  if (IsUsed(spec.exchange, "spec.exchange.schedule"))
    absl::StrAppend(&text, " with schedule ", spec.exchange.schedule);
  absl::StrAppend(&text, ", ", workers, workers == 1 ? " worker" : " workers",
                  spec.runs_script() ? "" : absl::StrCat(", batches of ", spec.train.batch_size),
                  ".");
  if (job.has_started()) absl::StrAppend(&text, " Started ", Moment(kDay, job.started()));
  if (job.has_finished()) absl::StrAppend(&text, ", over ", Moment(kDay, job.finished()));
  return text + (job.has_started() || job.has_finished() ? "." : "");
}

std::string OrUnknown(bool known, const std::string& text) {
  return known ? text : "\u2013";
}

// The averaged model's figure if there is one, else that of the replicas.
std::pair<std::string, std::string> TestFact(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  const double of_average =
      p.regression() ? job.result().test_loss() : job.result().test_accuracy();
  const double replica_loss = p.has_test_loss() ? p.test_loss() : -1;
  const double of_replicas = p.regression() ? replica_loss : p.test_accuracy();
  const bool averaged = job.has_result() && of_average >= 0;
  const double value = averaged ? of_average : of_replicas;
  const uint64_t kept = job.result().assessment().kept_epoch();
  const std::string model =
      kept > 0 ? absl::StrCat(", best epoch (", kept, ")") : ", averaged model";
  return {
      absl::StrCat(p.regression() ? "Test loss" : "Test accuracy", averaged ? model : ", replicas"),
      OrUnknown(p.step() > 0 && value >= 0,
                p.regression() ? absl::StrFormat("%.6g", value) : Percent(value, 2))};
}

// The values by which people judge a run, in any of its states. Each name says what the value
// covers, because the curves and tables below have others.
std::vector<std::pair<std::string, std::string>> Headline(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  const v1::JobResult& r = job.result();
  const bool begun = p.step() > 0, done = job.has_result();
  // Without workers the coordinator reports zeros, which say nothing about the run.
  const bool measured = begun && (done || p.samples_per_second() > 0);
  std::vector<std::pair<std::string, std::string>> facts = {{"State", StateName(job.state())}};
  for (const std::string& name : LoggedNamesOf(p))
    facts.emplace_back(absl::StrCat(name, ", last logged"), LoggedText(LoggedValue(p, name)));
  if (!RunsScript(job)) {
    facts.push_back(TestFact(job));
    facts.emplace_back(
        done ? absl::StrCat("Training loss, last ", EpochWord(job)) : "Training loss, latest step",
        OrUnknown(begun, absl::StrFormat("%.4f", p.loss())));
  }
  const double rate = Throughput(job, done ? r.samples_per_second() : p.samples_per_second());
  facts.emplace_back(absl::StrCat(CountsSteps(job) ? "Steps/s" : "Samples/s",
                                  done ? ", whole run" : ", latest steps"),
                     OrUnknown(begun, CountsSteps(job) ? StepRateText(rate)
                                                       : Grouped(absl::StrFormat("%.0f", rate))));
  facts.emplace_back(
      RunsDdp(job) ? "Waiting for others, whole run" : "Waiting for partners, whole run",
      OrUnknown(measured, Percent(done ? ExposedRatio(r) : ExposedRatio(p))));
  if (p.has_total_speed_use())
    facts.emplace_back("Summed speed used, whole run",
                       Percent(p.total_speed_use().used_ratio(), 0));
  if (p.evaluation_ratio() > 0)
    facts.emplace_back("Evaluation, outside the steps", Percent(p.evaluation_ratio()));
  for (auto [name, value] : DdpFacts(job, absl::Now())) {
    name[0] = absl::ascii_toupper(static_cast<unsigned char>(name[0]));
    facts.emplace_back(name, value);
  }
  if (RunsDdp(job)) {
    facts.emplace_back(
        "Steps",
        absl::StrCat(p.step(), HasKnownLength(job) ? absl::StrCat(" of ", p.total_steps()) : ""));
  } else {
    facts.emplace_back(
        EpochTitle({&job, 1}) == "ROUND" ? "Rounds" : "Epochs",
        OrUnknown(begun, absl::StrFormat("%.4g of %d", p.epoch(), p.total_epochs())));
  }
  if (job.has_started() && job.has_finished()) {
    facts.emplace_back("Time, start to end", ShortDuration(SecondsIn(job, job.finished())));
  } else if (!IsFinal(job.state()) && HasKnownLength(job)) {
    facts.emplace_back("Time left",
                       OrUnknown(begun && p.eta_seconds() >= 0, ShortDuration(p.eta_seconds())));
  }
  return facts;
}

void AddCourseOfJob(const JobReport& report, const std::vector<Chart::Mark>& events, Page& page) {
  const std::vector<Chart> charts = TrainingCharts(report.job, report.history, events);
  page.Heading("Training curves");
  if (charts.empty()) {
    page.Paragraph(
        IsFinal(report.job.state())
            ? "No data: the job ended before its first step, or its coordinator kept no history."
            : "The job has not finished a step yet.");
    return;
  }
  std::string text = "Each point summarises an interval. Shaded: the range over the workers.";
  if (report.history.points_size() == 0)
    text = "One point per epoch, because the coordinator kept no history of this job.";
  if (!events.empty())
    absl::StrAppend(&text, " Dotted lines: events, numbered as in the list below.");
  page.Paragraph(text);
  page.Charts(charts);
}

void AddMachines(const v1::JobProgress& progress, Page& page) {
  if (!progress.has_total_speed_use()) return;
  const v1::SpeedUse& use = progress.total_speed_use();
  page.Heading("Use of the machines");
  const std::string reason = HeldBackBy(use);
  page.Paragraph(absl::StrCat("Over the whole run, the job used ", Percent(use.used_ratio(), 0),
                              " of its machines' summed speed.",
                              reason.empty() ? "" : absl::StrCat(" ", reason, ".")));
  Rows rows = {{"Worker", "Samples of a step", "Speed, of the fastest", "Used"}};
  for (const v1::SpeedUse::Machine& machine : use.machines()) {
    rows.push_back({machine.worker_id()});
    rows.back().append_range(MachineCells(use, machine.worker_id()));
  }
  page.Table(rows);
}

void AddStragglers(const JobReport& report, const std::vector<Chart::Mark>& events, Page& page) {
  const std::optional<Chart> chart = StragglerChart(report.job, report.history, events);
  if (!chart) return;
  page.Heading("Stragglers");
  std::vector<std::string> slow;
  for (const v1::JobEvent& event : report.job.events()) {
    const std::string& id = event.worker_id();
    if (event.reason() == "Straggler" && !id.empty() && std::ranges::count(slow, id) == 0)
      slow.push_back(id);
  }
  std::string text = slow.empty() ? "The events name no straggler."
                                  : absl::StrCat("Stragglers in the events: ", Listed(slow), ".");
  if (const uint32_t left = report.history.workers_left_out(); left > 0)
    absl::StrAppend(&text, " ", left, " faster workers are not shown.");
  page.Paragraph(text);
  page.Charts({*chart});
}

void AddEvents(const v1::Job& job, const std::vector<std::string>& labels, Page& page) {
  if (job.events_size() == 0) return;
  page.Heading("Events");
  std::vector<std::vector<std::string>> rows = {
      {"", "After", "Time (UTC)", "Event", "Worker", "What happened"}};
  for (int i = 0; i < job.events_size(); ++i) {
    const v1::JobEvent& event = job.events(i);
    const double after = SecondsIn(job, event.time());
    rows.push_back({labels[static_cast<size_t>(i)],
                    job.has_started() && after >= 0 ? ShortDuration(after) : "",
                    Moment("%H:%M:%S", event.time()), event.reason(), event.worker_id(),
                    event.message()});
  }
  page.Table(rows, /*words=*/true);
}

void AddWorkers(v1::Job job, Page& page) {
  if (job.workers_size() == 0) return;
  const std::string selection = KeepWorstWorkers(&job);
  Rows rows = ColumnsOf(MemberTable(job, /*wide=*/true),
                        {"NAME", "RANK", "STATE", "STEP", "LOSS", "SAMPLES/S", "STEPS/S", "EXPOSED",
                         "RING-WAIT", "SKIPPED", "HOST", "TRANSPORT", "DEVICE"});
  const std::map<std::string, const char*> titles = {
      {"NAME", "Worker"},
      {"RANK", "Rank"},
      {"STATE", "State"},
      {"STEP", "Steps"},
      {"LOSS", "Loss"},
      {"SAMPLES/S", "Samples/s"},
      {"STEPS/S", "Steps/s"},
      {"EXPOSED", RunsDdp(job) ? "Waited for others" : "Waited for partners"},
      {"RING-WAIT", "Waited for samples"},
      {"SKIPPED", "Exchanges skipped"},
      {"HOST", "Host"},
      {"TRANSPORT", "Transport"},
      {"DEVICE", "Device"}};
  for (std::string& title : rows[0]) title = titles.at(title);
  for (std::vector<std::string>& row : rows) {
    for (std::string& cell : row) cell = OrUnknown(!cell.empty(), cell);
  }
  page.Heading("Workers");
  page.Paragraph("Each worker's own figures, from its latest report.");
  if (!selection.empty()) page.Paragraph(absl::StrCat(selection, "."));
  page.Table(rows);
  for (const v1::WorkerStatus& worker : job.workers()) {
    if (!worker.reason().empty())
      page.Paragraph(absl::StrCat(worker.worker_id(), ": ", worker.reason()));
  }
}

// The curves for those who want to read or copy values.
void AddNumbers(const JobReport& report, Page& page) {
  JobMetrics metrics = MetricsOf(report.job, report.history);
  if (metrics.points.empty()) return;
  const size_t every = (metrics.points.size() + kMostCurveRows - 1) / kMostCurveRows;
  std::vector<JobMetrics::Point> some;
  for (size_t i = (metrics.points.size() - 1) % every; i < metrics.points.size(); i += every)
    some.push_back(metrics.points[i]);
  for (JobMetrics::Point& point : some) point.step = point.steps_run;
  metrics.points = std::move(some);
  page.FoldedTable("Chart data", MetricsTable(metrics));
}

void AddOutcome(const v1::Job& job, Page& page) {
  if (!job.has_result()) return;
  page.Heading("Result");
  Rows rows = {{"What", "Value"}};
  for (const auto& [name, value] : SummaryRows(job)) rows.push_back({name, value});
  page.Table(rows, /*words=*/true);
  if (const std::optional<Chart> phases = PhaseChart(job.result())) page.Charts({*phases});
  if (const Rows confusion = ConfusionTable(job.result()); !confusion.empty()) {
    page.Heading("Confusion matrix");
    page.Paragraph("Test samples by their true class, and in the columns by the model's answer.");
    page.Table(confusion);
  }
}

}  // namespace

std::string ReportToHtml(const JobReport& report) {
  const v1::Job& job = report.job;
  const std::vector<std::string> labels = LabelsOf(job);
  const std::vector<Chart::Mark> events = Marked(job, labels);
  Page page(job.spec().name());
  page.Paragraph(Introduction(job));
  if (!job.reason().empty()) page.Paragraph(job.reason());
  page.Facts(Headline(job));
  AddCourseOfJob(report, events, page);
  AddNumbers(report, page);
  AddMachines(job.progress(), page);
  AddStragglers(report, events, page);
  AddOutcome(job, page);
  AddEvents(job, labels, page);
  AddWorkers(job, page);
  page.Heading("Settings");
  const JobSpec spec = WithoutEnvValues(FromProto(job.spec()));
  page.Code(JsonToYaml(WithoutIdleDdpFields(spec, JobFileDocument(spec))));
  page.Paragraph(report.origin);
  return page.Html();
}

}  // namespace gg
