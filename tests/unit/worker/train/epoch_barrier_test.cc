// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/epoch_barrier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "tests/support/sim_network.h"

namespace gg {
namespace {

// A view that begins after three epochs.
class EpochBarriers : public ::testing::Test {
 protected:
  static constexpr int kMembers = 5;
  static constexpr absl::Duration kLongWait = absl::Seconds(30);

  EpochBarriers() {
    for (Rank r = 0; r < kMembers; ++r) {
      groups_.push_back(network_.Join(r));
      barriers_.push_back(std::make_unique<EpochBarrier>(*groups_.back(), 3));
    }
  }

  void Await(size_t rank) { barriers_[rank]->Await(clock_, clock_.Now() + kLongWait); }
  std::vector<uint64_t> Passed() const {
    std::vector<uint64_t> passed;
    passed.reserve(barriers_.size());
    for (const auto& barrier : barriers_) passed.push_back(barrier->passed());
    return passed;
  }

  SimClock clock_;
  SimNetwork network_{clock_, kMembers, {}};
  std::vector<std::unique_ptr<PeerGroup>> groups_;
  std::vector<std::unique_ptr<EpochBarrier>> barriers_;
};

TEST_F(EpochBarriers, FollowTheSlowestMemberAlsoOverCorruptMessages) {
  network_.fate = [](Rank, Rank, const Tag&) {
    SimFate fate;
    fate.kind = SimFate::kIsCorrupt;
    return fate;
  };
  const auto body = [&] {
    for (size_t r = 0; r + 1 < kMembers; ++r) barriers_[r]->Arrive(9);
    for (const uint64_t slowest : {3, 4, 7}) {
      barriers_.back()->Arrive(slowest);
      Await(0);
      EXPECT_THAT(Passed(), ::testing::Each(slowest));
    }
    barriers_.back()->Arrive(9);
    const absl::Time begin = clock_.Now();
    Await(0);
    EXPECT_EQ(barriers_[0]->passed(), 9u);
    EXPECT_LT(clock_.Now() - begin, kLongWait);
  };
  EXPECT_TRUE(clock_.Run({body}).ok());
}

TEST_F(EpochBarriers, ALostNeighbourOrARequestEndsTheWait) {
  const auto body = [&] {
    barriers_[0]->Arrive(4);
    barriers_[2]->Arrive(4);
    network_.Kill(kMembers - 1);
    Await(0);
    barriers_[2]->StopWaiting();
    Await(2);
    EXPECT_LT(clock_.elapsed(), kLongWait);
    EXPECT_THAT(Passed(), ::testing::Each(3u));
  };
  EXPECT_TRUE(clock_.Run({body}).ok());
}

}  // namespace
}  // namespace gg
