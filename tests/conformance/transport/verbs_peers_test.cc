// SPDX-License-Identifier: Apache-2.0
//
// Peers over verbs that end, begin anew, are many, have no device, or say what makes no sense.
#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/match.h"
#include "core/rng.h"
#include "rdma/endpoint.h"
#include "tests/conformance/transport/verbs_faults.h"
#include "worker/transport/link_bound.h"
#include "worker/transport/verbs/control_line.h"
#include "worker/transport/verbs/record.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using verbs::DecodeLine;
using verbs::EncodeLine;
using verbs::kLineBytes;
using verbs::LineRecord;
using verbs::Record;

TEST_F(VerbsFaults, APeerThatBeginsAnewIsServedAgain) {
  Start(2);
  for (uint64_t round = 1; round < 6; ++round) {
    ExchangeMany(10 * round);
    const Rank again = round % 2;
    ends_[again].group.reset();
    Join(again);
    // The first operations may still end with the loss.
    std::vector<uint8_t> got(8);
    const std::vector<uint8_t> data = Pattern(round, 8);
    uint32_t block = 0;
    for (const Rank from : {again, 1 - again}) {
      EXPECT_TRUE(Eventually([&] {
        ++block;
        Op recv = Recv(1 - from, from, Exchange(10 * round + 1, block), got);
        const bool sent = Send(from, 1 - from, Exchange(10 * round + 1, block), data).Wait().ok();
        if (!sent) ends_[1 - from].group->CancelRecv(from, Exchange(10 * round + 1, block));
        return recv.Wait().ok() && sent;
      }));
    }
  }
}

// Nothing that was asked for before is written then: the memory may be somebody else's.
TEST_F(VerbsFaults, APeerThatWasRestartedIsWrittenToWithItsNewKeysOnly) {
  Start(2);
  for (uint64_t step = 1; step < 30; step += 3) RestartWhileWrittenTo(step);
}

