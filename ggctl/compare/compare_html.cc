// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/compare_html.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "core/spec/model_rules.h"
#include "ggctl/compare/compare_text.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/report/chart.h"
#include "ggctl/report/page.h"
#include "proto/json/documents.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();

double Epoch(const v1::EpochPoint& p) {
  return p.epoch();
}
double Seconds(const v1::EpochPoint& p) {
  return p.train_seconds();
}
double SentBytes(const v1::EpochPoint& p) {
  return p.sent_bytes();
}
double Loss(const v1::EpochPoint& p) {
  return p.train_loss();
}
double Accuracy(const v1::EpochPoint& p) {
  return p.test_accuracy() >= 0 ? p.test_accuracy() : kUnknown;
}
double EpochTestLoss(const v1::EpochPoint& p) {
  return p.has_test_loss() ? p.test_loss() : kUnknown;
}
double Distance(const v1::EpochPoint& p) {
  return p.consensus_distance() >= 0 ? p.consensus_distance() : kUnknown;
}

struct Along {
  const char* title;
  const char* against;  // as in Chart
  double (*value)(const v1::EpochPoint&);
};

// Shares and logged numbers have a linear axis, all other values a logarithmic one.
struct CurveSpec {
  const char* title;
  const char* unit;
  PointValue value;
  bool percent = false;
  bool linear = false;  // a logged number may be zero or negative
};

Chart::Line LineThrough(const std::vector<std::pair<double, double>>& points) {
  Chart::Line line;
  for (const auto& [x, y] : points) {
    if (!std::isfinite(x)) continue;
    line.x.push_back(x);
    line.y.push_back(y);
  }
  return line;
}

std::string EpochWordOf(const Comparison& comparison) {
  for (const ComparedRun& run : comparison.runs) {
    if (run.outcome.job.has_result()) return EpochWord(run.outcome.job);
  }
  return "epoch";
}

Chart CurveChart(const Comparison& comparison, const CurveSpec& curve, Along along) {
  if (absl::string_view(along.against) == "epoch" && EpochWordOf(comparison) == "round")
    along = {"rounds", "round", Epoch};
  Chart chart = {.title = absl::StrCat(curve.title, " against ", along.title),
                 .unit = curve.unit,
                 .against = along.against,
                 .percent = curve.percent,
                 .log = !curve.percent && !curve.linear};
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    const ItemCurves curves = CurvesOf(comparison, i, along.value, curve.value);
    const Chart::Line mean = LineThrough(curves.mean);
    chart.series.push_back({.name = comparison.items[i].label, .y = mean.y, .x = mean.x});
    if (curves.each.size() < 2) continue;
    for (const auto& seed : curves.each) chart.series.back().faint.push_back(LineThrough(seed));
  }
  return chart;
}

constexpr Along kAlongEpochs = {"epochs", "epoch", Epoch};
constexpr Along kAlongAll[] = {
    kAlongEpochs, {"wall time", "training", Seconds}, {"bytes", "bytes", SentBytes}};

// The losses against every axis, the other numbers against epochs.
std::vector<Chart> LoggedCharts(const Comparison& comparison) {
  std::vector<Chart> charts;
  for (const std::string& name : LoggedInRuns(comparison)) {
    const CurveSpec curve = {.title = name.c_str(),
                             .unit = "logged value",
                             .value = [&](const v1::EpochPoint& p) { return LoggedValue(p, name); },
                             .linear = true};
    for (const Along& along : kAlongAll) {
      charts.push_back(CurveChart(comparison, curve, along));
      if (name != "loss" && name != "val_loss") break;
    }
  }
  return charts;
}

std::vector<Chart> EngineCharts(const Comparison& comparison) {
  const CurveSpec test_loss = {"Test loss", "loss", EpochTestLoss};
  const CurveSpec accuracy = {"Test accuracy", "accuracy", Accuracy, true};
  const bool regression =
      std::any_of(comparison.runs.begin(), comparison.runs.end(),
                  [](const ComparedRun& run) { return run.outcome.job.progress().regression(); });
  std::vector<Chart> charts;
  for (const Along& along : kAlongAll) {
    charts.push_back(CurveChart(comparison, {"Training loss", "loss", Loss}, along));
    charts.push_back(CurveChart(comparison, regression ? test_loss : accuracy, along));
  }
  if (!regression) charts.push_back(CurveChart(comparison, test_loss, kAlongEpochs));
  return charts;
}

std::vector<Chart> ComparisonCharts(const Comparison& comparison) {
  std::vector<Chart> charts =
      comparison.spec.runs_script() ? LoggedCharts(comparison) : EngineCharts(comparison);
  charts.push_back(
      CurveChart(comparison, {"Consensus distance", "distance", Distance}, kAlongEpochs));
  charts.push_back({.title = "Exposed communication: share of step time spent waiting for partners",
                    .kind = "bars",
                    .percent = true});
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    const SeedSpread share = Summarize(comparison, i).exposed;
    const double mean = share.count > 0 ? share.mean : kUnknown;
    charts.back().series.push_back(
        {comparison.items[i].label, {mean}, {mean - share.deviation}, {mean + share.deviation}});
  }
  return charts;
}

// A table for programs as one for people.
Rows ForReaders(Rows rows) {
  for (auto& row : rows) {
    for (std::string& cell : row)
      cell = cell.empty() ? "\u2013" : Grouped(absl::StrReplaceAll(cell, {{"+-", " \u00b1 "}}));
  }
  return rows;
}

