// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/partners_ahead.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "core/schedule/rotated_schedule.h"
#include "worker/exchange/schedule_of.h"
#include "worker/transport/link_bound.h"

namespace gg {
namespace {

// Notes whom it is to connect to.
class ConnectedGroup final : public PeerGroup {
 public:
  const View& view() const override { return view_; }
  Rank self() const override { return 0; }
  void Send(Rank, Tag, ConstBytes, Done) override {}
  void Recv(Rank, Tag, Bytes, Done) override {}
  void CancelRecv(Rank, Tag) override {}
  void Expire(Channel, uint64_t) override {}
  void Connect(Rank peer) override { asked.push_back(peer); }
  PeerStats stats() const override { return {}; }
  std::string DescribePeer(Rank) const override { return ""; }

  std::vector<Rank> asked;

 private:
  const View view_;
};

TEST(PartnersAhead, EveryPartnerIsConnectedToBeforeItsRound) {
  for (const char* const name : {"dissemination", "random", "ring"}) {
    SCOPED_TRACE(name);
    const auto schedule = MakeSchedule(name, {.size = 7, .seed = 3}).value();
    ConnectedGroup group;
    PartnersAhead ahead(*schedule, 2, group);
    // A worker that is late passes over some.
    for (const uint64_t round : {0, 1, 2, 3, 4, 9, 10, 11, 12}) {
      const std::vector<Rank> before = std::exchange(group.asked, {});
      const Partners partners = ahead.Of(round);
      EXPECT_EQ(partners, schedule->At(2, round));
      const bool in_order = round != 0 && round != 9;
      for (const Rank peer : {partners.send_to, partners.recv_from}) {
        const std::vector<Rank>& asked = in_order ? before : group.asked;
        EXPECT_TRUE(peer < 0 || std::ranges::count(asked, peer) > 0) << round;
      }
      EXPECT_EQ(std::ranges::count(group.asked, -1), 0);
    }
  }
}

TEST(PartnersAhead, ALargeViewConnectsTwoRoundsAheadToThePartnersOfTheTable) {
  const auto schedule = MakeSchedule("dissemination", {.size = 100, .seed = 3}).value();
  ConnectedGroup group;
  PartnersAhead ahead(*schedule, 2, group);
  for (uint64_t round = 0; round < 40; ++round) {
    group.asked.clear();
    EXPECT_EQ(ahead.Of(round), schedule->Table(round)[2]);
    const Partners later = schedule->Table(round + 2)[2];
    EXPECT_GT(std::ranges::count(group.asked, later.send_to), 0) << round;
    EXPECT_GT(std::ranges::count(group.asked, later.recv_from), 0) << round;
  }
}

static_assert(IsLargeView(RotatedSchedule::kHeldFromSize) &&
              !IsLargeView(RotatedSchedule::kHeldFromSize - 1));

// Of a worker that keeps the links that it has used last, as the transport does.
double ConnectionsPerStep(int size) {
  constexpr int kSteps = 1000;
  View view;
  for (Rank rank = 0; rank < size; ++rank) {
    view.members.push_back({std::to_string(rank), "grpc:h:1"});
  }
  const auto schedule = ScheduleOf(ExchangeSpec(), 3, size, &view).value();
  ConnectedGroup group;
  PartnersAhead ahead(*schedule, 2, group);
  for (int step = 0; step < kSteps; ++step) {
    const Partners partners = ahead.Of(step);
    // And the neighbours on the sample ring.
    for (const Rank peer : {partners.send_to, partners.recv_from, 1, 3}) group.Connect(peer);
  }
  std::vector<Rank> links;
  double opened = 0;
  for (const Rank peer : group.asked) {
    if (std::erase(links, peer) == 0) ++opened;
    links.push_back(peer);
    if (std::ssize(links) > LinkBound(size)) links.erase(links.begin());
  }
  return opened / kSteps;
}

TEST(PartnersAhead, ALargeViewRarelyOpensAConnection) {
  for (const int size : {18, 32, 64, 100, 500, 4000}) {
    EXPECT_LT(ConnectionsPerStep(size), 0.2) << size;
  }
}

}  // namespace
}  // namespace gg
