// SPDX-License-Identifier: Apache-2.0
#include "worker/train/common_stop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/inproc/inproc_transport.h"

namespace gg {
namespace {

using ::testing::ElementsAre;

struct Place {
  uint64_t step = 0;  // that the member is in when the order comes
  uint64_t held_until = 0;
  uint64_t first_step = 0;  // of its view
};

// Returns the steps that each member has ended when it leaves. A view has `size` members, of which
// only the first, at their `places`, get the order.
std::vector<uint64_t> StepsOnLeaving(int size, const std::vector<Place>& places,
                                     const std::vector<Rank>& staying, bool changes_shares) {
  const std::unique_ptr<InprocNetwork> network = MakeInprocNetwork();
  std::vector<std::unique_ptr<Transport>> transports;
  View view{.number = 1, .members = {}};
  for (int rank = 0; rank < size; ++rank) {
    transports.push_back(network->MakeTransport({}));
    view.members.push_back({std::to_string(rank), transports.back()->local_address()});
  }
  std::vector<std::unique_ptr<PeerGroup>> groups(transports.size());
  for (Rank rank = 0; rank < size; ++rank)
    groups[rank] = transports[rank]->Join("job", view, rank).value();

  std::vector<uint64_t> ended(places.size());
  std::latch all_have_left(std::ssize(places));
  std::vector<std::jthread> members;
  members.reserve(places.size());
  for (size_t rank = 0; rank < places.size(); ++rank) {
    members.emplace_back([&, rank] {
      std::atomic<bool> leaves = false;
      CommonStop stop(*groups[rank], [&leaves] { leaves = true; });
      const Place& place = places[rank];
      uint64_t& step = ended[rank];
      for (step = place.first_step; stop.BeginStep(step, place.held_until), !leaves; ++step) {
        if (step == place.step) stop.Propose(staying, changes_shares);
        stop.EndStep(place.held_until);
      }
      all_have_left.arrive_and_wait();
    });
  }
  members.clear();
  return ended;
}

TEST(CommonStopTest, ThoseBehindTakeTheStepsThatAnotherHasBegun) {
  EXPECT_THAT(StepsOnLeaving(3, {{5}, {7}, {4}}, {0, 1, 2}, false), ElementsAre(8, 8, 8));
}

TEST(CommonStopTest, AMemberThatIsGoneHasNoSay) {
  EXPECT_THAT(StepsOnLeaving(3, {{5}, {6}}, {0, 1}, false), ElementsAre(7, 7));
}

TEST(CommonStopTest, OnlyNewSharesWaitForTheEndOfAHold) {
  EXPECT_THAT(StepsOnLeaving(2, {{7, 10}, {8}}, {0, 1}, true), ElementsAre(10, 10));
  EXPECT_THAT(StepsOnLeaving(2, {{7, 10}, {8}}, {0, 1}, false), ElementsAre(9, 9));
}

TEST(CommonStopTest, AHoldCountsFromTheFirstStepOfItsLoop) {
  EXPECT_THAT(StepsOnLeaving(2, {{7, 10, 7}, {7, 10, 7}}, {0, 1}, true), ElementsAre(10, 10));
}

TEST(CommonStopTest, NobodyWaitsForAMemberThatIsFarBehind) {
  EXPECT_THAT(StepsOnLeaving(2, {{.step = 5, .first_step = 5}, {500}}, {0, 1}, false),
              ElementsAre(6, 501));
}

TEST(CommonStopTest, EachLeavesWhereItIsIfOneStaysSilent) {
  EXPECT_THAT(StepsOnLeaving(3, {{5}, {7}}, {0, 1, 2}, false), ElementsAre(6, 8));
}

}  // namespace
}  // namespace gg