std::string Facts(const Comparison& comparison) {
  const JobSpec& spec = comparison.spec;
  return absl::StrCat(
      spec.runs_script() ? ScriptCommandText(spec.script.command) : ModelLabel(spec.model), ", ",
      spec.workers.max, spec.workers.max == 1 ? " worker" : " workers",
      spec.runs_script() ? "" : absl::StrCat(", batches of ", spec.train.batch_size), ", ",
      comparison.seeds, comparison.seeds == 1 ? " seed" : " seeds", " from ", spec.train.seed,
      "; all methods use the same model, data, seeds and learning rates",
      DepartureTable(comparison).empty()
          ? "."
          : ", except as listed under \u201cPer-method settings\u201d.");
}

// A rate or optimizer of one item alone must not look like the doing of its method.
void AddDepartures(const Comparison& comparison, Page& page) {
  Rows rows = DepartureTable(comparison);
  if (rows.empty()) return;
  rows[0] = {"Method", "Field", "Method's value", "Job's value"};
  page.Heading("Per-method settings");
  page.Table(rows, /*words=*/true);
}

// The head of ComparisonTable, in words.
void RenameColumns(const Comparison& comparison, std::vector<std::string>* head) {
  const std::string target = absl::StrFormat("%g%%", comparison.target * 100);
  std::vector<std::string> titles = {"Method", "Runs"};
  if (comparison.spec.runs_script()) {
    for (std::string& name : LoggedInRuns(comparison)) titles.push_back(std::move(name));
  } else {
    titles.insert(titles.end(),
                  {"Final accuracy", "Final test loss", absl::StrCat("Epochs to ", target),
                   absl::StrCat("Seconds to ", target)});
  }
  const bool steps = (*head)[titles.size()] == "STEPS/S";
  titles.insert(titles.end(), {steps ? "Steps/s" : "Samples/s", "Messages per step",
                               "Bytes per step", "Exposed", "Consensus distance"});
  *head = std::move(titles);
}

std::string FinalFiguresNote(const Comparison& comparison) {
  if (!comparison.spec.runs_script()) {
    return "Final accuracy and loss: the averaged model (easgd: the centre) on the whole test set.";
  }
  const std::string by = RankedBy(comparison);
  return absl::StrCat(
      "Logged numbers: the last value, mean over the workers; loss: the mean of the last ",
      EpochWordOf(comparison), ".",
      by.empty() ? "" : absl::StrCat(" The method with the lowest ", by, " comes first."));
}

void AddCourse(const Comparison& comparison, Page& page) {
  page.Paragraph(absl::StrCat(
      comparison.seeds > 1 ? "Bold: mean over the seeds. Thin: one seed. " : "",
      comparison.spec.runs_script()
          ? absl::StrCat("Logged numbers are means over each ", EpochWordOf(comparison),
                         " and over the workers.")
          : "Test figures in the curves are those of the replicas "
            "(easgd: the centre) on the workers' slices of the test set.",
      " The distance is estimated from the distances that workers measure when they exchange."));
  page.Charts(ComparisonCharts(comparison));
}

}  // namespace

std::string ComparisonToHtml(const Comparison& comparison) {
  Page page(absl::StrCat("Comparison of methods: ", comparison.spec.name));
  page.Paragraph(Facts(comparison));
  if (std::string text = InterruptedText(comparison); !text.empty()) {
    text.front() = absl::ascii_toupper(static_cast<unsigned char>(text.front()));
    page.Paragraph(absl::StrCat(text, "."));
  }
  page.Heading("Results");
  Rows rows = ComparisonTable(comparison);
  RenameColumns(comparison, &rows.front());
  // The labels are the user's own text and stay as they are.
  Rows shown = ForReaders(rows);
  for (size_t i = 0; i < rows.size(); ++i) shown[i][0] = rows[i][0];
  shown[0] = rows[0];  // so do the names of logged numbers
  page.Table(shown);
  page.Paragraph(
      "Mean \u00b1 standard deviation over the seeds that succeeded. " +
      FinalFiguresNote(comparison) +
      " Messages and bytes: parameters or "
      "gradients exchanged, per worker. Exposed: share of step time spent waiting for partners, "
      "excluding the sample ring. Consensus distance: root mean square distance of the replicas "
      "from their mean (easgd: from the centre), before the final average.");
  AddDepartures(comparison, page);
  if (Rows ring = RingTable(comparison); !ring.empty()) {
    page.Heading("Sample ring");
    ring[0] = {"Method", "Messages per step", "Bytes per step", "Waited"};
    Rows shown_ring = ForReaders(ring);
    for (size_t i = 0; i < ring.size(); ++i) shown_ring[i][0] = ring[i][0];
    page.Table(shown_ring);
    page.Paragraph(
        "Samples passed between workers, per worker; not included in the exchange figures above. "
        "Waited: share of step time spent waiting for neighbours.");
  }
  if (Rows failures = FailureTable(comparison); !failures.empty()) {
    page.Heading("Runs that failed");
    failures[0] = {"Method", "Seed", "State", "Reason"};
    page.Table(failures, /*words=*/true);
  }
  page.Heading("Training curves");
  if (!comparison.any_succeeded()) {
    page.Paragraph("No run succeeded, so there are no curves to draw.");
  } else {
    AddCourse(comparison, page);
  }
  page.Heading("Job");
  page.Paragraph(
      "Settings shared by all methods; each method also sets exchange.algorithm and the settings "
      "after its name.");
  page.Code(JsonToYaml(JobFileDocument(WithoutEnvValues(comparison.spec))));
  return page.Html();
}

}  // namespace gg
