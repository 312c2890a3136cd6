// SPDX-License-Identifier: Apache-2.0
// What ggctl prints for thousands of workers. The fake coordinator ignores `brief`, as an older one does.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/json/brief_job.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class ManyWorkersTest : public VerbsTest {
 protected:
  static constexpr int kSize = 2000;

  void SetUp() override {
    VerbsTest::SetUp();
    gossipgrad::v1::Job job = RunningJob("big");
    job.clear_workers();
    for (int rank = 0; rank < kSize; ++rank) {
      gossipgrad::v1::WorkerStatus& worker = *job.add_workers();
      worker.set_worker_id(absl::StrCat("w", rank));
      worker.set_rank(rank);
      worker.set_job("big");
      worker.set_state(rank == 1500 ? "absent" : "running");
      // w1200 is slower still, but only because it waits.
      worker.set_samples_per_second(rank == 1700 ? 50 : rank == 1200 ? 40 : 100);
      worker.set_comm_wait_ratio(rank == 1200 ? 0.9 : 0);
      fake_.workers.push_back(worker);
    }
    fake_.AddJob(job);
  }
  int Lines() const { return static_cast<int>(std::ranges::count(out(), '\n')); }
};

TEST_F(ManyWorkersTest, DescribeSummarizesUnlessAllAreWanted) {
  ASSERT_EQ(Ggctl({"describe", "job", "big"}), 0);
  EXPECT_THAT(out(), HasSubstr("2,000 workers (1 absent, 1,999 running); showing 20"));
  EXPECT_THAT(out(), HasSubstr("w1700"));
  EXPECT_THAT(out(), Not(HasSubstr("w1200")));
  const int summarized = Lines();
  ASSERT_EQ(Ggctl({"describe", "job", "big", "--all"}), 0);
  EXPECT_EQ(Lines(), summarized - 21 + kSize);
  ASSERT_EQ(Ggctl({"get", "jobs", "-o", "json"}), 0);
  EXPECT_EQ(nlohmann::json::parse(out())["items"][0]["status"]["workers"].size(), size_t{kSize});
}

TEST_F(ManyWorkersTest, APipeGetsAllWorkersUnlessLimited) {
  ASSERT_EQ(Ggctl({"get", "workers", "--no-headers"}), 0);
  EXPECT_EQ(Lines(), kSize);
  ASSERT_EQ(Ggctl({"get", "workers", "--limit", "2", "-o", "name"}), 0);
  EXPECT_EQ(out(), "worker/w1500\nworker/w1700\n");
  EXPECT_THAT(err(), HasSubstr("2,000 workers"));
  EXPECT_EQ(Ggctl({"get", "jobs", "--limit", "2"}), 2);
}

TEST_F(ManyWorkersTest, OmittedMembersCount) {
  gossipgrad::v1::Job job = RunningJob("big");
  job.clear_workers();
  SetOmittedMembers(10000, &job);
  fake_.SetJobs({job});
  ASSERT_EQ(Ggctl({"get", "jobs"}), 0);
  EXPECT_THAT(out(), HasSubstr(" 10000/"));
}

}  // namespace
}  // namespace gg
