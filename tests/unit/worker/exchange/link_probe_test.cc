// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/link_probe.h"

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "tests/support/sim_clock.h"
#include "tests/support/sim_network.h"

namespace gg {
namespace {

constexpr double kMbit = 1e6 / 8;
constexpr size_t kLenetBytes = 1'724'320;

class DescribedGroup final : public PeerGroup {
 public:
  explicit DescribedGroup(std::unique_ptr<PeerGroup> group) : group_(std::move(group)) {}
  const View& view() const override { return group_->view(); }
  Rank self() const override { return group_->self(); }
  void Send(Rank to, Tag tag, ConstBytes from, Done done) override {
    group_->Send(to, tag, from, std::move(done));
  }
  void Recv(Rank from, Tag tag, Bytes into, Done done) override {
    group_->Recv(from, tag, into, std::move(done));
  }
  void CancelRecv(Rank from, Tag tag) override { group_->CancelRecv(from, tag); }
  void Expire(Channel channel, uint64_t step) override { group_->Expire(channel, step); }
  PeerStats stats() const override { return {.received_bytes = received_bytes}; }
  std::string DescribePeer(Rank /*peer*/) const override { return path; }

  std::string path = "grpc over tcp";
  uint64_t received_bytes = 0;

 private:
  std::unique_ptr<PeerGroup> group_;
};

// Rank 0 probes rank 1. Each sends through a token bucket like that of tests/support/harness/net.py.
class LinkProbeTest : public testing::Test {
 protected:
  LinkProbeTest() {
    network_.on_send = [this](Rank from, Rank, const Tag&, ConstBytes bytes) {
      last_bytes_ = bytes.size();
      if (from == 0) sent_bytes_ += static_cast<double>(bytes.size());
    };
    network_.fate = [this](Rank from, Rank, const Tag&) {
      return SimFate{fate_(messages_++), Enqueue(from, last_bytes_) + round_trip_ / 2};
    };
  }

