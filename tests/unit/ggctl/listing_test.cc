// SPDX-License-Identifier: Apache-2.0
// The forms of `get`, and `get -w`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::HasSubstr;

class ListingTest : public VerbsTest {
 protected:
  static v1::Job JobIn(const std::string& name, v1::JobState state, double epoch) {
    v1::Job job = RunningJob(name);
    job.clear_created();
    job.set_state(state);
    job.mutable_progress()->set_epoch(epoch);
    return job;
  }

  // The list as it is at each look; after the last one comes Ctrl-C.
  void ListJobs(std::vector<std::vector<v1::Job>> looks) {
    fake_.before_list = [this, looks = std::move(looks)](size_t call) {
      if (call < looks.size()) {
        fake_.SetJobs(looks[call]);
      } else {
        kill(getpid(), SIGINT);
      }
    };
  }
};

TEST_F(ListingTest, ValuesAreFoundByTheirPath) {
  fake_.AddJob(RunningJob("one"));
  fake_.AddJob(FinishedJob("two"));
  EXPECT_EQ(Ggctl({"get", "jobs", "-o", "jsonpath={.items[*].metadata.name}"}), 0) << err();
  EXPECT_EQ(out(), "one two\n");
  // Of one that is named there is no list around it.
  EXPECT_EQ(Ggctl({"get", "job/two", "-o", "jsonpath={.status.state}"}), 0) << err();
  EXPECT_EQ(out(), "Succeeded\n");
  EXPECT_EQ(Ggctl({"get", "jobs", "--sort-by", ".status.restarts", "-o",
                   "custom-columns=NAME:.metadata.name,HOSTS:.status.workers[*].host"}),
            0)
      << err();
  EXPECT_EQ(out(),
            "NAME  HOSTS\n"
            "one   host,host\n"
            "two   host,host\n");
}

TEST_F(ListingTest, MistakesShowTheirPlace) {
  EXPECT_EQ(Ggctl({"get", "jobs", "-o", "jsonpath={.items[}"}), 2);
  EXPECT_EQ(err(),
            "error: -o jsonpath: expected a number, *, a name in quotes, or ?(...)\n"
            "  {.items[}\n"
            "          ^\n");
  EXPECT_EQ(Ggctl({"get", "jobs", "--sort-by", ".a["}), 2);
  EXPECT_THAT(err(), HasSubstr("--sort-by: expected a number"));
  EXPECT_EQ(Ggctl({"get", "jobs", "-o", "custom-columns=A:.a]"}), 2);
  EXPECT_THAT(err(), HasSubstr("-o custom-columns: A: expected the end"));
}

TEST_F(ListingTest, WorkersAreSelectedByTheirTopology) {
  const v1::Job job = RunningJob("one");
  fake_.workers = {job.workers(0), job.workers(1)};
  EXPECT_EQ(Ggctl({"get", "workers", "-l", "rack=1", "-o", "name"}), 0) << err();
  EXPECT_EQ(out(), "worker/worker-1\n");
}

TEST_F(ListingTest, WatchingShowsALineForEachChange) {
  const v1::Job begun = JobIn("a", v1::JOB_STATE_RUNNING, 1.2);
  const v1::Job steps = JobIn("a", v1::JOB_STATE_RUNNING, 1.4);  // no news
  const v1::Job over = JobIn("a", v1::JOB_STATE_SUCCEEDED, 10);
  const v1::Job longer = JobIn("longer", v1::JOB_STATE_PENDING, 0);
  ListJobs({{begun}, {steps, longer}, {over}});
  EXPECT_EQ(Ggctl({"get", "jobs", "-w"}), 130);
  EXPECT_EQ(out(),
            "NAME    STATE    WORKERS  EPOCH   STEP     LOSS    ACCURACY  AGE\n"
            "a       Running  2/2      1.2/10  421/938  0.3241  88.1%     <unknown>\n"
            "longer  Pending  2/2      0.0/10  421/938  0.3241  88.1%     <unknown>\n"
            "a       Succeeded  2/2      10.0/10  421/938  0.3241  88.1%     <unknown>\n");
  EXPECT_EQ(err(), "job/longer is no longer in the list\n");
}

TEST_F(ListingTest, WatchingHasAFormForPrograms) {
  const v1::Job begun = JobIn("a", v1::JOB_STATE_RUNNING, 1);
  const v1::Job over = JobIn("a", v1::JOB_STATE_FAILED, 1);
  ListJobs({{}, {begun}, {over}});
  EXPECT_EQ(Ggctl({"get", "jobs", "-w", "-o", "jsonpath={.metadata.name}: {.status.state}"}), 130);
  EXPECT_EQ(out(), "a: Running\na: Failed\n");
  EXPECT_EQ(err(), "no jobs yet\n");
}

}  // namespace
}  // namespace gg
