// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/round_notes.h"

#include <array>
#include <cstring>
#include <memory>

#include "gtest/gtest.h"
#include "tests/support/sim_clock.h"
#include "tests/support/sim_network.h"

namespace gg {
namespace {

using Said = RoundNotes::Said;

class RoundNotesTest : public testing::Test {
 protected:
  RoundNotesTest() {
    // Expects notes.
    a_->Take();
    b_->Take();
  }
  ~RoundNotesTest() override {
    a_->Close();
    b_->Close();
    group_b_.reset();
    group_a_.reset();
  }
  // Until all that is under way has arrived.
  void Pass() { ASSERT_TRUE(clock_.Run({}).ok()); }

  SimClock clock_;
  SimNetwork network_{clock_, 2, {.rendezvous = true}};
  std::unique_ptr<PeerGroup> group_a_ = network_.Join(0), group_b_ = network_.Join(1);
  std::shared_ptr<RoundNotes> a_ = RoundNotes::Create(*group_a_, 2);
  std::shared_ptr<RoundNotes> b_ = RoundNotes::Create(*group_b_, 2);
};

TEST_F(RoundNotesTest, AQuestionWaitsUntilItIsTaken) {
  a_->Tell(1, {.round = 7}, RoundNote::kQuestion);
  Pass();
  EXPECT_TRUE(a_->Take().empty());
  const auto notes = b_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_EQ(notes[0].from, 0);
  EXPECT_EQ(notes[0].place.round, 7u);
  EXPECT_TRUE(notes[0].question);
  EXPECT_FALSE(notes[0].aside);
  EXPECT_TRUE(b_->Take().empty());
}

TEST_F(RoundNotesTest, SeveralNotesOfOnePeerAreTheLatestRoundAndWhetherAnybodyAsked) {
  a_->Tell(1, {.round = 7}, RoundNote::kQuestion);
  Pass();
  a_->Tell(1, {.round = 9}, RoundNote::kAnswer);
  Pass();
  const auto notes = b_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_EQ(notes[0].place.round, 9u);
  EXPECT_TRUE(notes[0].question);
}

TEST_F(RoundNotesTest, WhoStandsAsideAnswersWithoutLookingHoweverOftenItIsAsked) {
  b_->MarkIdle({.round = 5}, false);
  int woken = 0;
  a_->OnNews([&] { ++woken; });
  for (int i = 1; i <= 3 * RoundNotes::kWindow; ++i) {
    a_->Forget(1);
    EXPECT_EQ(a_->AboutRound(1, 6), Said::kNothing);
    a_->Tell(1, {.round = 20}, RoundNote::kQuestion);
    Pass();
    EXPECT_EQ(woken, i);
    EXPECT_EQ(a_->AboutRound(1, 6), Said::kAside);
    EXPECT_EQ(a_->AboutRound(1, 5), Said::kPassed);
  }
  const auto notes = a_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_EQ(notes[0].place.round, 5u);
  EXPECT_TRUE(notes[0].aside);
  EXPECT_EQ(b_->StepIn({.round = 5}), std::vector<Rank>{0});
  EXPECT_TRUE(b_->StepIn({.round = 5}).empty());
  const auto questions = b_->Take();
  ASSERT_EQ(questions.size(), 1u);
  EXPECT_EQ(questions[0].place.round, 20u);
}

// It joins the others late: its first step is still to come.
TEST(RoundNotes, WhoHasTakenNothingYetAnswersOnceItListens) {
  SimClock clock;
  SimNetwork network{clock, 2, {.rendezvous = true}};
  std::unique_ptr<PeerGroup> group = network.Join(0), late = network.Join(1);
  const std::shared_ptr<RoundNotes> member = RoundNotes::Create(*group, 2);
  const std::shared_ptr<RoundNotes> newcomer = RoundNotes::Create(*late, 2);
  member->Take();
  newcomer->Listen();
  newcomer->MarkIdle({}, false);
  member->Tell(1, {.round = 20}, RoundNote::kQuestion);
  ASSERT_TRUE(clock.Run({}).ok());
  EXPECT_EQ(member->AboutRound(1, 21), Said::kAside);
  member->Close();
  newcomer->Close();
  late.reset();
  group.reset();
}

TEST_F(RoundNotesTest, AQuestionThatCameBeforeItStoodAsideIsAnsweredThen) {
  a_->Tell(1, {.round = 20}, RoundNote::kQuestion);
  Pass();
  b_->MarkIdle({.round = 5}, false);
  Pass();
  EXPECT_EQ(a_->AboutRound(1, 6), Said::kAside);
}

TEST_F(RoundNotesTest, ALaterNoteSaysThatItIsBack) {
  b_->MarkIdle({.round = 5}, false);
  a_->Tell(1, {.round = 20}, RoundNote::kQuestion);
  Pass();
  b_->StepIn({.round = 5});
  b_->Tell(0, {.round = 5}, RoundNote::kQuestion);
  Pass();
  EXPECT_EQ(a_->AboutRound(1, 6), Said::kNothing);
  const auto notes = a_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_FALSE(notes[0].aside);
}

TEST_F(RoundNotesTest, WhoHasSteppedInAnswersNothingByItself) {
  b_->MarkIdle({.round = 5}, false);
  b_->StepIn({.round = 5});
  a_->Tell(1, {.round = 20}, RoundNote::kQuestion);
  Pass();
  EXPECT_TRUE(a_->Take().empty());
}

TEST_F(RoundNotesTest,
       AQuestionAboutARoundThatIsOverIsAnsweredAtOnceAndALaterOneWhenTheStepBegins) {
  b_->StepIn({.round = 7});
  a_->Tell(1, {.round = 6}, RoundNote::kQuestion);  // about 7
  Pass();
  EXPECT_EQ(a_->AboutRound(1, 7), Said::kPassed);
  EXPECT_EQ(a_->AboutRound(1, 8), Said::kNothing);
  EXPECT_FALSE(b_->Take().at(0).question);
  a_->Forget(1);
  a_->Tell(1, {.round = 7}, RoundNote::kQuestion);  // about 8, the present one
  Pass();
  EXPECT_EQ(a_->AboutRound(1, 7), Said::kNothing);
  EXPECT_TRUE(b_->Take().at(0).question);
}

TEST_F(RoundNotesTest, WhoStandsAsideAnnouncesItToThoseWhoDo) {
  b_->MarkIdle({.round = 5}, true);
  Pass();
  EXPECT_TRUE(a_->Take().empty()) << "nobody is concerned";
  a_->Tell(1, {.round = 20}, RoundNote::kQuestion);
  Pass();
  a_->MarkIdle({.round = 21, .met_at = 19, .left_out = 3}, true);
  Pass();
  const auto notes = b_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_EQ(notes[0].place.round, 21u);
  EXPECT_EQ(notes[0].place.met_at, 19u);
  EXPECT_EQ(notes[0].place.left_out, 3u);
  EXPECT_TRUE(notes[0].aside);
}

TEST_F(RoundNotesTest, TheLatestNoteWaitsForTheOneUnderWay) {
  // In one turn of the network, so that the first is under way.
  for (uint64_t round = 1; round <= 5; ++round) a_->Tell(1, {.round = round}, RoundNote::kAnswer);
  uint64_t sent = 0;
  network_.on_send = [&](Rank, Rank, const Tag&, ConstBytes) { ++sent; };
  Pass();
  EXPECT_EQ(sent, 1u) << "after the first";
  const auto notes = b_->Take();
  ASSERT_EQ(notes.size(), 1u);
  EXPECT_EQ(notes[0].place.round, 5u);
}

TEST_F(RoundNotesTest, NonsenseIsNotHeard) {
  constexpr uint64_t kNone = RoundNotes::kFirst;
  const std::array<std::array<uint64_t, 4>, 5> nonsense = {{
      {RoundNote::kQuestion, kNone, 0, 0},  // no round
      {RoundNote::kQuestion, 3, kNone, 0},  // no step
      {RoundNote::kQuestion, 3, 0, kNone},
      {RoundNote::kAside + 1, 3, 0, 0},  // no kind
      {~uint64_t{0}, ~uint64_t{0}, ~uint64_t{0}, ~uint64_t{0}},
  }};
  b_->MarkIdle({.round = 5}, false);
  for (uint64_t i = 0; i < nonsense.size(); ++i) {
    const ConstBytes bytes(reinterpret_cast<const uint8_t*>(nonsense[i].data()), 32);
    group_a_->Send(1, {Channel::kExchange, RoundNotes::kFirst + i, 0}, bytes,
                   [](const absl::Status&) {});
    Pass();
  }
  EXPECT_TRUE(b_->Take().empty());
  EXPECT_TRUE(b_->StepIn({.round = 5}).empty());
  EXPECT_EQ(a_->AboutRound(1, 1), Said::kNothing);
}

}  // namespace
}  // namespace gg