  // Returns the time until the last byte has left.
  absl::Duration Enqueue(Rank from, size_t bytes) {
    const absl::Duration burst = std::max(absl::Milliseconds(4), absl::Seconds(64'000 / rate_));
    absl::Time& free_at = free_at_[static_cast<size_t>(from)];
    free_at =
        std::max(free_at, clock_.Now() - burst) + absl::Seconds(static_cast<double>(bytes) / rate_);
    return std::max(free_at - clock_.Now(), absl::ZeroDuration());
  }

  // Each step begins by queueing `exchanged` bytes in both directions.
  void Train(absl::Duration time, absl::Duration step = absl::Milliseconds(20),
             size_t exchanged = 0, bool wanted = true) {
    const auto body = [&] {
      for (const absl::Time end = clock_.Now() + time; clock_.Now() < end;) {
        for (const Rank rank : {0, 1}) Enqueue(rank, exchanged);
        first_.received_bytes += exchanged + beside_;
        sender_->Poll(wanted);
        if (receiver_) receiver_->Poll(false);
        clock_.Compute(std::min(step, end - clock_.Now()));
      }
      at_end_ = sender_->estimate();
    };
    ASSERT_TRUE(clock_.Run({body}).ok());
  }

  void ExpectRate() const { EXPECT_NEAR(at_end_.bytes_per_second / rate_, 1, 0.05) << rate_; }

  double rate_ = 100 * kMbit;
  absl::Duration round_trip_ = absl::Milliseconds(1);
  std::function<SimFate::Kind(int)> fate_ = [](int) { return SimFate::kArrives; };
  std::array<absl::Time, 2> free_at_ = {absl::InfinitePast(), absl::InfinitePast()};
  int messages_ = 0;
  size_t beside_ = 0;  // bytes per step that arrive over other connections
  size_t last_bytes_ = 0;
  double sent_bytes_ = 0;
  LinkEstimate at_end_;

  SimClock clock_;
  SimNetwork network_{clock_, 2, {.min_delay = {}, .max_delay = {}}};
  DescribedGroup first_{network_.Join(0)}, second_{network_.Join(1)};
  std::optional<LinkProbe> sender_{std::in_place, first_, clock_, kLenetBytes};
  std::optional<LinkProbe> receiver_{std::in_place, second_, clock_, kLenetBytes};
};

TEST_F(LinkProbeTest, MeasuresASaturatedLinkSoon) {
  Train(absl::Milliseconds(400), absl::Seconds(kLenetBytes / rate_), kLenetBytes);
  ExpectRate();
}

TEST_F(LinkProbeTest, TheLinkIsAtLeastAsFastAsWhatArrives) {
  beside_ = 500'000;
  Train(absl::Milliseconds(400));
  EXPECT_NEAR(at_end_.bytes_per_second, 200 * kMbit, kMbit);
  beside_ = 10'000;
  Train(absl::Seconds(3));
  ExpectRate();
}

TEST_F(LinkProbeTest, OnePollSufficesAndTheBurstDoesNotCount) {
  rate_ = 500 * kMbit;  // the first body fits into the burst
  round_trip_ = absl::Milliseconds(50);
  Train(absl::Milliseconds(400), absl::Seconds(1));
  ExpectRate();
  EXPECT_NEAR(at_end_.round_trip_seconds, 0.05, 0.001);
}

TEST_F(LinkProbeTest, OutlastsTheSlowStartOfALongLink) {
  rate_ = 5 * kMbit;
  round_trip_ = absl::Milliseconds(60);
  fate_ = [this](int) {
    const double window = rate_ * absl::ToDoubleSeconds(round_trip_);
    if (static_cast<double>(last_bytes_) > window / 2) rate_ = std::min(1.5 * rate_, 200 * kMbit);
    return SimFate::kArrives;
  };
  Train(absl::Seconds(2), absl::Seconds(2));
  EXPECT_NEAR(at_end_.bytes_per_second, 200 * kMbit, 10 * kMbit);
}

TEST_F(LinkProbeTest, QueueingBehindTheExchangeIsNotLatency) {
  Train(absl::Seconds(5), absl::Milliseconds(60), kLenetBytes / 4);
  ExpectRate();
  EXPECT_NEAR(at_end_.round_trip_seconds, 0.001, 0.001);
}

TEST_F(LinkProbeTest, RanksThatMeasureAtOnceDoNotTakeEachOthersBodiesForLatency) {
  rate_ = 2 * kMbit;
  const auto measure = [](LinkProbe& probe) {
    return [&probe] { probe.Measure(absl::Seconds(10), [] { return false; }); };
  };
  ASSERT_TRUE(clock_.Run({measure(*sender_), measure(*receiver_)}).ok());
  for (const LinkEstimate& estimate : {sender_->estimate(), receiver_->estimate()}) {
    EXPECT_NEAR(estimate.round_trip_seconds, 0.001, 0.001);
    EXPECT_NEAR(estimate.bytes_per_second / rate_, 1, 0.05);
  }
}

TEST_F(LinkProbeTest, FollowsAChangeInEitherDirection) {
  for (const auto& [mbit, milliseconds] :
       {std::pair{1000, 1}, {100, 50}, {500, 2}, {200, 20}, {10000, 1}}) {
    rate_ = mbit * kMbit;
    round_trip_ = absl::Milliseconds(milliseconds);
    Train(absl::Seconds(5));
    EXPECT_NEAR(at_end_.round_trip_seconds, milliseconds / 1e3, 0.001);
    if (mbit <= 1000) ExpectRate();
  }
  EXPECT_GT(at_end_.bytes_per_second, 5000 * kMbit);  // the largest body fits into the burst
}

TEST_F(LinkProbeTest, OneBodyShowsACollapseAndTheNextOnesItsEnd) {
  rate_ = 1000 * kMbit;
  Train(absl::Seconds(3));
  Train(absl::Seconds(3), absl::Seconds(1), 0, /*wanted=*/false);
  rate_ = 5 * kMbit;
  sender_->Poll(true);
  Train(absl::Seconds(5), absl::Seconds(1), 0, /*wanted=*/false);
  ExpectRate();
  rate_ = 1000 * kMbit;
  Train(absl::Seconds(1));
  ExpectRate();
}

TEST_F(LinkProbeTest, TakesTwoPercentOfTheLink) {
  for (const int mbit : {10, 100, 1000}) {
    rate_ = mbit * kMbit;
    Train(absl::Seconds(30));
    sent_bytes_ = 0;
    Train(absl::Seconds(100));
    EXPECT_LT(sent_bytes_ / (100 * rate_), 0.022) << mbit;
    ExpectRate();
  }
}

TEST_F(LinkProbeTest, SendsNothingUnwantedOrWithinAHost) {
  Train(absl::Seconds(1), absl::Milliseconds(20), 0, /*wanted=*/false);
  for (const char* path : {"grpc over unix socket, connected", "shared memory"}) {
    first_.path = path;
    receiver_.reset();
    sender_.emplace(first_, clock_, kLenetBytes);
    Train(absl::Seconds(1));
  }
  EXPECT_EQ(messages_, 0);
  EXPECT_EQ(at_end_.bytes_per_second, 0);
}

TEST_F(LinkProbeTest, SurvivesTheLossOrCorruptionOfAnyMessage) {
  for (const SimFate::Kind kind : {SimFate::kVanishes, SimFate::kIsCorrupt}) {
    for (int victim = 0; victim < 5; ++victim) {
      // The next probe has a body, and so five messages.
      Train(absl::Seconds(10), absl::Seconds(1), 0, /*wanted=*/false);
      fate_ = [kind, number = messages_ + victim](int message) {
        return message == number ? kind : SimFate::kArrives;
      };
      rate_ = (rate_ == 100 * kMbit ? 300 : 100) * kMbit;
      Train(absl::Seconds(7));
      ExpectRate();
    }
  }
}

TEST_F(LinkProbeTest, SurvivesABrokenConnection) {
  Train(absl::Seconds(2));
  network_.Break(0, 1);
  rate_ = 300 * kMbit;
  Train(absl::Seconds(10));
  ExpectRate();
}

TEST_F(LinkProbeTest, APeerThatNeverAnswersGetsOneBody) {
  receiver_.reset();
  Train(absl::Seconds(100));
  EXPECT_EQ(messages_, 2 + 8);
  EXPECT_EQ(at_end_.bytes_per_second, 0);
  EXPECT_EQ(at_end_.round_trip_seconds, 0);
}

TEST_F(LinkProbeTest, StartsNothingAfterItsDestructor) {
  sender_->Poll(true);
  sender_.reset();
  ASSERT_TRUE(clock_.Run({}).ok());
  EXPECT_EQ(messages_, 5);
}

}  // namespace
}  // namespace gg
