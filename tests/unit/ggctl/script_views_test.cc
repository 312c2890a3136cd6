// SPDX-License-Identifier: Apache-2.0
//
// What the views of ggctl show of a script job.
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "ggctl/client/follow.h"
#include "ggctl/compare/compare_html.h"
#include "ggctl/compare/compare_text.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/job_report.h"
#include "ggctl/output/views/tensorboard.h"
#include "ggctl/screens/top_screen.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/codec/job_spec_codec.h"
#include "tests/unit/ggctl/fake_job_service.h"
#include "tests/unit/ggctl/job_history.h"
#include "tests/unit/ggctl/report_charts.h"
#include "tests/unit/ggctl/two_methods.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

// It logs no loss and draws its own batches: 2.5 steps per second on each of two workers.
v1::Job AsScriptJob(v1::Job job) {
  v1::ScriptSpec& script = *job.mutable_spec()->mutable_script();
  for (const char* word : {"python", "my train.py"}) script.add_command(word);
  (*script.mutable_env())["HF_TOKEN"] = "hf_4711";
  job.add_conditions()->set_type("CountsSteps");
  v1::JobProgress& progress = *job.mutable_progress();
  progress.set_loss(std::nan(""));
  progress.set_test_accuracy(-1);
  progress.set_samples_per_second(5);
  (*progress.mutable_logged())["reward"] = -3.5;
  (*progress.mutable_logged())["val_loss"] = 1.25;
  if (!job.has_result()) return job;
  v1::JobResult& result = *job.mutable_result();
  result.set_test_accuracy(-1);
  result.set_test_loss(-1);
  result.set_samples_per_second(5);
  result.clear_replica_accuracy();
  result.clear_train_loss();
  *result.mutable_logged() = progress.logged();
  return job;
}

v1::JobHistory ScriptHistory() {
  v1::JobHistory history = SmallHistory(2, 3);
  for (v1::HistoryPoint& point : *history.mutable_points()) {
    point.set_loss(std::nan(""));
    point.set_samples_per_second(5);
    (*point.mutable_logged())["reward"] = -3.5;
    (*point.mutable_logged())["step"] = 7;
  }
  return history;
}

auto NothingOfTheEngine() {
  return AllOf(Not(HasSubstr("ccuracy")), Not(HasSubstr("ACCURACY")), Not(HasSubstr("sample ring")),
               Not(HasSubstr("RING")), Not(HasSubstr("amples/s")), Not(HasSubstr("hf_4711")));
}

TEST(ScriptViewsTest, ProgressLine) {
  EXPECT_THAT(RenderLine(AsScriptJob(RunningJob("gpt"))),
              HasSubstr("step 421/938  val_loss 1.25  reward -3.5  2.5 steps/s  exposed"));
}

TEST(ScriptViewsTest, Summary) {
  EXPECT_THAT(Summary(AsScriptJob(FinishedJob("gpt"))),
              AllOf(HasSubstr("python 'my train.py'"), HasSubstr("val_loss       1.25"),
                    HasSubstr("2.5 steps/s"), NothingOfTheEngine()));
}

TEST(ScriptViewsTest, SummaryRepeatsWhatTheChecksFound) {
  v1::Job job = AsScriptJob(FinishedJob("gpt"));
  v1::JobEvent& event = *job.add_events();
  event.set_message("it mixed little");
  EXPECT_THAT(Summary(job), Not(HasSubstr("it mixed little")));
  event.set_reason("ScriptWarning");
  EXPECT_THAT(Summary(job), HasSubstr("warning        it mixed little"));
}

TEST(ScriptViewsTest, Tables) {
  const v1::Job job = AsScriptJob(RunningJob("gpt"));
  EXPECT_EQ(ColumnsOf(JobTable({job, RunningJob("lenet")}, true), {"LOSS", "SAMPLES/S", "LOGGED"}),
            (Rows{{"LOSS", "SAMPLES/S", "LOGGED"},
                  {"", "2.5(steps)", "val_loss=1.25,reward=-3.5"},
                  {"0.3241", "5120", ""}}));
  EXPECT_THAT(MemberTable(job, false)[0], AllOf(Contains("STEPS/S"), Not(Contains("RING-WAIT"))));
  std::vector<v1::WorkerStatus> workers(2);
  EXPECT_THAT(WorkerTable(workers, false)[0], Not(Contains("SCRIPTS")));
  workers[1].set_runs_scripts(true);
  EXPECT_EQ(ColumnsOf(WorkerTable(workers, false), {"SCRIPTS"}),
            (Rows{{"SCRIPTS"}, {"no"}, {"yes"}}));
}

