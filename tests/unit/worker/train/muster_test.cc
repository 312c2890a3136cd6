// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/muster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <numeric>
#include <string>
#include <thread>
#include <vector>

#include "core/rng.h"
#include "tests/support/inproc_peers.h"
#include "tests/support/sim_clock.h"
#include "tests/support/sim_network.h"
#include "worker/elastic/standing.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

constexpr int64_t kSamples = 77;
constexpr absl::Duration kPatience = absl::Seconds(60);  // only a failure waits for so long

// A worker's own standing, drawn from `rng`.
Standing Drawn(Rng& rng) {
  if (rng.Below(5) == 0) return Standing::OfNewcomer(static_cast<int64_t>(1 + rng.Below(9)));
  Standing own;
  own.epoch = 3 + rng.Below(4);
  own.has_model = {true};
  own.batches = {static_cast<int64_t>(1 + rng.Below(9))};
  own.broken_off = rng.Below(4) == 0;
  for (uint64_t epoch = 1; epoch <= own.epoch; ++epoch) {
    SampleSet& read = own.read.emplace(epoch, kSamples).first->second;
    for (int i = 0; i < 20; ++i) read.Insert(static_cast<SampleId>(rng.Below(kSamples)));
  }
  return own;
}

std::vector<Standing> DrawnFor(int size, Rng& rng) {
  std::vector<Standing> own;
  for (int r = 0; r < size; ++r) own.push_back(Drawn(rng));
  return own;
}

TEST(Standing, MergesInAnyOrderAndAsOftenAsOneLikes) {
  Rng rng(1, "test/standing");
  for (int round = 0; round < 300; ++round) {
    const auto size = static_cast<int>(1 + rng.Below(9));
    const std::vector<Standing> own = DrawnFor(size, rng);
    std::vector<Rank> order(static_cast<size_t>(size));
    std::iota(order.begin(), order.end(), 0);
    const auto at = [&](Rank r) { return own[static_cast<size_t>(r)].At(r, size); };
    Standing all = at(0);
    for (const Rank r : order) all.Merge(at(r));
    for (int again = 0; again < 3; ++again) {
      rng.Shuffle(absl::MakeSpan(order));
      // Two halves that have some in common.
      Standing left = at(order.front()), right = at(order.back());
      for (size_t i = 0; i < order.size(); ++i) {
        if (i <= order.size() / 2) left.Merge(at(order[i]));
        if (i >= order.size() / 2) right.Merge(at(order[i]));
      }
      Standing other = right;
      other.Merge(left);
      left.Merge(right);
      left.Merge(right);
      ASSERT_EQ(left, all);
      ASSERT_EQ(other, all);
    }
    uint64_t oldest = Standing::kNoEpoch;
    for (const Standing& one : own) oldest = std::min(oldest, one.epoch);
    ASSERT_EQ(all.epoch, oldest);
  }
}

TEST(Standing, IsReadAsItWasWrittenAndRefusesNonsense) {
  Rng rng(2, "test/standing");
  for (int round = 0; round < 300; ++round) {
    const auto size = static_cast<int>(1 + rng.Below(5));
    Standing standing =
        Drawn(rng).At(static_cast<Rank>(rng.Below(static_cast<uint64_t>(size))), size);
    const StandingForm form{.samples = kSamples, .size = size, .first_epoch = 1, .epochs = 7};
    std::vector<uint8_t> bytes(form.bytes());
    WriteStanding(standing, form, absl::MakeSpan(bytes));
    const auto read = ReadStanding(form, bytes);
    ASSERT_TRUE(read.ok()) << read.status();
    ASSERT_EQ(*read, standing);
    // Whatever comes, it is an error or a standing of this form.
    for (int i = 0; i < 20; ++i) {
      std::vector<uint8_t> damaged = bytes;
      for (int k = 0; k < 3; ++k) {
        damaged[rng.Below(damaged.size())] = static_cast<uint8_t>(rng.Below(256));
      }
      const auto other = ReadStanding(form, damaged);
      if (!other.ok()) continue;
      ASSERT_EQ(other->batches.size(), static_cast<size_t>(size));
      standing.Merge(*other);
    }
    bytes.pop_back();
    ASSERT_FALSE(ReadStanding(form, bytes).ok());
  }
}

TEST(Muster, AllLearnTheSameWhateverTheirNumber) {
  Rng rng(3, "test/muster");
  for (int size = 2; size <= 9; ++size) {
    SCOPED_TRACE(size);
    const std::vector<Standing> own = DrawnFor(size, rng);
    Standing expected = own[0].At(0, size);
    for (Rank r = 1; r < size; ++r) expected.Merge(own[static_cast<size_t>(r)].At(r, size));
    std::erase_if(expected.read, [&](const auto& read) { return read.first < expected.epoch; });
    std::vector<absl::StatusOr<Standing>> learnt(static_cast<size_t>(size));
    InprocPeers peers(size);
    peers.Run([&](Rank r) {
      Muster muster(peers.group(r), RealClock(), kSamples);
      learnt[static_cast<size_t>(r)] =
          muster.Run(own[static_cast<size_t>(r)], RealClock().Now() + kPatience);
    });
    for (const auto& standing : learnt) {
      ASSERT_TRUE(standing.ok()) << standing.status();
      EXPECT_EQ(*standing, expected);
    }
  }
}

