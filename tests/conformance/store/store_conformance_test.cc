// SPDX-License-Identifier: Apache-2.0
//
// What every JobStore must do. To add a store: a line in Stores().
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/store/job_store.h"
#include "coordinator/store/memory_store.h"
#include "coordinator/store/sqlite_store.h"
#include "gtest/gtest.h"
#include "tests/support/test_files.h"

namespace gg {
namespace {

// A place where a store can live; what Open gives sees what an earlier store there was told, if the
// kind is durable.
class Place {
 public:
  std::string file() const { return folder_.In("store.db"); }

 private:
  const TestFolder folder_;
};

struct Kind {
  std::string name;
  bool durable;
  std::function<absl::StatusOr<std::unique_ptr<JobStore>>(const Place&)> open;
};

std::vector<Kind> Stores() {
  return {
      {"memory", false, [](const Place&) { return MakeMemoryStore(); }},
      {"sqlite", true,
       [](const Place& place) {
         SqliteStoreOptions options;
         options.path = place.file();
         return OpenSqliteStore(options);
       }},
  };
}

event::JobSubmitted Submitted(const std::string& id) {
  event::JobSubmitted e;
  e.job_id = id;
  e.time = absl::FromUnixNanos(1'700'000'000'123'456'789);
  e.request_id = "request-" + id;
  e.spec.name = "name-" + id;
  e.spec.labels = {{"team", "vision"}};
  e.spec.model.hidden = {128, 64};
  e.spec.train.seed = 99;
  return e;
}

event::JobEnded Succeeded(const std::string& id) {
  event::JobEnded e;
  e.job_id = id;
  e.time = absl::FromUnixSeconds(1'700'000'100);
  e.state = JobState::kSucceeded;
  e.reason = "finished on 2 workers";
  e.note = "Succeeded";
  JobResult result;
  result.test_accuracy = 0.9123456789;
  result.test_loss = 0.25;
  result.replica_accuracy = {0.91, 0.90};
  result.train_loss = {1.5, 0.5};
  result.epoch_test_accuracy = {0.8, 0.9};
  result.samples_per_second = 1234.5;
  result.train_seconds = 10;
  result.sent_bytes_per_step = 1e6;
  result.messages_per_step = 4;
  result.comm_wait_ratio = 0.01;
  result.consensus_distance = 0.125;
  result.skipped_exchanges = 3;
  result.steps = 100;
  result.epochs = 2;
  result.parameter_norm = 7;
  result.parameter_count = 431080;
  result.model_checksum = 0xfedcba9876543210;
  result.phase_seconds = {{"forward", 1.5}, {"exchange", 0.5}};
  result.trades_late = 2;
  result.exchange_wait_seconds = 1.5;
  result.ring_wait_seconds = 0.75;
  result.ring_wait_ratio = 0.0625;
  result.ring_sent_bytes_per_step = 50000;
  result.ring_messages_per_step = 1.125;
  result.test_top5_accuracy = 0.99;
  result.class_names = {"cat", "dog"};
  result.classes = 2;
  result.regression = true;
  e.result = result;
  return e;
}

std::vector<Event> LifeOf(const std::string& id, uint64_t view) {
  event::JobAssigned assigned;
  assigned.job_id = id;
  assigned.time = absl::FromUnixSeconds(1'700'000'010);
  assigned.view = view;
  assigned.members = {
      {"w1",
       5,
       "0.1.0",
       "nid7",
       4711,
       "10.0.0.1:7",
       "grpc",
       "onednn",
       8,
       {{"rack", "3"}},
       "ethernet 10.0.0.1"},
      {"w2", 6, "0.1.0", "nid8", 4712, "10.0.0.2:7", "grpc", "onednn", 8, {}, "none: no device"}};
  event::JobAdvanced running{id, absl::FromUnixSeconds(1'700'000'020), JobState::kRunning, true};
  return {Submitted(id), assigned, running, Succeeded(id)};
}

event::JobEnded Failed(const std::string& id) {
  event::JobEnded e;
  e.job_id = id;
  e.time = absl::FromUnixSeconds(1);
  e.state = JobState::kFailed;
  e.reason = "worker w2 was lost";
  e.failure = absl::StatusCode::kUnavailable;
  e.note = "WorkerLost";
  e.culprit = 1;
  e.members = {{MemberPhase::kStopped, "", {}, "grpc over 10.0.0.2:7"},
               {MemberPhase::kLost,
                "gone",
                {100, 1.5, 0.25, 0.01, 640, 0.125, 3, 0.5, true, 0.25},
                "grpc over 10.0.0.1:7"}};
  e.progress = {100,
                400,
                1.5,
                6,
                0.25,
                0.01,
                1280,
                0.125,
                0.9,
                -1,
                absl::FromUnixSeconds(1),
                {{1, 100, 2.5, 3000, 0.25, 0.9, 0.125, 0.0625, 0.03125, 700}},
                0.5};
  e.notes = {{absl::FromUnixNanos(1), false, "Submitted", "the job was accepted", ""},
             {absl::FromUnixNanos(2), true, "PartnerLate", "late", "w2"}};
  e.revision = 17;
  return e;
}

// What happens to the workers of a job, with every field set.
std::vector<Event> Changes(const std::string& id) {
  const absl::Time time = absl::FromUnixSeconds(1'700'000'030);
  event::JobRegrouped regrouped;
  regrouped.job_id = id;
  regrouped.time = time;
  regrouped.change = ViewChange::kJoined;
  regrouped.view = 8;
  regrouped.members = {{"w1", 5, "0.1.0", "nid7", 4711, "10.0.0.1:7", "grpc", "onednn", 8, {}, ""}};
  regrouped.gone = {{"w2",
                     {MemberPhase::kFailed,
                      "no memory",
                      {100, 1.5, 0.25, 0.01, 640, 0.125, 3, 0.5, true, 0.25},
                      "grpc over 10.0.0.1:7"}}};
  regrouped.note = "WorkerFailed";
  regrouped.message = "worker w2 failed; 1 worker goes on as view 8";
  regrouped.worker_id = "w2";
  event::MemberFinished finished;
  finished.job_id = id;
  finished.rank = 1;
  finished.report = {100, 2,  4.5,  6400, 1000, 300, 1,  2,
                     9,   16, 0.91, 45,   50,   25,  11, {{"forward", 2}},
                     1,   7,  0.5,  200,  100};
  finished.report.average_top5_correct = 0;
  finished.report.class_names = {"cat", "dog"};
  finished.report.classes = 2;
  finished.report.regression = true;
  finished.epochs = {{1, {1, 0.5, true, 40, 50, 50, 2.25, 0.5, 500, 0.25, 0.125, 100}},
                     {2, {2, 0.25, false, 0, 0, 100, 4.5, 1, 1000, -1, 0.5, 200}}};
  finished.epochs[1].test_loss_sum = 12.5;
  finished.progress = {100, 2, 0.25, 0.01, 640, 0.125, 3, 0.5, true, 0.25};
  finished.transport = "grpc over 10.0.0.1:7";
  event::JobPaused paused{id, time, "maintenance", {}};
  paused.progress.step = 100;
  paused.progress.total_steps = 400;
  paused.progress.epoch = 1.5;
  paused.progress.pairing = {0xfedcba9876543210, 4, 50, 99, 3};
  return {event::JobPutBack{id, time, "worker w1 was lost", "w1"},
          regrouped,
          finished,
          event::PauseWished{id, time, true, "maintenance"},
          paused,
          event::JobResumed{id, time},
          event::JobOrigin{id, time, 1.5, {"checkpoint-000002-view-3"}}};
}

std::vector<Event> ReplayAll(JobStore& store) {
  std::vector<Event> events;
  const absl::Status status = store.Replay([&](const Event& event) {
    events.push_back(event);
    return absl::OkStatus();
  });
  EXPECT_TRUE(status.ok()) << status;
  return events;
}

class StoreConformanceTest : public testing::TestWithParam<Kind> {
 protected:
  std::unique_ptr<JobStore> Open() {
    absl::StatusOr<std::unique_ptr<JobStore>> store = GetParam().open(place_);
    EXPECT_TRUE(store.ok()) << store.status();
    return store.ok() ? *std::move(store) : nullptr;
  }
  Place place_;
};

TEST_P(StoreConformanceTest, ANewStoreIsEmpty) {
  EXPECT_TRUE(ReplayAll(*Open()).empty());
}

TEST_P(StoreConformanceTest, EventsComeBackEqualAndInOrder) {
  const auto store = Open();
  std::vector<Event> events = LifeOf("a", 7);
  events.push_back(Failed("b"));
  for (const Event& change : Changes("c")) events.push_back(change);
  ASSERT_TRUE(store->Append({events[0]}).ok());
  ASSERT_TRUE(store->Append(absl::MakeConstSpan(events).subspan(1)).ok());
  EXPECT_TRUE(ReplayAll(*store) == events);
  EXPECT_TRUE(ReplayAll(*store) == events) << "a second replay differs";
}

TEST_P(StoreConformanceTest, AppendingNothingIsFine) {
  const auto store = Open();
  EXPECT_TRUE(store->Append({}).ok());
  EXPECT_TRUE(ReplayAll(*store).empty());
}

TEST_P(StoreConformanceTest, AHistoryIsReplacedAndGoesWithItsJob) {
  auto store = Open();
  ASSERT_TRUE(store->Append({Submitted("a"), Submitted("b")}).ok());
  EXPECT_EQ(*store->ReadHistory("a"), "");
  const std::string bytes("\0 any bytes", 11);
  ASSERT_TRUE(store->KeepHistories({{"a", "old"}, {"b", "other"}}).ok());
  ASSERT_TRUE(store->KeepHistories({{"a", bytes}}).ok());
  EXPECT_EQ(*store->ReadHistory("a"), bytes);
  if (GetParam().durable) {
    store.reset();
    store = Open();
    EXPECT_EQ(*store->ReadHistory("a"), bytes);
  }
  ASSERT_TRUE(store->Append({event::JobForgotten{"a", 1, 1}}).ok());
  EXPECT_EQ(*store->ReadHistory("a"), "");
  EXPECT_EQ(*store->ReadHistory("b"), "other");
}

TEST_P(StoreConformanceTest, AnAppendThatFailsHalfWayLeavesNothing) {
  const auto store = Open();
  const std::vector<Event> mixed = {Submitted("a"), event::WorkerLeft{"w1"}};
  EXPECT_EQ(store->Append(mixed).code(), absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(ReplayAll(*store).empty());
  EXPECT_TRUE(store->Append({Event(Submitted("b"))}).ok()) << "the store must go on";
  EXPECT_EQ(ReplayAll(*store).size(), 1u);
}

TEST_P(StoreConformanceTest, ForgottenJobsTakeNoRoom) {
  const auto store = Open();
  for (int i = 0; i < 50; ++i) {
    const std::string id = absl::StrCat("j", i);
    ASSERT_TRUE(store->Append(LifeOf(id, static_cast<uint64_t>(i))).ok());
    ASSERT_TRUE(store->Append({Event(event::JobForgotten{id, 40, 50})}).ok());
  }
  ASSERT_TRUE(store->Append({Event(Submitted("kept"))}).ok());
  const std::vector<Event> expected = {event::JobForgotten{"j49", 40, 50}, Submitted("kept")};
  EXPECT_TRUE(ReplayAll(*store) == expected);
}

TEST_P(StoreConformanceTest, OfHowFarAJobIsTheLastWordIsKept) {
  const auto store = Open();
  const auto reached = [](const std::string& id, uint64_t step) {
    ProgressReport member;
    member.step = step;
    member.epoch = 0.5;
    JobProgress progress;
    progress.step = step;
    return Event(event::MembersReached{id, absl::FromUnixSeconds(9), {member, {}}, progress});
  };
  for (uint64_t step = 1; step <= 3; ++step) {
    ASSERT_TRUE(store->Append({reached("a", step)}).ok());
    ASSERT_TRUE(store->Append({reached("b", 10 * step)}).ok());
  }
  ASSERT_TRUE(store->Append({Event(Submitted("a"))}).ok());
  const std::vector<Event> expected = {reached("a", 3), reached("b", 30), Submitted("a")};
  EXPECT_TRUE(ReplayAll(*store) == expected);
}

TEST_P(StoreConformanceTest, TheVisitorsErrorEndsTheReplay) {
  const auto store = Open();
  ASSERT_TRUE(store->Append(LifeOf("a", 1)).ok());
  int seen = 0;
  const absl::Status status = store->Replay([&](const Event&) {
    return ++seen == 2 ? absl::CancelledError("enough") : absl::OkStatus();
  });
  EXPECT_EQ(status.code(), absl::StatusCode::kCancelled);
  EXPECT_EQ(seen, 2);
}

TEST_P(StoreConformanceTest, OddTextSurvives) {
  const auto store = Open();
  event::JobSubmitted odd = Submitted("a");
  odd.spec.labels = {{"quote", "'; DROP TABLE events; --"}, {"zero", std::string("a\0b", 3)}};
  odd.spec.data.path = std::string(100'000, 'x');
  ASSERT_TRUE(store->Append({Event(odd)}).ok());
  EXPECT_TRUE(ReplayAll(*store) == std::vector<Event>{odd});
}

TEST_P(StoreConformanceTest, DurableStoresRememberAfterClosing) {
  std::vector<Event> events = LifeOf("a", 1);
  {
    const auto store = Open();
    ASSERT_TRUE(store->Append(events).ok());
    EXPECT_GT(store->Bytes(), 0);
  }
  const std::vector<Event> expected = GetParam().durable ? events : std::vector<Event>{};
  EXPECT_TRUE(ReplayAll(*Open()) == expected);
}

INSTANTIATE_TEST_SUITE_P(Stores, StoreConformanceTest, testing::ValuesIn(Stores()),
                         [](const auto& param) { return param.param.name; });

}  // namespace
}  // namespace gg