TEST(ScriptViewsTest, Top) {
  TopScreen screen("gpt");
  TopData data;
  data.name = "gpt";
  data.job = AsScriptJob(RunningJob("gpt"));
  data.history = ScriptHistory();
  screen.Update(data);
  EXPECT_THAT(
      absl::StrJoin(screen.Draw({.utf8 = false}), "\n"),
      AllOf(HasSubstr("command     python 'my train.py'"), HasSubstr("reward      === -3.5"),
            HasSubstr("steps/s     === 2.5"), NothingOfTheEngine()));
}

TEST(ScriptViewsTest, Metrics) {
  JobMetrics metrics = MetricsOf(AsScriptJob(RunningJob("gpt")), ScriptHistory());
  EXPECT_THAT(MetricsToCsv(metrics), NothingOfTheEngine());
  EXPECT_THAT(MetricsToEvents(metrics),
              AllOf(HasSubstr("script/reward"), HasSubstr("script/step")));
  ASSERT_TRUE(KeepMetrics({"loss", "reward", "logged/step", "steps_per_second"}, &metrics).ok());
  EXPECT_THAT(MetricsToCsv(metrics), HasSubstr(",50,,-3.5,7,2.5\n"));
  metrics.metrics[0].name = "=a,b";
  EXPECT_THAT(MetricsToCsv(metrics), HasSubstr("time,step,\"'=a,b\","));
}

TEST(ScriptViewsTest, Report) {
  JobReport report;
  report.job = AsScriptJob(FinishedJob("gpt"));
  report.history = ScriptHistory();
  const std::string html = ReportToHtml(report);
  EXPECT_THAT(WithoutRenderer(html),
              AllOf(HasSubstr("my train.py"), HasSubstr("HF_TOKEN"), NothingOfTheEngine()));
  EXPECT_TRUE(ChartsIn(html).contains("reward"));
  EXPECT_FALSE(ChartsIn(html).contains("Training loss"));
}

TEST(ScriptViewsTest, ComparisonRanksByValidationLossElseLoss) {
  Comparison comparison = TwoMethods();
  for (ComparedRun& run : comparison.runs) {
    v1::Job& job = run.outcome.job;
    job = AsScriptJob(job);
    auto& logged = *job.mutable_result()->mutable_logged();
    logged["val_loss"] = run.item == 0 ? 2 : 1;
    logged["loss"] = 9;
    job.mutable_result()->add_train_loss(run.item == 0 ? 3 : 4);
  }
  comparison.spec.script = FromProto(comparison.runs[0].outcome.job.spec()).script;
  comparison.specs.assign(2, comparison.spec);
  const Rows rows = ComparisonTable(comparison);
  EXPECT_THAT(rows[0], ElementsAre("ALGORITHM", "RUNS", "loss", "val_loss", "reward", "STEPS/S",
                                   "MESSAGES/STEP", "BYTES/STEP", "EXPOSED", "DISTANCE"));
  EXPECT_EQ(ColumnsOf(rows, {"loss", "val_loss"}),
            (Rows{{"loss", "val_loss"}, {"4", "1"}, {"3+-0", "2+-0"}}));
  const auto json = ComparisonToJson(comparison);
  EXPECT_EQ(json["ranked_by"], "val_loss");
  EXPECT_EQ(json["ranking"][1], "gossip-grad");
  EXPECT_EQ(json["summary"][0]["logged"]["reward"]["mean"], -3.5);
  EXPECT_THAT(json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace),
              Not(HasSubstr("hf_4711")));
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_TRUE(ChartsIn(html).contains("val_loss against wall time"));
  EXPECT_THAT(WithoutRenderer(html), AllOf(Not(HasSubstr("ccuracy")), Not(HasSubstr("hf_4711"))));

  for (ComparedRun& run : comparison.runs)
    run.outcome.job.mutable_result()->mutable_logged()->erase("val_loss");
  EXPECT_EQ(RankedBy(comparison), "loss");
  EXPECT_THAT(RankedItems(comparison), ElementsAre(0, 1));
}

}  // namespace
}  // namespace gg