Standing Beginner() {
  return {.has_model = {true}, .batches = {4}};
}

TEST(Muster, WhoReturnsDoesNotTakeTheOthersBackToEpochsThatTheyHaveClosed) {
  std::vector<Standing> own(3, Beginner());
  Standing without_the_first = Beginner();
  without_the_first.epoch = 3;
  own[0].read.emplace(0, kSamples).first->second.Insert(7);
  own[1].GoOnWith(without_the_first);
  own[1].read.emplace(3, kSamples).first->second.Insert(9);
  own[2] = Standing::OfNewcomer(4);
  InprocPeers peers(3);
  peers.Run([&](Rank r) {
    Muster muster(peers.group(r), RealClock(), kSamples);
    const auto all = muster.Run(own[static_cast<size_t>(r)], RealClock().Now() + kPatience);
    ASSERT_TRUE(all.ok()) << all.status();
    EXPECT_EQ(all->epoch, 3u);
    EXPECT_EQ(muster.first_epoch(), 3u);
    EXPECT_EQ(all->read, own[1].read);
  });
}

TEST(Muster, NamesWhoIsMissing) {
  InprocPeers peers(2);
  Muster muster(peers.group(0), RealClock(), kSamples);
  const auto standing = muster.Run(Beginner(), RealClock().Now());
  EXPECT_EQ(standing.status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_THAT(std::string(standing.status().message()), HasSubstr("rank 1 (w1)"));
}

TEST(Muster, RefusesWorkersWithOtherDataAndBytesOfOthers) {
  InprocPeers peers(2);
  std::vector<absl::Status> status(2);
  peers.Run([&](Rank r) {
    Muster muster(peers.group(r), RealClock(), kSamples + r);
    status[static_cast<size_t>(r)] = muster.Run(Beginner(), RealClock().Now() + kPatience).status();
  });
  for (const absl::Status& refused : status) {
    EXPECT_EQ(refused.code(), absl::StatusCode::kFailedPrecondition) << refused;
  }
  for (const size_t length : {size_t{40}, size_t{5}}) {
    InprocPeers others(2);
    const std::vector<uint8_t> foreign(length, 0xAB);
    others.group(1).Send(0, {Channel::kCollective, 1, 0}, foreign, [](const absl::Status&) {});
    Muster muster(others.group(0), RealClock(), kSamples);
    const auto standing = muster.Run(Beginner(), RealClock().Now() + kPatience);
    EXPECT_EQ(standing.status().code(), absl::StatusCode::kDataLoss) << standing.status();
    others.Close();
  }
}

TEST(Muster, ADamagedMessageOnlyBreaksItOff) {
  SimClock clock;
  View view;
  for (const char* id : {"w0", "w1", "w2"}) view.members.push_back({id, ""});
  SimNetwork network(clock, view, {});
  network.fate = [](Rank from, Rank /*to*/, const Tag& /*tag*/) {
    SimFate fate;
    if (from == 1) fate.kind = SimFate::kIsCorrupt;
    return fate;
  };
  std::vector<std::function<void()>> members;
  for (Rank r = 0; r < 3; ++r) {
    members.push_back([&, r] {
      const std::unique_ptr<PeerGroup> group = network.Join(r);
      Muster muster(*group, clock, kSamples);
      const auto standing = muster.Run(Beginner(), clock.Now() + kPatience);
      // They can begin anew: nobody has failed.
      EXPECT_TRUE(absl::IsUnavailable(standing.status()) ||
                  absl::IsDeadlineExceeded(standing.status()))
          << standing.status();
    });
  }
  ASSERT_TRUE(clock.Run(std::move(members)).ok());
}

TEST(Muster, IsAbortedFromAnotherThreadAndBeforeItBegins) {
  InprocPeers peers(2);
  Muster muster(peers.group(0), RealClock(), kSamples);
  std::thread other([&] { muster.Abort(absl::CancelledError("the job was stopped")); });
  const auto standing = muster.Run(Beginner(), absl::InfiniteFuture());
  other.join();
  EXPECT_EQ(standing.status(), absl::CancelledError("the job was stopped"));
  Muster late(peers.group(0), RealClock(), kSamples);
  late.Abort(absl::CancelledError("no"));
  EXPECT_EQ(late.Run(Beginner(), absl::InfiniteFuture()).status(), absl::CancelledError("no"));
}

}  // namespace
}  // namespace gg
