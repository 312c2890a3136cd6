// SPDX-License-Identifier: Apache-2.0
// A job as a page, in all the states in which people ask for one.
#include "ggctl/output/views/job_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <unistd.h>

#include <cmath>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>

#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/worker_pace.h"
#include "tests/unit/ggctl/job_history.h"
#include "tests/unit/ggctl/report_charts.h"
#include "tests/unit/ggctl/verbs_fixture.h"
#include "tests/unit/ggctl/xml.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

// Well-formed whatever is in it, without anything outside.
std::string Html(const v1::Job& job, const v1::JobHistory& history) {
  std::string html = ReportToHtml({job, history, "made for a test"});
  EXPECT_EQ(XmlProblem(html), "");
  html = WithoutRenderer(html);
  for (const char* outside : {"http:", "https:", "src=", "href=", "url(", "@import", "<script"})
    EXPECT_THAT(html, Not(HasSubstr(outside)));
  EXPECT_THAT(html, Not(HasSubstr("nan")));
  return html;
}

v1::JobEvent EventAt(int seconds, const char* type, const char* reason, const char* worker) {
  v1::JobEvent event;
  event.mutable_time()->set_seconds(1700000001 + seconds);
  event.set_type(type);
  event.set_reason(reason);
  event.set_worker_id(worker);
  event.set_message("it happened");
  return event;
}

TEST(JobReportTest, HasTheNumbersOfTheJob) {
  v1::Job job = FinishedJob("two");
  *job.add_events() = EventAt(20, "Warning", "Straggler", "worker-1");
  const std::string html = Html(job, SmallHistory(2, 6));
  for (const char* text :
       {"<h1>two</h1>", "<dd>Succeeded</dd>", "<dd>90.34%</dd>", "<dd>5000</dd>", "<dd>1m38s</dd>",
        "Stragglers in the events: worker-1.", "algorithm: gossip-grad", "made for a test",
        "<span class=\"part\">300</span>", "<td>5006</td>"}) {
    EXPECT_THAT(html, HasSubstr(text));
  }
  const nlohmann::json charts = ChartsIn(html);
  for (const char* title :
       {"Test accuracy of the replicas", "Throughput", "Distance between partners before mixing",
        "Staleness: age of the partner's model when mixed", "Step time, mean over the workers"}) {
    EXPECT_THAT(charts.at(title).at("series")[0].at("y"), SizeIs(6)) << title;
  }
  EXPECT_FALSE(charts.contains("Workers")) << "their number never changed";
  EXPECT_EQ(charts.at("Training loss").at("series")[0].at("high")[0], 3);
  EXPECT_EQ(charts.at("Waiting for others").at("series")[0].at("y")[0], 0.125);
  EXPECT_EQ(charts.at("Step time without waits").at("series")[1].at("y").dump(),
            "[null,3.0,3.0,3.0,3.0,3.0,3.0]");
  const nlohmann::json phase =
      charts.at("Training time by phase, mean over the workers").at("series")[0];
  EXPECT_EQ(phase.at("name"), "backward, 1m00s");
  EXPECT_EQ(phase.at("y")[0], 0.6666667);
}

TEST(JobReportTest, WhatHappenedIsMarkedInTheCurvesAndListed) {
  v1::Job job = FinishedJob("two");
  *job.add_events() = EventAt(20, "Warning", "WorkerLost", "worker-1");
  *job.add_events() = EventAt(45, "Normal", "WorkerJoined", "worker-2");
  *job.add_events() = EventAt(60, "Normal", "Succeeded", "");
  const std::string html = Html(job, SmallHistory(2, 6));
  const nlohmann::json marks = ChartsIn(html).at("Training loss").at("marks");
  ASSERT_THAT(marks, SizeIs(2));
  EXPECT_EQ(marks[0].at("label"), "1");
  EXPECT_NEAR(marks[0].at("x").get<double>(), 19.5, 0.5);
  EXPECT_EQ(marks[0].at("warning"), true);
  EXPECT_EQ(marks[1].at("warning"), false);
  EXPECT_THAT(html, HasSubstr("<td><span class=\"part\">1</span></td><td>19s</td>"
                              "<td>22:13:41</td><td>WorkerLost</td>"
                              "<td>worker-1</td><td>it happened</td>"));
  EXPECT_THAT(html, Not(HasSubstr("<span class=\"part\">3</span>"))) << "a good end needs no mark";
}

TEST(JobReportTest, AJobThatRunsShowsWhatItStillTakes) {
  const std::string html = Html(RunningJob("one"), SmallHistory(2, 3));
  EXPECT_THAT(html, AllOf(HasSubstr("<dt>Time left</dt><dd>1m12s</dd>"), HasSubstr("data-chart")));
  EXPECT_THAT(html, Not(HasSubstr("<h2>Result</h2>")));
}

TEST(JobReportTest, AJobThatNeverBeganIsAPageToo) {
  v1::Job job = RunningJob("one");
  job.set_state(v1::JOB_STATE_FAILED);
  job.set_reason("worker-0: /data/train is not there");
  job.clear_progress();
  job.clear_started();
  job.clear_workers();
  const std::string html = Html(job, {});
  EXPECT_THAT(
      html, AllOf(HasSubstr("worker-0: /data/train is not there"),
                  HasSubstr("the job ended before its first step"), Not(HasSubstr("data-chart"))));
}

