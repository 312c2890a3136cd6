// SPDX-License-Identifier: Apache-2.0
//
// Which workers a job takes when they differ in their checkpoints, reachability and scripts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class PlacementTest : public testing::Test {
 protected:
  static constexpr char kNewest[] = "checkpoint-000005-view-1",
                        kOlder[] = "checkpoint-000004-view-1";

  PlacementTest() {
    state_.options.settle = absl::ZeroDuration();
    state_.options.lease = absl::Hours(9);
    spec_.name = "job";
    spec_.workers.min = spec_.workers.max = 1;
    spec_.checkpoint.folder = "/runs";
  }

  const Job& job() const { return *FindJob(state_, "job"); }
  input::Speaker From(const std::string& id) const { return {id, state_.workers.at(id).session}; }

  // Workers answer at once.
  void Feed(const Input& first) {
    int count = 0;
    for (std::deque<Input> inputs = {first, input::Tick{}}; !inputs.empty(); inputs.pop_front()) {
      ASSERT_LT(++count, 10'000) << "the ticks do not end";
      const Decision decision = Decide(state_, inputs.front(), now_);
      for (const Event& event : decision.events) Apply(event, &state_);
      if (!decision.events.empty()) inputs.emplace_back(input::Tick{});
      for (const auto& [session, id, body] : decision.commands) {
        if (const auto* find = std::get_if<command::FindCheckpoint>(&body)) {
          const bool fetches = !find->fetch_from.empty();
          if (fetches && fetch_error_.empty()) held_[id] = job().uploads.rbegin()->first;
          inputs.emplace_back(
              input::WorkerFoundCheckpoint{From(id), "j", held_[id], fetches ? fetch_error_ : ""});
        } else if (const auto* probe = std::get_if<command::Probe>(&body)) {
          input::WorkerProbed probed{From(id), {}};
          for (const std::string& peer : probe->peers)
            probed.results.push_back(
                {peer, closed_.contains(peer) ? Reachability::kTimedOut : Reachability::kConnected,
                 ""});
          inputs.emplace_back(probed);
        }
      }
    }
  }
  void Wait(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      now_ += absl::Seconds(1);
      Feed(input::Tick{});
    }
  }
  void Add(const std::string& id, const std::string& checkpoint = "") {
    held_[id] = checkpoint;
    input::WorkerRegistered in;
    in.session = state_.last_order + 1;
    in.info.worker_id = in.info.host = id;
    in.info.transport = "grpc";
    in.info.runs_scripts = true;
    Feed(in);
  }
  void Submit() { Feed(input::SubmitJob{"j", "", spec_}); }
  void Prepare(const std::string& id, const std::map<std::string, std::string>& traits = {}) {
    PreparedReport report;
    report.total_steps = 1000;
    report.traits = traits;
    Feed(input::WorkerPrepared{From(id), {"j", job().view}, report});
  }
  void TrainAndPause() {
    Add("old");
    Submit();
    Prepare("old", {{"the training data (item 1)", "#1"}, {"train.py", "#1"}});
    Feed(input::PauseJob{"job", ""});
    Feed(input::WorkerCheckpointed{From("old"), {"j", 1}, {kNewest, 50, 5, 100, 1, ""}});
    Feed(input::WorkerLeaving{From("old"), ""});
    ASSERT_EQ(job().state, JobState::kPaused);
  }
  std::vector<std::string> Members() const {
    std::vector<std::string> ids;
    for (const JobMember& member : job().members) ids.push_back(member.worker.worker_id);
    return ids;
  }

  ClusterState state_;
  JobSpec spec_;
  absl::Time now_ = absl::UnixEpoch();
  std::map<std::string, std::string> held_;
  std::set<std::string> closed_;
  std::string fetch_error_;
};

TEST_F(PlacementTest, WaitsForAHolderUnderAnyName) {
  TrainAndPause();
  Feed(input::ResumeJob{"job"});
  Wait(1000);  // without workers, this does not count
  Add("bare");
  Add("stale", kOlder);
  Wait(299);
  EXPECT_THAT(
      job().reason,
      HasSubstr("waiting up to 5m for a worker that has checkpoint-000005-view-1, such as old"));
  Add("renamed", kNewest);
  EXPECT_THAT(Members(), ElementsAre("renamed"));
}

