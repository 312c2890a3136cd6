// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/model_handover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "kernels/reference/reference_device.h"
#include "tests/support/inproc_peers.h"
#include "tests/support/sim_network.h"
#include "tests/support/spilled_text.h"
#include "worker/elastic/view_entry.h"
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
  std::vector<Flat> parts() const { return ReplicaParts(*arena); }
  std::vector<float> Values() const {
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
  ModelFetch fetch(*replica.device, *replica.stream, group, RealClock());
  return fetch.Run(from, kFetchPatience, replica.parts());
}

TEST(ModelHandover, NewcomersGetAllOfTheReplicaAsItWas) {
  // More than one message, and the last one not full.
  Replica member(600000, 1), first(600000, -5), second(600000, -7);
  const std::vector<float> expected = member.Values();
  InprocPeers peers(3);
  ASSERT_TRUE(ModelOffer(peers.group(1))
                  .Begin(*member.device, *member.stream, member.parts(), {0, 2})
                  .ok());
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
        ModelOffer(peers.group(0)).Begin(*member.device, *member.stream, member.parts(), {1}).ok());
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
  ModelFetch fetch(*newcomer.device, *newcomer.stream, peers.group(1), RealClock());
  fetch.Abort(absl::CancelledError("the job was stopped"));
  EXPECT_TRUE(absl::IsCancelled(fetch.Run(0, kFetchPatience, newcomer.parts())));
  ModelFetch late(*newcomer.device, *newcomer.stream, peers.group(1), RealClock());
  EXPECT_TRUE(absl::IsDeadlineExceeded(late.Run(0, absl::ZeroDuration(), newcomer.parts())));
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
    EXPECT_TRUE(offer.Begin(*member_.device, *member_.stream, member_.parts(), {1}).ok());
    giving->Expire(Channel::kCollective, member_is_at_);
    ModelFetch fetch(*newcomer_.device, *newcomer_.stream, *taking, clock);
    absl::Status status;
    EXPECT_TRUE(
        clock.Run({[&] { status = fetch.Run(0, kFetchPatience, newcomer_.parts()); }}).ok());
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

// Ranks 0 to 2 have the model; 3 and 4 join. The parameter: whether the entry averages.
class ExtraStateHandover : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr int kSize = 5, kMembers = 3;
  struct Worker {
    Replica replica{30, 1};
    absl::StatusOr<std::string> state = "";
    absl::Status set_result;
    int gets = 0, sets = 0;
    std::vector<float> arena_at_set;
    absl::Status status;
    absl::Duration took;
  };

  // Differs between members and between pieces.
  static std::string StateOf(Rank rank, size_t bytes) {
    std::string state(bytes, 0);
    for (size_t i = 0; i < bytes; ++i) state[i] = static_cast<char>((i + rank) % 251);
    return state;
  }

  void Enter(bool with_extra = true) {
    Standing standing;
    standing.has_model = {true, true, true, false, false};
    standing.batches.assign(kSize, 8);
    standing.from.assign(kSize, 0);
    standing.learnt.resize(kSize);
    standing.broken_off = GetParam();
    std::vector<std::unique_ptr<PeerGroup>> groups;
    std::vector<std::unique_ptr<ViewEntry>> entries;
    std::vector<std::function<void()>> bodies;
    for (Rank r = 0; r < kSize; ++r) {
      Worker& w = workers_[r];
      groups.push_back(network_.Join(r));
      ExchangeContext context;
      context.device = w.replica.device.get();
      context.stream = w.replica.stream.get();
      context.arena = w.replica.arena.get();
      context.group = groups.back().get();
      context.size = kSize;
      context.rank = r;
      context.clock = &clock_;
      const auto get = [&w](bool) {
        ++w.gets;
        return Spilled(w.state);
      };
      const auto set = [&w](const SpillFile& state) {
        ++w.sets;
        w.state = TextOf(state);
        w.arena_at_set = w.replica.Values();
        return w.set_result;
      };
      entries.push_back(std::make_unique<ViewEntry>(
          std::move(context), standing, with_extra ? ExtraState{get, set} : ExtraState()));
      bodies.emplace_back([&, r] {
        workers_[r].status = entries[r]->Run();
        workers_[r].took = clock_.elapsed();
      });
    }
    ASSERT_TRUE(clock_.Run(std::move(bodies)).ok());
  }

  void ExpectDelivered() {
    for (Rank r = 0; r < kSize; ++r) {
      const Worker& w = workers_[r];
      ASSERT_EQ(w.status, absl::OkStatus()) << r;
      EXPECT_EQ(w.gets, r < kSize - kMembers ? 1 : 0) << r;
      EXPECT_EQ(w.sets, r < kMembers ? 0 : 1) << r;
      if (r < kMembers) continue;
      EXPECT_TRUE(*w.state == *workers_[r - kMembers].state) << r;
      EXPECT_EQ(w.arena_at_set, workers_[r - kMembers].replica.Values());
    }
  }

  Worker workers_[kSize];
  SimClock clock_;
  SimNetwork network_{clock_, kSize, {}};
};

TEST_P(ExtraStateHandover, EachJoiningWorkerGetsThatOfItsMemberAfterItsArena) {
  workers_[0].state = StateOf(0, (2 << 20) + 3);  // that of rank 1 is empty
  workers_[3].state = workers_[4].state = "old";
  Enter();
  ExpectDelivered();
}

