// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/model_handover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "kernels/reference/reference_device.h"
#include "tests/support/inproc_peers.h"
#include "tests/support/sim_network.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr absl::Duration kFetchPatience = absl::Seconds(60);  // only a failure waits for so long

// A replica of `floats` parameters, two vectors of state and three buffers, all of them counted up from `first`.
struct Replica {
  Replica(int64_t floats, float first) : device(MakeReferenceDevice()) {
    TensorInfo tensor;
    tensor.name = "weight";
    tensor.shape = {floats};
    BlockInfo block;
    block.name = "layer";
    block.tensors.push_back(std::move(tensor));
    arena = ParamArena::Create(*device, {block}, 3).value();
    EXPECT_TRUE(arena->AllocateState(*device, 2).ok());
    stream = device->MakeStream().value();
    for (const Flat part : {arena->weights(), arena->state(0), arena->state(1), arena->buffers()}) {
      for (float& value : part) value = first++;
    }
  }
  std::vector<float> Values() {
    std::vector<float> values;
    for (const Flat part : {arena->weights(), arena->state(0), arena->state(1), arena->buffers()}) {
      values.insert(values.end(), part.begin(), part.end());
    }
    return values;
  }
  std::unique_ptr<Device> device;
  std::unique_ptr<ParamArena> arena;
  std::unique_ptr<Stream> stream;
};

absl::Status Fetch(Replica& replica, PeerGroup& group, Rank from) {
  ModelFetch fetch(*replica.device, *replica.stream, *replica.arena, group, RealClock());
  return fetch.Run(from, kFetchPatience);
}

TEST(ModelHandover, NewcomersGetAllOfTheReplicaAsItWas) {
  // More than one message, and the last one not full.
  Replica member(600000, 1), first(600000, -5), second(600000, -7);
  const std::vector<float> expected = member.Values();
  InprocPeers peers(3);
  ASSERT_TRUE(
      ModelOffer(peers.group(1)).Begin(*member.device, *member.stream, *member.arena, {0, 2}).ok());
  for (float& weight : member.arena->weights()) weight = 0;  // it trains on
  EXPECT_TRUE(Fetch(first, peers.group(0), 1).ok());
  EXPECT_TRUE(Fetch(second, peers.group(2), 1).ok());
  EXPECT_EQ(first.Values(), expected);
  EXPECT_EQ(second.Values(), expected);
  peers.Close();
}

TEST(ModelHandover, AnotherModelOrOneThatIsNotFiniteChangesNothing) {
  for (const bool finite : {true, false}) {
    Replica member(finite ? 10 : 30, 1), newcomer(30, -5);
    if (!finite) member.arena->state(1)[7] = std::numeric_limits<float>::infinity();
    const std::vector<float> before = newcomer.Values();
    InprocPeers peers(2);
    ASSERT_TRUE(
        ModelOffer(peers.group(0)).Begin(*member.device, *member.stream, *member.arena, {1}).ok());
    const absl::Status status = Fetch(newcomer, peers.group(1), 0);
    EXPECT_EQ(status.code(), absl::StatusCode::kDataLoss) << status;
    EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("rank 0 (w0)"));
    EXPECT_EQ(newcomer.Values(), before);
    peers.Close();
  }
}

TEST(ModelHandover, AMemberThatDiesMeanwhileIsNamed) {
  Replica newcomer(30, 1);
  const auto network = MakeInprocNetwork();
  View view{.number = 2, .members = {}};
  std::vector<std::unique_ptr<Transport>> ends;
  for (const char* id : {"old", "new"}) {
    ends.push_back(network->MakeTransport({}));
    view.members.push_back({id, ends.back()->local_address()});
  }
  std::unique_ptr<PeerGroup> member = ends[0]->Join("job", view, 0).value();
  const std::unique_ptr<PeerGroup> group = ends[1]->Join("job", view, 1).value();
  std::thread death([&] { member = nullptr; });
  const absl::Status status = Fetch(newcomer, *group, 0);
  death.join();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("rank 0 (old)"));
}