TEST_F(PlacementTest, ThenTakesTheNextBestAndKeepsTheNewestListed) {
  TrainAndPause();
  Add("bare");
  Add("stale", kOlder);
  Feed(input::ResumeJob{"job"});
  Wait(300);
  ASSERT_THAT(Members(), ElementsAre("stale"));
  Feed(input::WorkerOrigin{From("stale"), {"j", job().view}, kOlder, 4});
  EXPECT_THAT(job().passed_over, ElementsAre(testing::Field(&JobCheckpoint::name, kNewest)));
}

TEST_F(PlacementTest, WithACopyItWaitsNoLongerThanTheWorkAtStake) {
  TrainAndPause();
  Feed(input::CheckpointsUploaded{"j", {{kOlder, now_ - absl::Seconds(20)}}});
  Add("bare");
  Feed(input::ResumeJob{"job"});
  Wait(19);
  EXPECT_EQ(held_["bare"], kOlder);
  EXPECT_EQ(job().state, JobState::kPending);
  Wait(1);
  EXPECT_THAT(Members(), ElementsAre("bare"));
}

TEST_F(PlacementTest, AFailedDownloadIsReportedAndAnotherWorkerTries) {
  TrainAndPause();
  Feed(input::CheckpointsUploaded{"j", {{kNewest, now_}}});
  fetch_error_ = "no space";
  Add("full");
  Feed(input::ResumeJob{"job"});
  Wait(60);
  EXPECT_THAT(job().notes.back().message,
              HasSubstr("worker full cannot download the checkpoint: no space"));
  fetch_error_.clear();
  Add("roomy");
  EXPECT_THAT(Members(), ElementsAre("roomy"));
}

TEST_F(PlacementTest, NewMachinesMayHaveOtherCodeButNotOtherData) {
  spec_.script.mismatch = "warn";
  TrainAndPause();
  Add("new", kNewest);
  Feed(input::ResumeJob{"job"});
  Prepare("new", {{"the training data (item 1)", "#2"}, {"train.py", "#2"}});
  EXPECT_THAT(job().mismatches,
              ElementsAre(HasSubstr("old, which trained earlier, in the training data (item 1):")));
}

TEST_F(PlacementTest, UnreachableWorkersAreSkippedOnceEachEvenInARow) {
  spec_.workers.max = 50;
  for (int i = 0; i < 40; ++i) {
    if (i < 12) closed_.insert(absl::StrCat("w", i));
    Add(absl::StrCat("w", i));
  }
  Submit();
  EXPECT_EQ(Members().size(), 28);
  for (const std::string& id : Members()) EXPECT_FALSE(closed_.contains(id));
  EXPECT_EQ(std::ranges::count(job().notes, "WorkerUnreachable", &JobNote::reason), 12);
}

TEST_F(PlacementTest, APortMayOpenWithinAMinute) {
  spec_.workers.min = spec_.workers.max = 2;
  closed_ = {"a"};
  Add("a");
  Add("b");
  Submit();
  Wait(40);
  const ClusterState waiting = state_;
  Wait(20);
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(job().reason, HasSubstr("needs 2 workers and can use 1: worker a is not used"));
  state_ = waiting;
  now_ -= absl::Seconds(20);
  closed_.clear();
  Wait(20);
  EXPECT_THAT(Members(), ElementsAre("a", "b"));
}

TEST_F(PlacementTest, TheOddScriptIsNamedAndAbsentTraitsAreNot) {
  spec_.script.mismatch = "warn";
  spec_.script.command = {"python"};
  spec_.workers.max = 4;
  for (const char* id : {"a", "b", "c"}) Add(id);
  Submit();
  Prepare("a", {{"train.py", "#2"}, {"torch", "2.4"}, {"only.py", "#3"}, {"here.py", "#4"}});
  for (const char* id : {"b", "c"}) Prepare(id, {{"train.py", "#1"}, {"torch", "2.5"}});
  EXPECT_EQ(job().state, JobState::kRunning);
  EXPECT_THAT(
      job().mismatches,
      ElementsAre(HasSubstr(
          "worker a (host a) differs from worker b in torch (2.4 against 2.5), train.py:")));
  Feed(input::WorkerProgress{From("a"), {"j", 1}, {.step = 1}});
  Wait(1);
  Add("d");
  Prepare("d", {{"train.py", "#1"}});
  EXPECT_EQ(Members().size(), 4);
  EXPECT_EQ(job().mismatches.size(), 1);
}

}  // namespace

}  // namespace gg
