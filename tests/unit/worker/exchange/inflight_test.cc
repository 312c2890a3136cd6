// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/inflight.h"

#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "tests/support/holding_group.h"
#include "worker/exchange/messaging/round_notes.h"

namespace gg::inflight_test {
namespace {

Tag NoteTag(uint64_t number) {
  return {Channel::kExchange, RoundNotes::kFirst + number, 0};
}

class InflightTest : public testing::Test {
 protected:
  // Whether a message to `to` could be sent without waiting.
  bool SendsAtOnce(uint64_t step, Rank to) {
    const auto message = inflight_->Outgoing(0, step, to, absl::InfinitePast());
    EXPECT_TRUE(message.ok()) << message.status();
    if (!message.ok() || message->empty()) return false;
    (*message)[0] = static_cast<float>(step);
    EXPECT_TRUE(inflight_->Send(0, step, to).ok());
    return true;
  }

  std::unique_ptr<Device> device_ = MakeReferenceDevice();
  std::unique_ptr<Stream> stream_ = device_->MakeStream().value();
  HoldingGroup group_;
  std::shared_ptr<Inflight> inflight_ =
      *Inflight::Create(*device_, *stream_, group_, RealClock(), std::vector<size_t>{4});
};

TEST_F(InflightTest, AFrozenPeerHoldsNoSlotOfOthers) {
  constexpr Rank kFrozen = 1, kLive = 2;
  for (uint64_t step = 0; step < 100; step += 2) {
    EXPECT_EQ(SendsAtOnce(step, kFrozen), step < 4) << "two are held, no third one";
    ASSERT_TRUE(SendsAtOnce(step + 1, kLive)) << step;
    group_.Take(kLive);
  }
  EXPECT_EQ(inflight_->HeldBy(kFrozen, 0), Inflight::kHeldPerPeer);
  EXPECT_EQ(inflight_->HeldBy(kLive, 0), 0);
  EXPECT_LE(inflight_->SendBuffers(0), 4u) << "2 + 2 per peer that holds";
  group_.Take(kFrozen);
  EXPECT_TRUE(SendsAtOnce(100, kFrozen));
  EXPECT_LE(inflight_->SendBuffers(0), 4u);
}

TEST_F(InflightTest, WithAllPeersFrozenTheBuffersStayWithinTheirBound) {
  for (uint64_t step = 0; step < 100; ++step) SendsAtOnce(step, 1 + static_cast<Rank>(step % 2));
  EXPECT_EQ(group_.sent().size(), 4u);
  EXPECT_LE(inflight_->SendBuffers(0), 6u);
}

TEST_F(InflightTest, ARunWithoutFaultsAllocatesNothingMore) {
  for (uint64_t step = 0; step < 50; ++step) {
    ASSERT_TRUE(SendsAtOnce(step, 1 + static_cast<Rank>(step % 2)));
    // One step late, as an overlapped message is.
    if (step > 0) group_.Take(1 + static_cast<Rank>((step - 1) % 2));
  }
  EXPECT_EQ(inflight_->SendBuffers(0), 2u);
}

TEST_F(InflightTest, TheNextAdmissionLeavesBeforeTheCallerSeesTheMessage) {
  inflight_ = *Inflight::Create(*device_, *stream_, group_, RealClock(), {Inflight::kPacedFrom});
  ASSERT_TRUE(inflight_->PostRecv(0, 0, 1));
  inflight_->Meet(1, /*from=*/2, /*to=*/2);
  ASSERT_TRUE(group_.sent().empty());
  const auto ended = [this] {
    return inflight_->Ended(0, 0, absl::InfinitePast(), [] { return true; });
  };
  group_.on_send = [ended](ConstBytes) { EXPECT_FALSE(ended()); };
  group_.EndRecv(1, {Channel::kExchange, 0, 0}, absl::OkStatus());
  EXPECT_TRUE(ended());
  ASSERT_EQ(group_.sent().size(), 1u);
  EXPECT_EQ(group_.sent()[0].second, (Tag{Channel::kExchange, 1, Inflight::kAdmission}));
}

TEST_F(InflightTest, ANoteDoesNotPassARoundWhoseMessageIsHeld) {
  for (const uint64_t held : {1, 2}) {
    const auto notes = RoundNotes::Create(group_, 3);
    notes->HeldBack([held](Rank, uint64_t round) { return round == held; });
    group_.on_send = [held](ConstBytes note) { EXPECT_EQ(note[sizeof(uint64_t)], held - 1); };
    notes->Tell(1, {.round = held}, RoundNote::kAnswer);
    group_.Take(1);
  }
  EXPECT_EQ(group_.sent().size(), 2u);
}

TEST_F(InflightTest, ASnapshotOutlivesTheNextSend) {
  ASSERT_TRUE(SendsAtOnce(0, 1));
  group_.Take(1);
  ASSERT_TRUE(SendsAtOnce(1, 2));
  group_.Take(2);
  EXPECT_EQ(inflight_->Sent(0, 0)[0], 0.0f);
  EXPECT_EQ(inflight_->Sent(0, 1)[0], 1.0f);
}

TEST(RoundNotes, OneIsUnderWayPerPeerAndAFailedOneKeepsItsNumber) {
  HoldingGroup group;
  const auto notes = RoundNotes::Create(group, 3);
  notes->Tell(1, {.round = 7}, RoundNote::kQuestion);
  notes->Tell(1, {.round = 8}, RoundNote::kQuestion);
  notes->Tell(2, {.round = 8}, RoundNote::kQuestion);
  ASSERT_EQ(group.sent().size(), 2u);
  group.Take(1, absl::UnavailableError("gone"));
  notes->Tell(1, {.round = 9}, RoundNote::kQuestion);
  EXPECT_EQ(group.sent().back(), std::make_pair(Rank{1}, NoteTag(0)));
  group.Take(1);
  notes->Tell(1, {.round = 10}, RoundNote::kQuestion);
  EXPECT_EQ(group.sent().back(), std::make_pair(Rank{1}, NoteTag(1)));
}

TEST(RoundNotes, OneThatWasSwallowedCutsNobodyOff) {
  HoldingGroup group;
  const auto notes = RoundNotes::Create(group, 3);
  EXPECT_TRUE(notes->Take().empty());
  group.EndRecv(2, NoteTag(2), absl::OkStatus(), {RoundNote::kAnswer, 41});
  const auto taken = notes->Take();
  ASSERT_EQ(taken.size(), 1u);
  EXPECT_EQ(taken[0].from, 2);
  EXPECT_EQ(taken[0].place.round, 41u);
  EXPECT_TRUE(notes->Take().empty());
  for (uint64_t number = 3; number < 7; ++number)
    EXPECT_TRUE(group.Expects(2, NoteTag(number))) << number;
}

TEST(RoundNotes, AnImpossibleRoundIsRefused) {
  HoldingGroup group;
  const auto notes = RoundNotes::Create(group, 3);
  notes->Take();
  group.EndRecv(2, NoteTag(0), absl::OkStatus(), {RoundNote::kAnswer, ~uint64_t{0}});
  EXPECT_TRUE(notes->Take().empty());
  EXPECT_TRUE(group.Expects(2, NoteTag(4)));
}

TEST(RoundNotes, AfterABrokenConnectionThePeerIsListenedToAtEachStep) {
  HoldingGroup group;
  const auto notes = RoundNotes::Create(group, 3);
  notes->Take();
  for (uint64_t number = 0; number < 4; ++number) {
    group.EndRecv(1, NoteTag(number), absl::UnavailableError("gone"));
  }
  EXPECT_FALSE(group.Expects(1, NoteTag(0))) << "not before the next step";
  EXPECT_TRUE(notes->Take().empty());
  for (uint64_t number = 0; number < 4; ++number) EXPECT_TRUE(group.Expects(1, NoteTag(number)));
}

}  // namespace
}  // namespace gg::inflight_test
