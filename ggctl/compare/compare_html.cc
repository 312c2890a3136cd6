// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/compare_html.h"

#include <algorithm>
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
#include "ggctl/report/charts.h"
#include "ggctl/report/number_text.h"
#include "ggctl/report/page.h"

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

std::string SecondsText(double value) {
  return absl::StrCat(Plain(value), " s");
}
std::string BytesText(double value) {
  // Marks are round numbers: no zeros behind them.
  std::string text = Bytes(value);
  const size_t point = text.find('.'), space = text.find(' ');
  if (point == std::string::npos) return text;
  size_t end = space;
  while (text[end - 1] == '0') --end;
  if (end - 1 == point) --end;
  return text.erase(end, space - end);
}
std::string OneDecimal(double value) {
  return Percent(value);
}

struct Along {
  const char* title;  // "epochs"
  const char* name;
  PointValue value;
  ValueText text;
};

LineChart MakeChart(const Comparison& comparison, const char* what, const Along& along,
                    const char* y_name, const PointValue& y, ValueText y_text, Scale scale) {
  LineChart chart;
  chart.title = absl::StrCat(what, " against ", along.title);
  chart.x_name = along.name;
  chart.y_name = y_name;
  chart.x_text = along.text;
  chart.y_text = y_text;
  chart.y_scale = scale;
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    ItemCurves curves = CurvesOf(comparison, i, along.value, y);
    Series& series = chart.series.emplace_back();
    series.name = comparison.items[i].label;
    series.points = std::move(curves.mean);
    if (curves.each.size() > 1) series.faint = std::move(curves.each);
  }
  return chart;
}

std::vector<std::string> Figures(const Comparison& comparison) {
  const Along alongs[] = {{"epochs", "epochs", Epoch, Plain},
                          {"wall time", "seconds of training", Seconds, SecondsText},
                          {"bytes", "bytes sent by each worker", SentBytes, BytesText}};
  std::vector<std::string> figures;
  const bool regression =
      std::any_of(comparison.runs.begin(), comparison.runs.end(),
                  [](const ComparedRun& run) { return run.outcome.job.progress().regression(); });
  const auto add_test_loss = [&](const Along& along) {
    const LineChart chart =
        MakeChart(comparison, "Test loss", along, "loss", EpochTestLoss, Plain, Scale::kLog);
    figures.push_back(Draw(chart));
  };
  for (const Along& along : alongs) {
    figures.push_back(
        Draw(MakeChart(comparison, "Training loss", along, "loss", Loss, Plain, Scale::kLog)));
    if (regression) {
      add_test_loss(along);
    } else {
      figures.push_back(Draw(MakeChart(comparison, "Test accuracy", along, "accuracy", Accuracy,
                                       PercentText, Scale::kLinear)));
    }
  }
  if (!regression) add_test_loss(alongs[0]);
  figures.push_back(Draw(MakeChart(comparison, "Consensus distance", alongs[0], "distance",
                                   Distance, Plain, Scale::kLog)));
  BarChart exposed;
  exposed.title = "Exposed communication: share of step time spent waiting for partners";
  exposed.text = OneDecimal;
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    const SeedSpread share = Summarize(comparison, i).exposed;
    exposed.bars.push_back(
        {comparison.items[i].label, share.count > 0 ? share.mean : kUnknown, share.deviation});
  }
  figures.push_back(Draw(exposed));
  return figures;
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
  return absl::StrCat(ModelLabel(spec.model), ", ", spec.workers.max,
                      spec.workers.max == 1 ? " worker" : " workers", ", batches of ",
                      spec.train.batch_size, ", ", comparison.seeds,
                      comparison.seeds == 1 ? " seed" : " seeds", " from ", spec.train.seed,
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

constexpr absl::string_view kCourse =
    "Test figures in the curves are those of the replicas (easgd: the centre) on the workers' "
    "slices of the test set. The distance is estimated from the distances that workers measure "
    "when they exchange.";

void AddCourse(const Comparison& comparison, Page& page) {
  page.Paragraph(comparison.seeds > 1
                     ? absl::StrCat("Bold: mean over the seeds. Thin: one seed. ", kCourse)
                     : std::string(kCourse));
  page.Figures(Figures(comparison));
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
  const std::string target = absl::StrFormat("%g%%", comparison.target * 100);
  rows[0] = {"Method",
             "Runs",
             "Final accuracy",
             "Final test loss",
             absl::StrCat("Epochs to ", target),
             absl::StrCat("Seconds to ", target),
             "Samples/s",
             "Messages per step",
             "Bytes per step",
             "Exposed",
             "Consensus distance"};
  // The labels are the user's own text and stay as they are.
  Rows shown = ForReaders(rows);
  for (size_t i = 0; i < rows.size(); ++i) shown[i][0] = rows[i][0];
  page.Table(shown);
  page.Paragraph(
      "Mean \u00b1 standard deviation over the seeds that succeeded. Final accuracy and loss: the "
      "averaged model (easgd: the centre) on the whole test set. Messages and bytes: parameters or "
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
  page.Code(JsonToYaml(JobFileDocument(comparison.spec)));
  return page.Html();
}

}  // namespace gg