TEST(ModelHandover, EndsWithTheReasonOfAnAbortAndWhenNothingComes) {
  Replica newcomer(30, 1);
  InprocPeers peers(2);
  ModelFetch fetch(*newcomer.device, *newcomer.stream, *newcomer.arena, peers.group(1),
                   RealClock());
  fetch.Abort(absl::CancelledError("the job was stopped"));
  EXPECT_TRUE(absl::IsCancelled(fetch.Run(0, kFetchPatience)));
  ModelFetch late(*newcomer.device, *newcomer.stream, *newcomer.arena, peers.group(1), RealClock());
  EXPECT_TRUE(absl::IsDeadlineExceeded(late.Run(0, absl::ZeroDuration())));
  peers.Close();
}

// A model of three pieces, in virtual time.
class HurtHandover : public ::testing::Test {
 protected:
  // The second piece has `fate` the first `times` that it is sent; all that the newcomer says is damaged.
  absl::Status HandOver(SimFate::Kind fate, int times) {
    SimClock clock;
    SimNetwork network(clock, 2, {});
    network.fate = [&](Rank from, Rank, const Tag& tag) {
      SimFate decided;
      if (from == 1) decided.kind = SimFate::kIsCorrupt;
      if (from == 0 && ++sent_[tag.block] <= times && tag.block == 1) decided.kind = fate;
      return decided;
    };
    int ended = 0;
    network.on_recv_end = [&](Rank to, Rank, const Tag&, const absl::Status&) { ended += to == 0; };
    const std::unique_ptr<PeerGroup> giving = network.Join(0), taking = network.Join(1);
    ModelOffer offer(*giving);
    EXPECT_TRUE(offer.Begin(*member_.device, *member_.stream, *member_.arena, {1}).ok());
    giving->Expire(Channel::kCollective, member_is_at_);
    ModelFetch fetch(*newcomer_.device, *newcomer_.stream, *newcomer_.arena, *taking, clock);
    absl::Status status;
    EXPECT_TRUE(clock.Run({[&] { status = fetch.Run(0, kFetchPatience); }}).ok());
    EXPECT_EQ(ended, 3 * (kHandoverAttempts - 1) + 1) << "a Recv that is left holds the copy";
    return status;
  }

  using Counts = std::map<uint32_t, int>;
  Replica member_{200000, 1}, newcomer_{200000, -5};
  Counts sent_;                                         // by piece
  uint64_t member_is_at_ = 1000 * kCollectivesPerStep;  // it trains on
};

TEST_F(HurtHandover, ADamagedPieceAloneIsSentAgain) {
  EXPECT_EQ(HandOver(SimFate::kIsCorrupt, 2), absl::OkStatus());
  EXPECT_EQ(newcomer_.Values(), member_.Values());
  EXPECT_EQ(sent_, (Counts{{0, 1}, {1, 3}, {2, 1}}));
}

TEST_F(HurtHandover, AMemberInItsClosingAverageStillAnswers) {
  member_is_at_ += kFirstClosing + kFirstReplicaAverage;
  EXPECT_EQ(HandOver(SimFate::kIsCorrupt, 1), absl::OkStatus());
  EXPECT_EQ(newcomer_.Values(), member_.Values());
}

TEST_F(HurtHandover, AMissingPieceAloneIsSentAgain) {
  EXPECT_EQ(HandOver(SimFate::kVanishes, 1), absl::OkStatus());
  EXPECT_EQ(newcomer_.Values(), member_.Values());
  EXPECT_EQ(sent_, (Counts{{0, 1}, {1, 2}, {2, 1}}));
}

TEST_F(HurtHandover, LastingDamageIsNoFailureOfTheNewcomer) {
  const std::vector<float> before = newcomer_.Values();
  EXPECT_EQ(HandOver(SimFate::kIsCorrupt, 1000).code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(newcomer_.Values(), before);
  EXPECT_EQ(sent_[1], kHandoverAttempts);
}

}  // namespace
}  // namespace gg
