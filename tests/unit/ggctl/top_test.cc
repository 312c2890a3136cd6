// SPDX-License-Identifier: Apache-2.0
// `ggctl top`: what it shows, and what its keys do. tests/cluster/test_top.py has it on a terminal.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <vector>

#include "core/utf8.h"
#include "ggctl/output/cells.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/partner_text.h"
#include "ggctl/screens/full_screen.h"
#include "ggctl/screens/top_screen.h"
#include "tests/unit/ggctl/job_history.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::StartsWith;

TEST(Cells, ACurveGoesFromItsLowestToItsHighest) {
  EXPECT_EQ(Sparkline({0, 1, 2, 3, 4, 5, 6, 7}, 20, true), "▁▂▃▄▅▆▇█");
  EXPECT_EQ(Sparkline({0, 1, 2, 3, 4, 5, 6, 7}, 20, false), "_.:-=+*#");
  EXPECT_EQ(Sparkline({0, 0, 7, 7}, 2, true), "▁█");
  EXPECT_EQ(Sparkline({1, std::nan(""), 2}, 20, false), "_ #");
  EXPECT_EQ(Sparkline({5, 5}, 20, false), "==");
  EXPECT_EQ(Sparkline({}, 20, true), "");
  EXPECT_EQ(Sparkline({1, 2}, 0, true), "");
}

TEST(Cells, PaddingCountsColumns) {
  EXPECT_EQ(Padded("█", 3), "█  ");
  EXPECT_EQ(Padded("a\x1b[1m", 3), "a?[");
  // Half of a wide character does not fit, an accent always does.
  EXPECT_EQ(Padded("日本", 3), "日 ");
  EXPECT_EQ(Padded("e\u0301a", 1), "e\u0301");
  EXPECT_EQ(Table({{"HOST", "RANK"}, {"日本", "0"}, {"Köln", "1"}}),
            "HOST  RANK\n日本  0\nKöln  1\n");
}

TEST(PartnerText, FollowsWhoSendsToWhom) {
  const std::vector<std::string> names = {"a", "b", "c", "d", "e"};
  EXPECT_EQ(PairsToText({{0, 2}, {2, 1}, {1, 0}, {3, 4}, {4, 3}}, names, false),
            "a > c > b > a, d <> e");
  EXPECT_EQ(PairsToText({{0, 1}, {2, 0}}, names, false), "c > a > b");
  EXPECT_EQ(PairsToText({{1, 0}, {0, 1}}, names, true), "b ⇄ a");
  EXPECT_EQ(PairsToText({}, names, true), "");
}

TEST(PartnerText, SaysWhyThereAreNone) {
  v1::Job job = RunningJob("one");
  EXPECT_EQ(PartnersNow(job, false), "step 421: worker-0 <> worker-1");
  job.mutable_tuning()->set_algorithm("sign-mean");
  EXPECT_THAT(PartnersNow(job, false), HasSubstr("tuned to sign-mean, which has no partners"));
  job.clear_tuning();
  job.mutable_spec()->mutable_exchange()->set_algorithm("allreduce");
  EXPECT_THAT(PartnersNow(job, false), HasSubstr("exchanges among all workers"));
  job.mutable_workers(1)->set_rank(-1);
  EXPECT_EQ(PartnersNow(job, false), "one worker has no partners");
}

TEST(Keys, SequencesOfOtherKeysAreNotEscAndLetters) {
  EXPECT_THAT(KeysOf("jk\x1b[A\x1b[B\x1bOA\rsq"),
              ElementsAre(Key::kDown, Key::kUp, Key::kUp, Key::kDown, Key::kUp, Key::kEnter,
                          Key::kSort, Key::kQuit));
  EXPECT_THAT(KeysOf("\x1b"), ElementsAre(Key::kBack));
  EXPECT_THAT(KeysOf("\x1b[1;5qx\x1b[6~\x1b[s\xc3\xa4"), IsEmpty());
}

