// SPDX-License-Identifier: Apache-2.0
//
// What must hold of a history whatever is added to it: jobs of a second and of months, reports that stop and go on, workers that
// come and go.
#include "coordinator/history/history_keeper.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/store/history.pb.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
namespace store = gossipgrad::store;
using ::testing::ElementsAre;
using ::testing::FloatEq;
using ::testing::SizeIs;

const absl::Time kStart = absl::FromUnixSeconds(1'700'000'000);

HistorySample At(absl::Duration since, uint64_t step, double loss) {
  HistorySample sample;
  *sample.point.mutable_time() = ToProto(kStart + since);
  sample.point.set_step(step);
  sample.point.set_loss(loss);
  sample.point.set_loss_min(loss);
  sample.point.set_loss_max(loss);
  sample.point.set_samples_per_second(100);
  sample.point.set_staleness_steps(-1);
  sample.point.set_test_accuracy(-1);
  return sample;
}

std::vector<absl::Time> Times(const v1::JobHistory& history) {
  std::vector<absl::Time> times;
  for (const v1::HistoryPoint& point : history.points()) times.push_back(FromProto(point.time()));
  return times;
}

// Each point's mean times the samples that it stands for.
double SumOfLosses(const HistoryKeeper& keeper) {
  store::StoredHistory stored;
  EXPECT_TRUE(stored.ParseFromString(keeper.Stored()));
  double sum = 0;
  for (int i = 0; i < stored.samples_size(); ++i) {
    sum += stored.samples(i) * stored.history().points(i).loss();
  }
  return sum;
}

struct Course {
  const char* name;
  absl::Duration length;
  int samples;
};

class AnyCourse : public testing::TestWithParam<Course> {};

TEST_P(AnyCourse, IsKeptWholeInOrderAndWithinTheBound) {
  const Course& course = GetParam();
  Rng rng(17, course.name);
  HistoryKeeper keeper("j");
  double sum = 0, least = 1e9, most = 0;
  absl::Duration since;
  for (int i = 1; i <= course.samples; ++i) {
    // Now and then the job waits for a while.
    const double pace = rng.Below(50) == 0 ? 20 : 0.5 + rng.Uniform();
    since += pace * course.length / course.samples;
    const double loss = rng.Uniform();
    sum += loss;
    least = std::min(least, loss);
    most = std::max(most, loss);
    keeper.Add(At(since, static_cast<uint64_t>(i), loss));
    if (i % 97 == 0) {
      ASSERT_LE(keeper.Show().points_size(), HistoryKeeper::kMostPoints);
    }
  }
  const v1::JobHistory history = keeper.Show();
  ASSERT_LE(history.points_size(), HistoryKeeper::kMostPoints);
  const std::vector<absl::Time> times = Times(history);
  EXPECT_TRUE(std::is_sorted(times.begin(), times.end()));
  EXPECT_EQ(times.back(), kStart + absl::Floor(since, absl::Nanoseconds(1)));
  // The first point is of the beginning, however much has been merged since.
  EXPECT_LE(times.front() - kStart, since / 20 + course.length / course.samples * 20);
  EXPECT_EQ(history.points().rbegin()->step(), static_cast<uint64_t>(course.samples));
  double lowest = 1e9, highest = 0;
  for (const v1::HistoryPoint& point : history.points()) {
    EXPECT_LE(point.loss_min(), point.loss());
    EXPECT_GE(point.loss_max(), point.loss());
    EXPECT_NEAR(point.samples_per_second(), 100, 1e-6);
    lowest = std::min(lowest, point.loss_min());
    highest = std::max(highest, point.loss_max());
  }
  EXPECT_EQ(lowest, least);
  EXPECT_EQ(highest, most);
  EXPECT_NEAR(SumOfLosses(keeper), sum, 1e-6 * sum) << "a mean is not that of its samples";
  if (course.samples > 2 * HistoryKeeper::kMostPoints) {
    EXPECT_GE(history.points_size(), HistoryKeeper::kMostPoints / 8) << "coarser than need be";
  }
}

INSTANTIATE_TEST_SUITE_P(Courses, AnyCourse,
                         testing::Values(Course{"one_second", absl::Seconds(1), 5},
                                         Course{"two_minutes", absl::Minutes(2), 600},
                                         Course{"an_hour", absl::Hours(1), 6000},
                                         Course{"a_month", absl::Hours(24 * 30), 20000}),
                         [](const auto& course) { return std::string(course.param.name); });

TEST(HistoryKeeperTest, WhatIsNotKnownDoesNotCount) {
  const double kNone = std::numeric_limits<double>::quiet_NaN();
  HistoryKeeper keeper("j");
  HistorySample sample = At(absl::ZeroDuration(), 1, kNone);
  keeper.Add(sample);
  EXPECT_TRUE(std::isnan(keeper.Show().points(0).loss()));
  EXPECT_EQ(keeper.Show().points(0).staleness_steps(), -1);
  sample = At(absl::Milliseconds(1), 2, 3);
  sample.point.set_staleness_steps(2);
  sample.point.set_test_accuracy(0.5);
  keeper.Add(sample);
  keeper.Add(At(absl::Milliseconds(2), 3, kNone));
  const v1::JobHistory history = keeper.Show();
  ASSERT_EQ(history.points_size(), 1);
  EXPECT_EQ(history.points(0).loss(), 3);
  EXPECT_EQ(history.points(0).staleness_steps(), 2);
  EXPECT_EQ(history.points(0).test_accuracy(), 0.5);
  EXPECT_EQ(history.points(0).step(), 3u);
}

TEST(HistoryKeeperTest, AClockThatWasSetBackDoesNotDisturbTheOrder) {
  HistoryKeeper keeper("j");
  keeper.Add(At(absl::Hours(1), 1, 1));
  keeper.Add(At(absl::Minutes(1), 2, 3));
  EXPECT_THAT(Times(keeper.Show()), ElementsAre(kStart + absl::Hours(1)));
  EXPECT_EQ(keeper.Show().points(0).step(), 2u);
}

HistorySample WithPaces(int second, const std::vector<std::pair<std::string, float>>& paces) {
  HistorySample sample = At(absl::Seconds(second), 1, 1);
  for (const auto& [id, seconds] : paces) sample.workers[id] = {seconds, seconds / 4, seconds / 2};
  return sample;
}

TEST(HistoryKeeperTest, WorkersThatComeAndGoHaveGaps) {
  HistoryKeeper keeper("j");
  keeper.Add(WithPaces(0, {{"a", 1}}));
  keeper.Add(WithPaces(1, {{"a", 1}, {"b", 2}}));
  keeper.Add(WithPaces(2, {{"b", 2}}));
  const v1::JobHistory history = keeper.Show();
  ASSERT_EQ(history.workers_size(), 2);
  EXPECT_EQ(history.workers(0).worker_id(), "b") << "the slower one comes first";
  EXPECT_THAT(history.workers(0).step_seconds(), ElementsAre(-1, 2, 2));
  EXPECT_THAT(history.workers(0).data_seconds(), ElementsAre(-1, 0.5, 0.5));
  EXPECT_THAT(history.workers(1).step_seconds(), ElementsAre(1, 1, -1));
  EXPECT_THAT(history.workers(1).wait_seconds(), ElementsAre(0.5, 0.5, -1));
  EXPECT_EQ(history.workers_left_out(), 0u);
}

TEST(HistoryKeeperTest, OfManyWorkersTheSlowestAreKept) {
  HistoryKeeper keeper("j");
  std::vector<std::pair<std::string, float>> paces;
  for (int i = 0; i < 200; ++i) paces.emplace_back(absl::StrCat("w", i), 1.0f);
  for (int second = 0; second < 20; ++second) keeper.Add(WithPaces(second, paces));
  const v1::JobHistory alike = keeper.Show();
  paces[199].second = 5;
  paces[198].second = 4;
  for (int second = 20; second < 700; ++second) keeper.Add(WithPaces(second, paces));
  const v1::JobHistory history = keeper.Show();
  EXPECT_THAT(history.workers(), SizeIs(HistoryKeeper::kMostTracks));
  EXPECT_EQ(history.workers_left_out(), 200u - HistoryKeeper::kMostTracks);
  EXPECT_EQ(history.workers(0).worker_id(), "w199");
  EXPECT_THAT(*history.workers(0).step_seconds().rbegin(), FloatEq(5));
  EXPECT_EQ(history.workers(1).worker_id(), "w198");
  for (const v1::WorkerTrack& track : history.workers()) {
    EXPECT_EQ(track.step_seconds_size(), history.points_size());
  }
  int stayed = 0;
  for (const v1::WorkerTrack& track : history.workers()) {
    stayed += static_cast<int>(
        std::count_if(alike.workers().begin(), alike.workers().end(),
                      [&](const auto& before) { return before.worker_id() == track.worker_id(); }));
  }
  EXPECT_EQ(stayed, HistoryKeeper::kMostTracks - 2) << "workers that are alike keep their tracks";
}

TEST(HistoryKeeperTest, GoesOnAsIfItHadNotBeenStored) {
  HistoryKeeper straight("j"), stored("j");
  for (int second = 0; second < 1500; ++second) {
    const HistorySample sample = WithPaces(second, {{"a", 1.0f + static_cast<float>(second)}});
    straight.Add(sample);
    stored.Add(sample);
    if (second % 100 != 0) continue;
    absl::StatusOr<HistoryKeeper> read = HistoryKeeper::Read(stored.Stored());
    ASSERT_TRUE(read.ok()) << read.status();
    stored = *std::move(read);
  }
  EXPECT_EQ(straight.Show().SerializeAsString(), stored.Show().SerializeAsString());
}

TEST(HistoryKeeperTest, WhatIsNoHistoryIsRefused) {
  HistoryKeeper keeper("j");
  keeper.Add(WithPaces(0, {{"a", 1}}));
  const std::string good = keeper.Stored();
  EXPECT_EQ(HistoryKeeper::Read("nonsense").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(HistoryKeeper::Read("").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_FALSE(HistoryKeeper::Read(good.substr(0, good.size() / 2)).ok());
  std::string newer = good;
  newer[1] = 99;  // the version is the first field
  EXPECT_EQ(HistoryKeeper::Read(newer).status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST(HistoryKeeperTest, LoggedNumbersOfOneSpanAreTheNewest) {
  HistoryKeeper keeper("j");
  for (const double reward : {-1, -2, -6}) {
    HistorySample sample = At(absl::ZeroDuration(), 1, 1);
    (*sample.point.mutable_logged())["reward"] = reward;
    keeper.Add(sample);
  }
  EXPECT_DOUBLE_EQ(HistoryKeeper::Read(keeper.Stored())->Show().points(0).logged().at("reward"),
                   -6);
}

}  // namespace
}  // namespace gg
