// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/event_codec.h"

#include <string>

#include "coordinator/store/events.pb.h"
#include "core/rng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "model/onnx/protobuf_silencer.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

TEST(EventCodecTest, VolatileEventsAreRefused) {
  EXPECT_EQ(EncodeEvent(event::WorkerHeard{"w", absl::UnixEpoch()}).status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(EventCodecTest, EventsOfANewerVersionAreRefusedNotGuessed) {
  gossipgrad::store::StoredEvent stored;
  stored.set_version(kStoredEventVersion + 1);
  stored.mutable_forgotten()->set_job_id("a");
  const absl::Status status = DecodeEvent(stored.SerializeAsString()).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(status.message(), HasSubstr("version 2"));
}

TEST(EventCodecTest, WhereWorkersStandIsKept) {
  event::JobAssigned assigned;
  assigned.job_id = "j-1";
  WorkerInfo& worker = assigned.members.emplace_back();
  worker.worker_id = "w";
  worker.topology = {{"rack", "3"}, {"row", "b"}};
  worker.rdma = "ethernet 10.0.0.1";
  worker.identity = "host-1";
  worker.runs_scripts = true;
  worker.takes_tickets = true;
  const absl::StatusOr<Event> back = DecodeEvent(*EncodeEvent(assigned));
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(std::get<event::JobAssigned>(*back).members, assigned.members);
}

TEST(EventCodecTest, ATuningIsKept) {
  event::JobRegrouped tuned;
  tuned.change = ViewChange::kTuned;
  tuned.members.resize(2);
  tuned.tuning = {{64, 13}, "step", "int8", 2, 3, true};
  EXPECT_EQ(std::get<event::JobRegrouped>(*DecodeEvent(*EncodeEvent(tuned))), tuned);
  tuned.members.resize(3);
  EXPECT_EQ(DecodeEvent(*EncodeEvent(tuned)).status().code(), absl::StatusCode::kDataLoss);
}

TEST(EventCodecTest, TheRestOfAWorkerThatIsSetAsideIsKept) {
  event::JobRegrouped left;
  left.gone = {{"w2", {}, absl::Seconds(40)}};
  EXPECT_EQ(std::get<event::JobRegrouped>(*DecodeEvent(*EncodeEvent(left))), left);
}

TEST(EventCodecTest, AViewIsKeptAsAChange) {
  event::JobRegrouped joined;
  joined.kept = 2;
  joined.members.resize(1);
  joined.tuning.shares = {64, 13, 20};
  EXPECT_EQ(std::get<event::JobRegrouped>(*DecodeEvent(*EncodeEvent(joined))), joined);
  joined.kept = 3;
  EXPECT_EQ(DecodeEvent(*EncodeEvent(joined)).status().code(), absl::StatusCode::kDataLoss);
}

TEST(EventCodecTest, WhatScriptsPrepareAndLogIsKept) {
  const event::JobAdvanced running = {"j-1", absl::UnixEpoch(), JobState::kRunning, 9, true};
  EXPECT_EQ(std::get<event::JobAdvanced>(*DecodeEvent(*EncodeEvent(running))), running);
  event::JobEnded ended;
  ended.job_id = "j-1";
  ended.state = JobState::kSucceeded;
  ended.result.emplace().logged = {{"val_loss", 1}};
  ended.progress.logged = {{"reward", -2}};
  ended.progress.curve.emplace_back().logged = {{"loss", 3}};
  ended.members.emplace_back().progress.logged = {{"lr", 4}};
  ended.tuning.encoding = "int8";
  const auto back = std::get<event::JobEnded>(*DecodeEvent(*EncodeEvent(ended)));
  EXPECT_EQ(back.result, ended.result);
  EXPECT_EQ(back.progress, ended.progress);
  EXPECT_EQ(back.members, ended.members);
  EXPECT_EQ(back.tuning, ended.tuning);
}

TEST(EventCodecTest, LoggedNumbersAreBoundedWhenRead) {
  gossipgrad::store::StoredEvent stored;
  stored.set_version(kStoredEventVersion);
  auto& logged = *stored.mutable_reached()->add_members()->mutable_logged();
  for (int i = 0; i < 100; ++i) logged["n" + std::to_string(i)] = i;
  logged["a b"] = 1;
  const auto read = std::get<event::MembersReached>(*DecodeEvent(stored.SerializeAsString()));
  EXPECT_EQ(read.members.at(0).logged.size(), kMaxLoggedValues);
  EXPECT_FALSE(read.members.at(0).logged.contains("a b"));
}

TEST(EventCodecTest, WholeCheckpointsAndRestartsAreKept) {
  event::JobCheckpointed written{"j-1",
                                 {.name = "checkpoint-000002-view-3",
                                  .step = 4,
                                  .epoch = 0.5,
                                  .time = absl::FromUnixSeconds(6),
                                  .workers = 2,
                                  .replicas = 1,
                                  .bytes = 700}};
  EXPECT_FALSE(EncodeEvent(written).ok());  // the other part may never come
  written.checkpoint.replicas = 2;
  const absl::StatusOr<Event> read = DecodeEvent(*EncodeEvent(written));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(std::get<event::JobCheckpointed>(*read), written);
  const event::JobPutBack back = {"j-1", absl::FromUnixSeconds(7), "all are gone", "w", true};
  EXPECT_EQ(std::get<event::JobPutBack>(*DecodeEvent(*EncodeEvent(back))), back);
}

TEST(EventCodecTest, AStateOfANewerVersionIsRefused) {
  gossipgrad::store::StoredEvent stored;
  stored.set_version(kStoredEventVersion);
  stored.mutable_advanced()->set_state(static_cast<gossipgrad::v1::JobState>(77));
  EXPECT_EQ(DecodeEvent(stored.SerializeAsString()).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

TEST(EventCodecTest, AChangeOfANewerVersionIsRefused) {
  for (const int change : {0, 7}) {
    gossipgrad::store::StoredEvent stored;
    stored.set_version(kStoredEventVersion);
    stored.mutable_regrouped()->set_change(change);
    EXPECT_EQ(DecodeEvent(stored.SerializeAsString()).status().code(),
              absl::StatusCode::kFailedPrecondition);
  }
}

TEST(EventCodecTest, TheCurveOfAJobThatIsOverIsKept) {
  event::JobEnded ended;
  ended.job_id = "j-1";
  ended.state = JobState::kFailed;
  EpochPoint point{1, 50, 4.5, 850, 0.75, 0.5, 0.25, 0.125};
  point.test_loss = ended.progress.test_loss = 0.375;
  ended.progress.curve = {point, EpochPoint{.epoch = 2}};
  const absl::StatusOr<Event> read = DecodeEvent(*EncodeEvent(ended));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(std::get<event::JobEnded>(*read).progress.curve, ended.progress.curve);
  EXPECT_EQ(std::get<event::JobEnded>(*read).progress.test_loss, 0.375);
}

TEST(EventCodecTest, TheUseOfSpeedIsKept) {
  const SpeedUse use = {10, 160, 0.4, {{"a", 9, 32, 128, 1, 0.25}}, {{"data", "b", 0.6, "why"}}};
  event::JobEnded ended;
  ended.job_id = "j-1";
  ended.state = JobState::kSucceeded;
  ended.result.emplace().speed_use = ended.progress.total_speed_use = use;
  const absl::StatusOr<Event> read = DecodeEvent(*EncodeEvent(ended));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(std::get<event::JobEnded>(*read).progress, ended.progress);
  EXPECT_EQ(std::get<event::JobEnded>(*read).result.value().speed_use, use);
}

TEST(EventCodecTest, DamagedBytesAreDataLossOrAnEventButNeverACrash) {
  event::JobSubmitted submitted;
  submitted.job_id = "j-1";
  submitted.spec.name = "lenet";
  const std::string good = *EncodeEvent(submitted);
  EXPECT_EQ(DecodeEvent("").status().code(), absl::StatusCode::kDataLoss);
  for (size_t size = 0; size < good.size(); ++size) {
    DecodeEvent(good.substr(0, size)).status().IgnoreError();
  }
  ProtobufSilencer quiet;  // thousands of lines about bad UTF-8
  Rng rng(3, "damage");
  for (int round = 0; round < 20'000; ++round) {
    std::string bad = good;
    bad[rng.Below(bad.size())] ^= static_cast<char>(1 << rng.Below(8));
    DecodeEvent(bad).status().IgnoreError();
  }
}

}  // namespace
}  // namespace gg
