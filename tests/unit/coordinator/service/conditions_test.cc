// SPDX-License-Identifier: Apache-2.0
// Since when what holds of a job, as Kubernetes says it: status.conditions, from the job's events.
#include <string>

#include "absl/strings/str_cat.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/event.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

absl::Time At(int second) {
  return absl::FromUnixSeconds(1000 + second);
}

class ConditionsTest : public testing::Test {
 protected:
  ConditionsTest() { Apply(event::JobSubmitted{"j-1", At(0), "", {}, ""}, &state_); }

  void Train(int assigned, int running) {
    event::JobAssigned event{"j-1", At(assigned), ++view_, {}};
    event.members.emplace_back().worker_id = "w";
    Apply(event, &state_);
    Apply(event::JobAdvanced{"j-1", At(running), JobState::kRunning}, &state_);
  }

  // "True Training 20": what holds, why, and the second since when.
  std::string Of(const std::string& type) const {
    const auto job = JobToWire(state_, *FindJobById(state_, "j-1"), History::kWith);
    for (const auto& condition : job.conditions()) {
      if (condition.type() != type) continue;
      return absl::StrCat(condition.status(), " ", condition.reason(), " ",
                          condition.last_transition_time().seconds() - 1000);
    }
    return "none";
  }

  ClusterState state_;
  uint64_t view_ = 0;
};

TEST_F(ConditionsTest, AJobThatWaitsHasDoneSoSinceItsSubmission) {
  EXPECT_EQ(Of("Scheduled"), "False WaitingForWorkers 0");
  EXPECT_EQ(Of("Running"), "False NotPrepared 0");
  EXPECT_EQ(Of("Finished"), "False NotFinished 0");
  EXPECT_EQ(Of("Paused"), "none");
}

TEST_F(ConditionsTest, APausedJobHasRunUntilThePause) {
  Train(10, 20);
  EXPECT_EQ(Of("Scheduled"), "True WorkersAssigned 10");
  EXPECT_EQ(Of("Running"), "True NoStepYet 20");
  Apply(event::PauseWished{"j-1", At(25), true, ""}, &state_);
  EXPECT_EQ(Of("Running"), "True NoStepYet 20");
  EXPECT_EQ(Of("Paused"), "False Pausing 25");
  Apply(event::JobPaused{"j-1", At(30), "", {}}, &state_);
  // What is noted later is no transition.
  Apply(event::JobNoted{"j-1", {At(31), false, "Note", "", ""}}, &state_);
  EXPECT_EQ(Of("Scheduled"), "False WaitingForWorkers 30");
  EXPECT_EQ(Of("Running"), "False Paused 30");
  EXPECT_EQ(Of("Paused"), "True Paused 30");
  Apply(event::JobResumed{"j-1", At(40)}, &state_);
  EXPECT_EQ(Of("Running"), "False NotPrepared 30");
  EXPECT_EQ(Of("Paused"), "none");
  Train(50, 60);
  EXPECT_EQ(Of("Running"), "True NoStepYet 60");
}

TEST_F(ConditionsTest, AJobThatWasPausedWhileItWaitedHasNeverRun) {
  Apply(event::JobPaused{"j-1", At(30), "", {}}, &state_);
  EXPECT_EQ(Of("Running"), "False Paused 0");
  EXPECT_EQ(Of("Paused"), "True Paused 30");
}

TEST_F(ConditionsTest, AJobThatEndsHasRunUntilThen) {
  Train(10, 20);
  event::JobEnded ended;
  ended.job_id = "j-1";
  ended.time = At(70);
  ended.state = JobState::kCancelled;
  ended.note = "Cancelled";
  Apply(ended, &state_);
  EXPECT_EQ(Of("Running"), "False Ended 70");
  EXPECT_EQ(Of("Finished"), "True Cancelled 70");
}

}  // namespace
}  // namespace gg