TEST_F(VerbsFaults, FewConnectionsServeManyPeers) {
  MakeFabric(5);
  options_.connections = 1;
  for (int i = 0; i < 5; ++i) AddEnd();
  JoinAll();
  for (uint64_t step = 0; step < 3; ++step) {
    std::vector<std::vector<uint8_t>> data, got;
    for (int i = 0; i < 25; ++i) {
      data.push_back(Pattern(i, 100'000));
      got.emplace_back(100'000);
    }
    std::vector<Op> ops;
    for (Rank from = 0; from < 5; ++from) {
      for (Rank to = 0; to < 5; ++to) {
        if (from == to) continue;
        ops.push_back(Recv(to, from, Exchange(step), got[5 * from + to]));
        ops.push_back(Send(from, to, Exchange(step), data[5 * from + to]));
      }
    }
    for (Op& op : ops) ASSERT_EQ(op.Wait(), absl::OkStatus());
    for (int i = 0; i < 25; ++i) EXPECT_TRUE(i % 6 == 0 || got[i] == data[i]) << i;
  }
}

TEST_F(VerbsFaults, ConnectionsThatComeAndGoRegisterNoMemory) {
  MakeFabric(5);
  options_.connections = 2;
  for (int i = 0; i < 5; ++i) AddEnd();
  JoinAll();
  fabric_->RefuseRegistrationsAfter(0);
  const std::vector<uint8_t> data = Pattern(1, 8);
  for (uint64_t step = 0; step < 12; ++step) {
    const Rank peer = 1 + static_cast<Rank>(step % 4);
    std::vector<uint8_t> got(8);
    Op recv = Recv(peer, 0, Exchange(step), got), send = Send(0, peer, Exchange(step), data);
    ASSERT_EQ(send.Wait(), absl::OkStatus());
    ASSERT_EQ(recv.Wait(), absl::OkStatus());
    EXPECT_TRUE(got == data);
  }
  EXPECT_EQ(ends_[0].group->stats().rdma_sent_messages, 12u);
}

// Whatever two ends agree on goes over the base: a first message that needs none of it waits for nothing.
TEST_F(VerbsFaults, TheFirstMessageAfterConnectNeedsNothingToBeAgreedOn) {
  for (const Rank asks : {0, 1}) {
    SCOPED_TRACE(asks);
    ends_.clear();
    Start(2);
    ends_[asks].group->Connect(1 - asks);
    EXPECT_TRUE(Eventually([&] {
      return std::ranges::all_of(ends_, [](End& end) {
        return absl::StrContains(end.group->DescribePeer(1 - end.group->self()), ", connected");
      });
    }));
    const auto before = std::pair(ends_[0].by_base->bytes(), ends_[1].by_base->bytes());
    ExchangeMany(1);
    EXPECT_EQ(std::pair(ends_[0].by_base->bytes(), ends_[1].by_base->bytes()), before);
  }
}

TEST_F(VerbsFaults, AConnectionMadeAheadTakesNoneFromAnotherOne) {
  MakeFabric(3);
  options_.connections = 1;
  for (int i = 0; i < 3; ++i) AddEnd();
  JoinAll();
  const auto connected = [&](Rank to) {
    return absl::StrContains(ends_[0].group->DescribePeer(to), ", connected");
  };
  ends_[0].group->Connect(1);
  EXPECT_TRUE(Eventually([&] { return connected(1); }));
  ends_[0].group->Connect(2);
  // Refused at once, where the session stands; the first message must not suffer from it.
  EXPECT_TRUE(Eventually([&] {
    return absl::StrContains(ends_[0].group->DescribePeer(2),
                             "connections of this worker are busy");
  })) << ends_[0].group->DescribePeer(2);
  EXPECT_TRUE(connected(1));
  std::vector<uint8_t> got(8);
  const std::vector<uint8_t> data = Pattern(1, 8);
  Op recv = Recv(2, 0, Exchange(1), got), send = Send(0, 2, Exchange(1), data);
  EXPECT_EQ(send.Wait(), absl::OkStatus());
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_TRUE(connected(2) && !connected(1));
  for (const PairChange& change : Changes()) EXPECT_EQ(change.way, Way::kVerbs) << change.reason;
}

TEST_F(VerbsFaults, MembersWithoutADeviceAreReachedOverTheBase) {
  MakeFabric(3);
  AddEnd();
  AddEnd();
  AddEnd(false);  // it has the base transport alone
  JoinAll();
  ExchangeMany(1);
  const std::vector<uint8_t> data = Pattern(1, 100'000);
  for (const Rank rank : {0, 1}) {
    std::vector<uint8_t> there(data.size()), back(data.size());
    Op r1 = Recv(2, rank, Exchange(2), there), r2 = Recv(rank, 2, Exchange(2), back);
    Op s1 = Send(rank, 2, Exchange(2), data), s2 = Send(2, rank, Exchange(2), data);
    for (Op* op : {&r1, &r2, &s1, &s2}) ASSERT_EQ(op->Wait(), absl::OkStatus());
    EXPECT_TRUE(there == data && back == data);
    EXPECT_THAT(ends_[rank].group->DescribePeer(2),
                HasSubstr("inproc, connected, without RDMA: the other worker has no RDMA"));
    EXPECT_EQ(ends_[rank].group->stats().sent_messages, 11u);
  }
  const std::vector<PairChange> changes = Changes();
  EXPECT_EQ(std::count_if(changes.begin(), changes.end(),
                          [](const PairChange& change) { return change.peer == 2; }),
            2);
}

TEST_F(VerbsFaults, WhileAGroupEndsADoneMaySendToMembersWithAndWithoutADevice) {
  MakeFabric(3);
  AddEnd();
  AddEnd();
  AddEnd(false);
  JoinAll();
  PeerGroup* const group = ends_[0].group.get();
  std::atomic<int> ended = 0;
  for (const Rank from : {1, 2}) {
    group->Recv(from, Exchange(1), {}, [&, from](const absl::Status&) {
      const auto count = [&](const absl::Status&) { ++ended; };
      group->Send(3 - from, Exchange(2), {}, count);
      group->Recv(3 - from, Exchange(2), {}, count);
    });
  }
  ends_[0].group.reset();
  EXPECT_EQ(ended, 4);
}

// Rank 0 of a large view, whose base is watched. The test plays rank 1's end of their line.
class VerbsWatchedLine : public VerbsFaults {
 protected:
  static constexpr Tag kGreetingTag{Channel::kPair, 0, 0};

  void SetUp() override {
    options_.base.unexpected_bytes = 1500;
    MakeFabric(1);
    AddEnd();
    ends_[0].transport.reset();
    ends_[0].base =
        network_->MakeTransport(options_.base);  // without the wrapper, which cannot be watched
    ends_[0].transport = MakeVerbsTransport(*ends_[0].base, options_).value();
    while (!IsLargeView(static_cast<int>(ends_.size()))) AddEnd(false);
    ends_[1].rdma = "ethernet 10.77.0.2";
  }
  void JoinView(uint64_t number) {
    JoinAll(number);
    peer_ = ends_[1].base->Join("job#rdma", view_, 1).value();
  }
  Record Hear(Tag tag) {
    std::vector<uint8_t>& bytes = lent_.emplace_back(kLineBytes);
    Op recv([&](Done done) { peer_->Recv(0, tag, absl::MakeSpan(bytes), std::move(done)); });
    EXPECT_EQ(recv.Wait(), absl::OkStatus());
    return DecodeLine(bytes).value().record;
  }
  void Say(Tag tag, const Record& record) {
    const std::string line = EncodeLine({record});
    peer_->Send(0, tag, lent_.emplace_back(line.begin(), line.end()), [](const absl::Status&) {});
  }
  uint32_t HearBegin() { return static_cast<uint32_t>(Hear(kGreetingTag).number); }
  // Joins the session that rank 0 begins and refuses its connection: two records said, one heard.
  uint32_t KeepToTheBase() {
    const uint32_t session = HearBegin();
    Say({Channel::kPair, 1, session}, {.kind = Record::Kind::kJoined});
    const Record offer = Hear({Channel::kPair, 1, session});
    Say({Channel::kPair, 2, session},
        {.kind = Record::Kind::kClosed, .number = offer.number, .offset = 1});
    return session;
  }

  std::deque<std::vector<uint8_t>> lent_;
  std::unique_ptr<PeerGroup> peer_;
};

TEST_F(VerbsWatchedLine, TheLastRecordOfAPeerCountsBeforeItsLoss) {
  for (uint64_t view = 1; view <= 20; ++view) {
    JoinView(view);
    Op send = Send(0, 1, Exchange(1), {});
    const uint32_t session = KeepToTheBase();
    ASSERT_EQ(Hear({Channel::kPair, 2, session}).kind, Record::Kind::kMessage);
    Say({Channel::kPair, 3, session}, {.kind = Record::Kind::kHave});
    peer_.reset();
    ASSERT_EQ(send.Wait(), absl::OkStatus());
  }
}

TEST_F(VerbsWatchedLine, AGreetingIsRepeatedWhenThePeerJoinsAnOlderSession) {
  JoinView(1);
  ends_[0].group->Connect(1);
  const uint32_t older = HearBegin();
  Say(kGreetingTag, {.kind = Record::Kind::kCall, .number = older});
  const uint32_t newer = HearBegin();  // as if the base had dropped it
  ASSERT_NE(newer, older);
  Say({Channel::kPair, 1, older}, {.kind = Record::Kind::kJoined});
  EXPECT_EQ(HearBegin(), newer);
}

TEST_F(VerbsWatchedLine, AMessageThatTheBaseHasCarriedMakesRoomForTheNext) {
  JoinView(1);
  ends_[0].group->Connect(1);
  const uint32_t session = KeepToTheBase();
  const std::vector<uint8_t>& data = lent_.emplace_back(Pattern(1, 1000));
  // The second one first, so that it is known, and held back, when the first is asked for.
  for (const uint64_t number : {1, 0}) {
    Say({Channel::kPair, 4 - number, session}, {.kind = Record::Kind::kMessage,
                                                .number = number,
                                                .tag = Exchange(number),
                                                .bytes = data.size()});
  }
  ASSERT_EQ(Hear({Channel::kPair, 2, session}).kind, Record::Kind::kPull);
  std::vector<uint8_t> got(data.size());
  Op recv = Recv(0, 1, Exchange(0), got);
  peer_->Send(0, verbs::ControlLine::PayloadTag(session, 0), data, [](const absl::Status&) {});
  ASSERT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_TRUE(got == data);
  EXPECT_EQ(Hear({Channel::kPair, 3, session}), (Record{.kind = Record::Kind::kPull, .number = 1}));
}

// A member that says anything at all on the pairs' own line: the worst that it can do is to end its own messages.
TEST_F(VerbsFaults, ALineOfNonsenseHurtsNobodyElse) {
  MakeFabric(3);
  options_.connect_timeout = absl::Milliseconds(1);
  options_.retry_after = absl::Milliseconds(1);
  AddEnd();
  AddEnd();
  AddEnd(false);
  ends_[2].rdma = "ethernet 10.77.0.3";
  JoinAll();
  const auto liar = ends_[2].base->Join("job#rdma", view_, 2).value();
  const std::string endpoint =
      rdma::EncodeEndpoint({.queue_pair = 17,
                            .link = rdma::Link::kEthernet,
                            .gid = rdma::ParseAddress("10.77.0.1").value()});
  const auto say = [&](Tag tag, const std::string& bytes) {
    Op([&](Done done) {
      liar->Send(0, tag, {reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()},
                 std::move(done));
    })
        .Wait()
        .IgnoreError();
  };
  Rng rng(1, "nonsense");
  const std::vector<uint8_t> data = Pattern(1, 50'000);
  for (uint64_t round = 0; round < 60; ++round) {
    std::vector<uint8_t> greeting(kLineBytes), got(100);
    const Tag hello{Channel::kPair, 0, 0};
    Op begun([&](Done done) { liar->Recv(0, hello, absl::MakeSpan(greeting), std::move(done)); });
    Op recv = Recv(0, 2, Exchange(round), got), send = Send(0, 2, Exchange(round), data);
    if (!begun.Wait().ok()) continue;
    const auto session = static_cast<uint32_t>(DecodeLine(greeting).value().record.number);
    say({Channel::kPair, 1, session}, EncodeLine({{.kind = Record::Kind::kJoined}}));
    for (uint64_t step = 2; step < 12; ++step) {
      LineRecord line{{.kind = static_cast<Record::Kind>(1 + rng.Below(14)),
                       .number = rng.Below(3),
                       .tag = Exchange(round),
                       .bytes = rng.Below(2) == 0 ? 100 : rng.NextU64(),
                       .offset = rng.Below(3)}};
      if (rng.Below(2) == 0) line.text = endpoint;
      say({Channel::kPair, step, session}, EncodeLine(line));
    }
    say({Channel::kPair, 12, session}, std::string(kLineBytes, '\xff'));
    EXPECT_FALSE(send.Wait().ok() && recv.Wait().ok());
    ends_[0].group->CancelRecv(2, Exchange(round));
    recv.Wait().IgnoreError();
  }
  ExchangeMany(1);
}

}  // namespace
}  // namespace gg
