// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "telemetry/prometheus_sink.h"
#include "tests/support/fake_clock.h"

namespace gg::metrics_relay_test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

// Returns the lines that begin with `prefix`, without it.
std::vector<std::string> LinesAfter(absl::string_view prefix, const std::string& page) {
  std::vector<std::string> lines;
  for (absl::string_view line : absl::StrSplit(page, '\n')) {
    if (absl::ConsumePrefix(&line, prefix)) lines.emplace_back(line);
  }
  return lines;
}

std::vector<std::string> Relayed(const std::string& encoded) {
  const WorkerMetricsReport report = {"w0", "new", "old", encoded};
  const auto coordinator = PrometheusSink::Make(MetricSide::kCoordinator);
  return LinesAfter("gossipgrad_relayed_", coordinator->Text({report}));
}

TEST(MetricsRelay, EverySeriesArrivesWithItsValue) {
  const auto worker = PrometheusSink::Make(MetricSide::kWorker, "w0");
  for (const char* job : {"old", "new"}) {
    worker->BeginJob(job);
    worker->Add(CounterId::kStepPhaseSeconds, 1.0 / 3, "mix");
    worker->Observe(HistogramId::kStepDuration, 0.2);
    worker->Set(GaugeId::kLoss, std::numeric_limits<double>::quiet_NaN());
    worker->Set(GaugeId::kScriptValue, -std::numeric_limits<double>::infinity(), R"(a"b\ü)");
  }
  const std::string page = worker->Text();
  const std::vector<std::string> own = LinesAfter("gossipgrad_", page);
  const std::vector<std::string> relayed = Relayed(worker->Report());
  EXPECT_EQ(relayed.size(), own.size() + LinesAfter("process_", page).size());
  for (const std::string& line : own) {
    if (absl::StartsWith(line, "build_info")) continue;  // It gains the label `worker`.
    EXPECT_THAT(relayed, Contains(line));
  }
}

TEST(MetricsRelay, AnEndedJobLeavesTheReportsButWaitsForAScrape) {
  FakeClock clock;
  const auto worker = PrometheusSink::Make(MetricSide::kWorker, "w0", clock);
  worker->BeginJob("new");
  worker->EndJob();
  EXPECT_THAT(worker->Report(), HasSubstr("steps_total"));
  clock.Advance(kSeriesOutliveJob);
  EXPECT_THAT(worker->Report(), Not(HasSubstr("steps_total")));
  EXPECT_THAT(worker->Text(), HasSubstr("steps_total"));
  worker->BeginJob("new");
  EXPECT_THAT(worker->Report(), HasSubstr("steps_total"));
}

TEST(MetricsRelay, MalformedAndForeignReportsGiveNothing) {
  for (const char* report : {"", "[]", "7", R"({"new":[1]})", R"({"another":{"loss":[[[],1]]}})",
                             R"({"":{"loss":[[[],1]]}})", R"({"":{"store_bytes":[[[],1]]}})",
                             "{\"new\":{\"script_value\":[[[\"\xff\"],1]]}}"}) {
    EXPECT_THAT(Relayed(report), IsEmpty()) << report;
  }
  const size_t depth = kMaxMetricsReportBytes / 2;
  EXPECT_THAT(Relayed(absl::StrCat(R"({"new":{"step_duration_seconds":[[[],1,)",
                                   std::string(depth, '['), std::string(depth, ']'), ",[]]]}}")),
              IsEmpty());
}

TEST(MetricsRelay, InvalidSeriesAreSkipped) {
  EXPECT_THAT(Relayed(absl::StrCat(R"({"new": {
      "of_a_later_release": [[[], 1]],
      "epoch": 3,
      "loss": [7, [], [[]], [[], null], [[], "x"], [["extra"], 1], [[], 2], [[], 3]],
      "steps_total": [[[], -1], [[], "nan"]],
      "nonfinite_total": [[["unlisted"], 1], [[5], 1]],
      "gossip_exchange_duration_seconds": [
          [[], 1],
          [[], 1, [1, 2, 3, 4], [1, 1, 1, 1, 1]],
          [[], 1, [0.001, 0.01, 0.1, 1], [1, 1, 1, 1]],
          [[], 1, [0.001, 0.01, 0.1, 1], [1, 1, 1, 1, -1]],
          [[], 1, [0.001, 0.01, 0.1, 1], [2, 1, 1, 1, 1]]],
      "script_value": [[["a\u0000"], 1], [[")",
                                   std::string(257, 'x'), R"("], 1]]}})")),
              ElementsAre(R"(loss{train_job="new",worker="w0"} 2)"));
}

TEST(MetricsRelay, TheSeriesOfAWorkerAreBounded) {
  const auto worker = PrometheusSink::Make(MetricSide::kWorker, "w0");
  worker->BeginJob("new");
  for (int i = 0; i < 1000; ++i) worker->Set(GaugeId::kScriptValue, 1, absl::StrCat(i));
  EXPECT_EQ(Relayed(worker->Report()).size(), kMaxRelayedSeriesPerWorker);
}

}  // namespace
}  // namespace gg::metrics_relay_test
