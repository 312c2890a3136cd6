// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/metrics/worker_reports.h"

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/fake_clock.h"

namespace gg {
namespace {

class WorkerReportsTest : public testing::Test {
 protected:
  using Changes = std::map<uint64_t, bool>;

  // Adds or moves the workers with these sessions. An empty name makes them idle.
  void Place(uint64_t first, uint64_t last, const std::string& job) {
    if (!job.empty()) {
      state_.job_number[job] = ++state_.last_job_number;
      state_.jobs[state_.last_job_number].spec.name = job;
    }
    for (uint64_t session = first; session <= last; ++session) {
      Worker& worker = state_.workers[absl::StrCat("w", session)];
      worker.info.worker_id = absl::StrCat("w", session);
      worker.session = session;
      worker.job_id = job;
    }
  }

  FakeClock clock_;
  ClusterState state_;
  WorkerReports reports_{3, clock_};
};

TEST_F(WorkerReportsTest, AJobIsRelayedWholeOrNotAtAll) {
  Place(100, 10'099, "huge");
  Place(1, 2, "older");
  Place(3, 4, "newer");
  Place(5, 6, "");
  EXPECT_FALSE(reports_.Admit(6, state_));
  EXPECT_EQ(reports_.Select(state_), (Changes{{1, true}, {2, true}, {5, true}}));
  for (const auto& [id, worker] : state_.workers) reports_.Put(worker.session, "{}");
  EXPECT_EQ(reports_.Recent().size(), 3);
  Place(1, 2, "");
  EXPECT_EQ(reports_.Select(state_), (Changes{{2, false}, {3, true}, {4, true}, {5, false}}));
}

TEST_F(WorkerReportsTest, IdleWorkersKeepTheirPlaces) {
  Place(4, 6, "");
  EXPECT_TRUE(reports_.Admit(4, state_));
  EXPECT_EQ(reports_.Select(state_), (Changes{{5, true}, {6, true}}));
  Place(1, 3, "");
  EXPECT_EQ(reports_.Select(state_), Changes());
}

TEST_F(WorkerReportsTest, AReportGetsItsNamesFromTheState) {
  for (const char* job : {"first", "second", "", "third", ""}) {
    Place(1, 1, job);
    reports_.Select(state_);
  }
  reports_.Put(1, "{}");
  EXPECT_THAT(reports_.Recent(),
              testing::ElementsAre(testing::FieldsAre("w1", "third", "second", "{}")));
}

TEST_F(WorkerReportsTest, OversizedOrphanedAndOldReportsAreDropped) {
  Place(1, 3, "job");
  reports_.Select(state_);
  reports_.Put(1, std::string(kMaxMetricsReportBytes + 1, ' '));
  reports_.Put(2, "{}");
  reports_.Put(3, "{}");
  EXPECT_EQ(reports_.Recent().size(), 2);
  state_.workers["w2"].session = 0;
  reports_.Select(state_);
  EXPECT_EQ(reports_.Recent().size(), 1);
  clock_.Advance(kMaxMetricsReportAge + absl::Seconds(1));
  EXPECT_TRUE(reports_.Recent().empty());
}

}  // namespace
}  // namespace gg