TopData All(std::vector<v1::Job> jobs) {
  TopData data;
  for (size_t i = 0; i < jobs.size(); ++i)
    jobs[i].mutable_created()->set_seconds(1700000000 - static_cast<int64_t>(i));
  data.jobs = std::move(jobs);
  return data;
}

TopData One(const v1::Job& job, const v1::JobHistory& history) {
  TopData data;
  data.name = job.id();
  data.job = job;
  data.history = history;
  return data;
}

TopStyle Window(int width, int height) {
  TopStyle style;
  style.width = width;
  style.height = height;
  return style;
}

TEST(TopScreenTest, AJobIsChosenAndOpenedAndLeft) {
  TopScreen screen("");
  screen.Update(All({RunningJob("a"), FinishedJob("over"), RunningJob("b")}));
  EXPECT_THAT(screen.Draw(Window(100, 10)),
              AllOf(SizeIs(10), Contains(StartsWith("> a ")), Contains(StartsWith("  b ")),
                    Not(Contains(HasSubstr("over")))));
  EXPECT_TRUE(screen.Press(Key::kDown));
  EXPECT_TRUE(screen.Press(Key::kDown)) << "there is nothing below the last";
  EXPECT_THAT(screen.Draw(Window(100, 10)), Contains(StartsWith("> b ")));
  screen.Press(Key::kEnter);
  EXPECT_EQ(screen.job(), "j-b");
  // What was asked before the key comes late.
  screen.Update(All({RunningJob("a")}));
  EXPECT_THAT(screen.Draw(Window(100, 10))[0], HasSubstr("asking the coordinator"));
  screen.Update(One(RunningJob("b"), SmallHistory(2, 9)));
  EXPECT_EQ(screen.Draw(Window(100, 30))[0], "b  Running  2 workers");
  screen.Press(Key::kBack);
  EXPECT_EQ(screen.job(), "");
  EXPECT_FALSE(screen.Press(Key::kQuit));
}

TEST(TopScreenTest, AJobShowsItsCurvesStepStragglersAndPartners) {
  TopScreen screen("j-one");
  v1::Job job = RunningJob("one");
  job.mutable_workers(1)->set_slowness(2);
  screen.Update(One(job, SmallHistory(4, 8)));
  TopStyle style;
  style.width = 90;
  style.utf8 = false;
  const std::vector<std::string> lines = screen.Draw(style);
  EXPECT_THAT(lines, Contains("loss        #-..____ 0.3241"));
  EXPECT_THAT(lines, Contains("samples/s   _.:-=+*# 5,120"));
  EXPECT_THAT(lines, Contains(AllOf(StartsWith("computing   [####"), HasSubstr("14.0 ms  82%"))));
  EXPECT_THAT(lines, Contains("slow        nobody; worker-1 is slowest, at 2.0 times the median"));
  EXPECT_THAT(lines, Contains("partners    step 421: worker-0 <> worker-1"));
  EXPECT_THAT(lines, Contains(StartsWith("0     worker-0  running  421")));
}

TEST(TopScreenTest, WorkersAreOrderedAndFitTheWindow) {
  v1::Job job = RunningJob("one");
  for (int rank = 2; rank < 64; ++rank) {
    v1::WorkerStatus worker = job.workers(0);
    worker.set_worker_id("worker-" + std::to_string(rank));
    worker.set_rank(rank);
    worker.set_samples_per_second(3000 - rank);
    *job.add_workers() = worker;
  }
  job.mutable_progress()->mutable_pairing()->set_workers(64);
  TopScreen screen("j-one");
  screen.Update(One(job, SmallHistory(64, 100)));
  const auto first = [&] {
    const std::vector<std::string> lines = screen.Draw(Window(100, 30));
    for (size_t i = 0; i + 1 < lines.size(); ++i) {
      if (lines[i].find("NAME") != std::string::npos) return lines[i + 1];
    }
    return std::string();
  };
  EXPECT_THAT(first(), HasSubstr("worker-0 "));
  screen.Press(Key::kDown);
  EXPECT_THAT(first(), HasSubstr("worker-1 "));
  screen.Press(Key::kSort);
  EXPECT_THAT(screen.Draw(Window(100, 30)).back(), HasSubstr("order: slowest"));
  EXPECT_THAT(first(), HasSubstr("worker-0 ")) << "2560 samples per second";
  EXPECT_THAT(screen.Draw(Window(100, 30)), Contains(StartsWith("... and ")));
}