TEST(JobReportTest, WithoutHistoryTheEpochsAreDrawn) {
  v1::Job job = FinishedJob("two");
  for (int epoch = 1; epoch <= 3; ++epoch) {
    v1::EpochPoint& point = *job.mutable_progress()->add_curve();
    point.set_epoch(static_cast<uint32_t>(epoch));
    point.set_step(static_cast<uint64_t>(epoch) * 100);
    point.set_train_seconds(epoch * 1.5);
    point.set_train_loss(1.0 / epoch);
    point.set_consensus_distance(0.25);
  }
  const std::string html = Html(job, {});
  EXPECT_THAT(html, AllOf(HasSubstr("One point per epoch"), HasSubstr(">Training loss:"),
                          HasSubstr(">Consensus distance: replicas from their mean:"),
                          Not(HasSubstr("<h2>Stragglers</h2>"))));
}

TEST(JobReportTest, OneWorkerHasNobodyToBeSlowerThan) {
  EXPECT_THAT(Html(FinishedJob("two"), SmallHistory(1, 6)), Not(HasSubstr("<h2>Stragglers</h2>")));
}

TEST(JobReportTest, ManyWorkersAndHostileNames) {
  v1::Job job = FinishedJob("<b>&\"two\"</b>");
  v1::JobHistory history = SmallHistory(64, 500);
  history.mutable_workers(0)->set_worker_id("<script>alert(1)</script>\x1b[31m\xff");
  history.set_workers_left_out(3);
  *job.add_events() = EventAt(20, "Warning", "<i>", "</svg>");
  const std::string html = Html(job, history);
  EXPECT_THAT(html, HasSubstr("3 faster workers are not shown"));
  EXPECT_LT(html.size(), 1000000u);
}

TEST(WorkerPaceTest, PartsOfAStepAreMeansOfThoseWhoWereThere) {
  v1::JobHistory history = SmallHistory(2, 2);
  history.mutable_workers(1)->set_step_seconds(1, -1);
  const std::vector<StepParts> parts = StepPartsOf(history);
  ASSERT_THAT(parts, SizeIs(2));
  EXPECT_NEAR(parts[0].compute, 0.019, 1e-6);
  EXPECT_NEAR(parts[1].compute, 0.009, 1e-6);
  EXPECT_NEAR(parts[1].data, 0.001, 1e-6);
  EXPECT_NEAR(parts[1].wait, 0.002, 1e-6);
  history.mutable_workers(0)->set_step_seconds(1, -1);
  EXPECT_TRUE(std::isnan(StepPartsOf(history)[1].compute));
}

class ReportVerbTest : public VerbsTest {};

TEST_F(ReportVerbTest, WritesAFileOrStandardOutput) {
  fake_.AddJob(FinishedJob("two"));
  fake_.history = SmallHistory(2, 3);
  EXPECT_EQ(Ggctl({"report", "job/two", "-o", "-"}), 0) << err();
  EXPECT_EQ(XmlProblem(out()), "");
  EXPECT_THAT(out(), HasSubstr("with: ggctl report two --server " + server_));
  const std::string file =
      ::testing::TempDir() + "/gg-report-" + std::to_string(getpid()) + ".html";
  EXPECT_EQ(Ggctl({"report", "two", "-o", file}), 0) << err();
  EXPECT_EQ(out(), "Wrote " + file + "\n");
  std::stringstream written;
  written << std::ifstream(file).rdbuf();
  EXPECT_THAT(written.str(), HasSubstr("3 points of its history"));
  std::remove(file.c_str());
}

TEST_F(ReportVerbTest, MistakesAreTold) {
  fake_.AddJob(FinishedJob("two"));
  EXPECT_EQ(Ggctl({"report", "tow"}), 4);
  EXPECT_THAT(err(), HasSubstr("did you mean \"two\"?"));
  EXPECT_EQ(Ggctl({"report", "two", "-o", "/nonexistent/report.html"}), 4);
  EXPECT_THAT(err(), HasSubstr("/nonexistent/report.html"));
}

TEST(JobReportTest, TheTestLossHasACurveOnlyWhereItIsReported) {
  v1::Job job = RunningJob("one");
  job.mutable_progress()->set_regression(true);
  v1::JobHistory history = SmallHistory(2, 3);
  EXPECT_THAT(Html(job, history), AllOf(Not(HasSubstr(">Test loss of the replicas:")),
                                        HasSubstr("Test loss, replicas</dt><dd>\u2013<")));
  history.mutable_points(1)->set_test_loss(0.75);
  history.mutable_points(2)->set_test_loss(0);
  job.mutable_progress()->set_test_loss(0.125);
  EXPECT_THAT(Html(job, history), AllOf(HasSubstr(">Test loss of the replicas:"),
                                        HasSubstr("Test loss, replicas</dt><dd>0.125<")));
  JobMetrics metrics = MetricsOf(job, history);
  ASSERT_TRUE(KeepMetrics({"test_loss"}, &metrics).ok());
  EXPECT_THAT(MetricsToCsv(metrics),
              AllOf(HasSubstr(",50,\n"), HasSubstr(",100,0.75\n"), HasSubstr(",150,0\n")));
}

TEST(JobReportTest, HeadlineFiguresSayWhatTheyCover) {
  v1::Job job = FinishedJob("two");
  EXPECT_THAT(Html(job, {}),
              AllOf(HasSubstr("Test accuracy, averaged model</dt><dd>90.34%<"),
                    HasSubstr("Training loss, last epoch<"), HasSubstr("Samples/s, whole run<")));
  job.mutable_result()->set_test_accuracy(-1);  // no final average
  EXPECT_THAT(Html(job, {}), HasSubstr("Test accuracy, replicas</dt><dd>88.10%<"));
  EXPECT_THAT(Html(RunningJob("one"), {}), AllOf(HasSubstr("Training loss, latest step<"),
                                                 HasSubstr("Samples/s, latest steps<")));
}

}  // namespace
}  // namespace gg