TEST_P(ExtraStateHandover, CorruptAndLostPiecesAreSentAgainWhileTheMemberTrains) {
  for (Rank r = 0; r < kMembers; ++r) workers_[r].state = StateOf(r, (2 << 20) + r);
  network_.fate = [](Rank, Rank, const Tag& tag) {
    SimFate fate;
    // Piece 0 is the size; piece 2 is extra state.
    if (tag.step == kFirstHandover && tag.block == 0) fate.kind = SimFate::kIsCorrupt;
    if (tag.step == kFirstHandover && tag.block == 2) fate.kind = SimFate::kVanishes;
    return fate;
  };
  Enter();
  ExpectDelivered();
  EXPECT_LT(workers_[0].took + absl::Seconds(1), workers_[3].took);
}

TEST_P(ExtraStateHandover, ErrorsOfTheWorkloadEndTheEntry) {
  workers_[4].set_result = absl::InvalidArgumentError("no optimizer state");
  Enter();
  EXPECT_EQ(workers_[3].status, absl::OkStatus());
  EXPECT_EQ(workers_[4].status, workers_[4].set_result);
}

TEST_P(ExtraStateHandover, AMemberThatCannotGetItIsNamed) {
  workers_[0].state = absl::InternalError("the script has died");
  Enter();
  EXPECT_EQ(workers_[0].status, workers_[0].state.status());
  EXPECT_TRUE(absl::IsDeadlineExceeded(workers_[3].status)) << workers_[3].status;
  EXPECT_THAT(std::string(workers_[3].status.message()), ::testing::HasSubstr("worker-0"));
  EXPECT_EQ(workers_[3].sets, 0);
}

TEST_P(ExtraStateHandover, WithoutItNoMessageIsAdded) {
  int messages = 0;
  network_.fate = [&](Rank, Rank, const Tag& tag) {
    messages += tag.step >= kFirstHandover ? 1 : 0;
    return SimFate();
  };
  Enter(/*with_extra=*/false);
  for (const Worker& w : workers_) EXPECT_EQ(w.status, absl::OkStatus());
  EXPECT_EQ(messages, GetParam() ? 0 : 4) << "one piece and one receipt for each joining worker";
}

INSTANTIATE_TEST_SUITE_P(Averages, ExtraStateHandover, ::testing::Bool());

// Only rank 7 has the model. Returns how many workers the busiest one has served.
size_t SpreadFromOneMember(int size, bool with_extra = false) {
  constexpr Rank kMember = 7;
  const auto count = static_cast<size_t>(size);
  Standing standing;
  standing.has_model.assign(count, false);
  standing.has_model[kMember] = true;
  standing.batches.assign(count, 8);
  standing.from.assign(count, 0);
  standing.learnt.resize(count);
  std::vector<Replica> replicas;
  replicas.reserve(count);
  std::vector<std::string> states(count);
  states[kMember] = "optimizer";
  SimClock clock;
  View view{1, {}};
  for (Rank r = 0; r < size; ++r) {
    view.members.push_back({std::to_string(r), "grpc:h:1"});
  }
  SimNetwork network(clock, view, {});
  std::map<Rank, std::set<Rank>> served;
  network.on_send = [&](Rank from, Rank to, const Tag&, ConstBytes bytes) {
    if (!bytes.empty()) served[from].insert(to);
  };
  std::vector<std::unique_ptr<PeerGroup>> groups;
  std::vector<std::unique_ptr<ViewEntry>> entries;
  std::vector<std::function<void()>> bodies;
  for (Rank r = 0; r < size; ++r) {
    const Replica& replica = replicas.emplace_back(30, static_cast<float>(r));
    ExchangeContext context;
    context.device = replica.device.get();
    context.stream = replica.stream.get();
    context.arena = replica.arena.get();
    context.group = groups.emplace_back(network.Join(r)).get();
    context.size = size;
    context.rank = r;
    context.clock = &clock;
    std::string* const state = &states[static_cast<size_t>(r)];
    const ExtraState extra = {.get = [state](bool) { return Spilled(*state); },
                              .set =
                                  [state](const SpillFile& received) {
                                    *state = TextOf(received);
                                    return absl::OkStatus();
                                  }};
    entries.push_back(std::make_unique<ViewEntry>(std::move(context), standing,
                                                  with_extra ? extra : ExtraState()));
    bodies.emplace_back(
        [entry = entries.back().get()] { EXPECT_EQ(entry->Run(), absl::OkStatus()); });
  }
  EXPECT_TRUE(clock.Run(std::move(bodies)).ok());
  for (const Replica& replica : replicas)
    EXPECT_EQ(replica.Values(), Replica(30, kMember).Values());
  EXPECT_EQ(std::ranges::count(states, "optimizer"), with_extra ? size : 1);
  size_t most = 0;
  for (const auto& [from, to] : served) most = std::max(most, to.size());
  return most;
}

TEST(ModelHandover, AScriptsStateSpreadsAsABinaryTreeInAnyView) {
  EXPECT_EQ(SpreadFromOneMember(16, /*with_extra=*/true), 2u);
}

TEST(ModelHandover, JoiningWorkersPassItOnInALargeViewOnly) {
  EXPECT_EQ(SpreadFromOneMember(64), 63u);
  EXPECT_EQ(SpreadFromOneMember(100), 4u);
}

}  // namespace
}  // namespace gg