TEST(TopScreenTest, TheSlowestWorkerIsTheOneThatDescribeShowsFirst) {
  v1::Job job = RunningJob("one");  // with equal shares: the same samples per second
  job.mutable_workers(0)->set_comm_wait_ratio(0.6);
  job.mutable_workers(1)->set_comm_wait_ratio(0.1);
  ASSERT_EQ(WorstWorkers({job.workers(0), job.workers(1)}, 1)[0].worker_id(), "worker-1");
  TopScreen screen("j-one");
  screen.Update(One(job, SmallHistory(2, 8)));
  screen.Press(Key::kSort);
  const std::vector<std::string> lines = screen.Draw(Window(100, 0));
  EXPECT_THAT(lines[lines.size() - 2], StartsWith("1     worker-1 "));
}

TEST(TopScreenTest, TheLineOfSlowWorkersIsBrokenBetweenWords) {
  v1::Job job = RunningJob("one");
  for (v1::WorkerStatus& worker : *job.mutable_workers()) {
    worker.set_slowness(3);
    worker.set_straggler("compute");
  }
  TopScreen screen("j-one");
  screen.Update(One(job, SmallHistory(4, 8)));
  EXPECT_THAT(screen.Draw(Window(80, 30)),
              AllOf(Contains(StartsWith("slow        worker-0 (3.0 times the median, compute)")),
                    Contains("            median, compute)")));
}

TEST(TopScreenTest, NothingIsWiderOrHigherThanTheWindow) {
  TopScreen job("j-one"), list("");
  job.Update(One(RunningJob("one"), SmallHistory(64, 100)));
  list.Update(All({RunningJob("a-rather-long-name-of-a-job"), RunningJob("b")}));
  for (const TopScreen* screen : {&job, &list}) {
    for (int width = 2; width < 130; width += 3) {
      for (int height = 1; height < 40; height += 4) {
        const std::vector<std::string> lines = screen->Draw(Window(width, height));
        EXPECT_THAT(lines, SizeIs(height));
        for (const std::string& line : lines) EXPECT_LT(TerminalColumns(line), width) << line;
      }
    }
  }
}

TEST(TopScreenTest, ACoordinatorThatDoesNotAnswerLeavesWhatWasThere) {
  TopScreen screen("");
  screen.Update(All({RunningJob("a")}));
  TopData away;
  away.status = absl::UnavailableError("it is away");
  screen.Update(away);
  EXPECT_THAT(screen.Draw(Window(100, 10)),
              AllOf(Contains(StartsWith("> a ")), Contains("not up to date: it is away")));
}

class TopVerbTest : public VerbsTest {};

TEST_F(TopVerbTest, WithoutATerminalItPrintsOnce) {
  fake_.AddJob(FinishedJob("two"));
  EXPECT_EQ(Ggctl({"top"}), 0) << err();
  EXPECT_THAT(out(), StartsWith("No jobs are running or waiting."));
  fake_.AddJob(RunningJob("one"));
  EXPECT_EQ(Ggctl({"top", "--once"}), 0) << err();
  EXPECT_EQ(out(),
            "NAME  STATE    WORKERS  EPOCH   LOSS    ACCURACY  SAMPLES/S  ETA    EXPOSED\n"
            "one   Running  2/2      4.5/10  0.3241  88.1%     5120       1m12s  3.1%\n");
  fake_.history = SmallHistory(2, 8);
  EXPECT_EQ(Ggctl({"top", "job/one"}), 0) << err();
  EXPECT_THAT(out(), AllOf(StartsWith("one  Running  2 workers\n"), HasSubstr("\npartners  "),
                           Not(HasSubstr("\x1b"))));
  EXPECT_EQ(Ggctl({"top", "three"}), 4);
}

}  // namespace
}  // namespace gg
