// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/tag_matcher.h"

#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"

namespace gg {
namespace {

using absl::StatusCode;

constexpr Tag T(uint64_t step, uint32_t block = 0, Channel channel = Channel::kExchange) {
  return {channel, step, block};
}

class TagMatcherTest : public ::testing::Test {
 protected:
  struct Slot {
    std::vector<uint8_t> bytes;
    std::optional<absl::Status> status;
  };

  void Post(Tag tag, Slot* slot, size_t bytes) {
    slot->bytes.resize(bytes);
    matcher_.Post(tag, absl::MakeSpan(slot->bytes), [slot](absl::Status status) {
      EXPECT_FALSE(slot->status.has_value());
      slot->status = std::move(status);
    });
  }
  static void Put(TagMatcher::Arrival* arrival, const std::vector<uint8_t>& bytes) {
    if (uint8_t* into = TagMatcher::Destination(arrival); into != nullptr) {
      std::memcpy(into, bytes.data(), bytes.size());
    }
    TagMatcher::Advance(arrival, bytes.size());
  }
  bool Arrive(Tag tag, const std::vector<uint8_t>& bytes) {
    TagMatcher::Arrival* const arrival = matcher_.Begin(tag, bytes.size());
    if (arrival == nullptr) return false;
    Put(arrival, bytes);
    matcher_.Commit(arrival);
    return true;
  }

  TrafficCounters counters_;
  TagMatcher matcher_{"rank 2 (worker-c)", 100, &counters_};
};

TEST_F(TagMatcherTest, GivesAMessageToItsRecvInEitherOrder) {
  Slot first, second;
  Post(T(1), &first, 3);
  EXPECT_FALSE(first.status.has_value());
  EXPECT_TRUE(Arrive(T(1), {1, 2, 3}));
  EXPECT_TRUE(Arrive(T(2), {4, 5}));
  Post(T(2), &second, 2);
  EXPECT_EQ(first.status, absl::OkStatus());
  EXPECT_EQ(second.status, absl::OkStatus());
  EXPECT_EQ(first.bytes, (std::vector<uint8_t>{1, 2, 3}));
  EXPECT_EQ(second.bytes, (std::vector<uint8_t>{4, 5}));
  EXPECT_EQ(counters_.Read().received_messages, 2u);
  EXPECT_EQ(counters_.Read().received_bytes, 5u);
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
}

TEST_F(TagMatcherTest, ARecvThatComesInTheMiddleGetsTheWholeMessage) {
  Slot slot;
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), 4);
  ASSERT_NE(arrival, nullptr);
  Put(arrival, {1, 2});
  Post(T(1), &slot, 4);
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
  EXPECT_EQ(TagMatcher::Destination(arrival), slot.bytes.data() + 2);
  Put(arrival, {3, 4});
  EXPECT_FALSE(slot.status.has_value());
  matcher_.Commit(arrival);
  EXPECT_EQ(slot.status, absl::OkStatus());
  EXPECT_EQ(slot.bytes, (std::vector<uint8_t>{1, 2, 3, 4}));
}

TEST_F(TagMatcherTest, HoldsBackWhatDoesNotFitUntilThereIsRoom) {
  EXPECT_TRUE(Arrive(T(1), std::vector<uint8_t>(90)));
  EXPECT_FALSE(Arrive(T(2), std::vector<uint8_t>(20)));
  EXPECT_EQ(counters_.Read().dropped_stale, 0u);
  Slot first, second;
  Post(T(1), &first, 90);
  EXPECT_TRUE(Arrive(T(2), std::vector<uint8_t>(20)));
  Post(T(2), &second, 20);
  EXPECT_EQ(second.status, absl::OkStatus());
}

TEST_F(TagMatcherTest, ClaimedSizesDoNotOverflowTheBound) {
  for (uint64_t claim : {uint64_t{101}, uint64_t{1} << 62, UINT64_MAX, UINT64_MAX - 50}) {
    EXPECT_EQ(matcher_.Begin(T(1), claim), nullptr) << claim;
  }
  EXPECT_TRUE(Arrive(T(2), std::vector<uint8_t>(90)));
  EXPECT_EQ(matcher_.Begin(T(1), UINT64_MAX), nullptr);
  Slot slot;
  Post(T(1), &slot, 8);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), UINT64_MAX);
  ASSERT_NE(arrival, nullptr);
  EXPECT_EQ(TagMatcher::Destination(arrival), nullptr);
  EXPECT_EQ(slot.status->code(), StatusCode::kInvalidArgument);
}

TEST_F(TagMatcherTest, BoundsEmptyMessagesToo) {
  int taken = 0;
  while (taken < 1000 && Arrive(T(taken), {})) ++taken;
  EXPECT_GT(taken, 0);
  EXPECT_LT(taken, 10);
}

TEST_F(TagMatcherTest, ExactlyTheBoundFits) {
  EXPECT_TRUE(Arrive(T(1), std::vector<uint8_t>(100)));
}

TEST_F(TagMatcherTest, SizesThatDifferAreNamed) {
  Slot slot;
  Post(T(7, 3), &slot, 10);
  EXPECT_TRUE(Arrive(T(7, 3), std::vector<uint8_t>(12)));
  ASSERT_TRUE(slot.status.has_value());
  EXPECT_EQ(slot.status->code(), StatusCode::kInvalidArgument);
  for (absl::string_view part : {"exchange step 7 block 3", "rank 2 (worker-c)", "12", "10"}) {
    EXPECT_TRUE(absl::StrContains(slot.status->message(), part)) << *slot.status;
  }
  Slot late;
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(8), 4);
  ASSERT_NE(arrival, nullptr);
  Post(T(8), &late, 5);
  EXPECT_EQ(late.status->code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(TagMatcher::Destination(arrival), nullptr);
  Put(arrival, {0, 0, 0, 0});
  matcher_.Commit(arrival);
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
}

TEST_F(TagMatcherTest, ASecondRecvOfATagIsRefusedAtEveryStage) {
  Slot first, second, third;
  Post(T(1), &first, 2);
  Post(T(1), &second, 2);
  EXPECT_EQ(second.status->code(), StatusCode::kAlreadyExists);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), 2);
  ASSERT_NE(arrival, nullptr);
  Post(T(1), &third, 2);
  EXPECT_EQ(third.status->code(), StatusCode::kAlreadyExists);
  Put(arrival, {1, 2});
  matcher_.Commit(arrival);
  EXPECT_EQ(first.status, absl::OkStatus());
}

TEST_F(TagMatcherTest, ASecondMessageOfAWaitingTagIsDroppedAndCounted) {
  EXPECT_TRUE(Arrive(T(1), {1}));
  EXPECT_TRUE(Arrive(T(1), {2}));
  EXPECT_EQ(counters_.Read().dropped_stale, 1u);
  Slot slot;
  Post(T(1), &slot, 1);
  EXPECT_EQ(slot.bytes[0], 1);
}

TEST_F(TagMatcherTest, CancelInTheMiddleLetsGoOfTheMemory) {
  Slot slot;
  Post(T(1), &slot, 4);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), 4);
  ASSERT_NE(arrival, nullptr);
  Put(arrival, {1, 2});
  matcher_.Cancel(T(1));
  EXPECT_EQ(slot.status->code(), StatusCode::kCancelled);
  EXPECT_EQ(TagMatcher::Destination(arrival), nullptr);
  Put(arrival, {3, 4});
  matcher_.Commit(arrival);
  Slot again;
  Post(T(1), &again, 4);
  EXPECT_FALSE(again.status.has_value());
  matcher_.End(absl::CancelledError("end"));
}

TEST_F(TagMatcherTest, ACancelledTagDropsItsMessageOnceAndCanBePostedAgain) {
  Slot slot, again;
  Post(T(1), &slot, 1);
  matcher_.Cancel(T(1));
  matcher_.Cancel(T(1));
  EXPECT_TRUE(Arrive(T(1), {1}));
  EXPECT_EQ(counters_.Read().dropped_stale, 1u);
  Post(T(1), &again, 1);
  EXPECT_TRUE(Arrive(T(1), {2}));
  EXPECT_EQ(again.status, absl::OkStatus());
  EXPECT_EQ(again.bytes[0], 2);
}

TEST_F(TagMatcherTest, ExpireReachesPendingWaitingAndArrivingMessages) {
  Slot pending, arriving, live, other;
  Post(T(1, 9), &pending, 1);
  Post(T(2, 0), &arriving, 2);
  Post(T(3, 0), &live, 1);
  Post(T(1, 0, Channel::kTrade), &other, 1);
  EXPECT_TRUE(Arrive(T(2, 5), std::vector<uint8_t>(80)));
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(2, 0), 2);
  ASSERT_NE(arrival, nullptr);
  matcher_.Expire(Channel::kExchange, 3);
  EXPECT_EQ(pending.status->code(), StatusCode::kCancelled);
  EXPECT_EQ(arriving.status->code(), StatusCode::kCancelled);
  EXPECT_FALSE(live.status.has_value());
  EXPECT_FALSE(other.status.has_value());
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
  EXPECT_EQ(counters_.Read().dropped_stale, 2u);
  Put(arrival, {0, 0});
  matcher_.Commit(arrival);
  EXPECT_TRUE(Arrive(T(0), {1}));
  EXPECT_EQ(counters_.Read().dropped_stale, 3u);
  matcher_.Expire(Channel::kExchange, 1);  // monotonic
  EXPECT_TRUE(Arrive(T(2, 7), {1}));
  EXPECT_EQ(counters_.Read().dropped_stale, 4u);
  matcher_.End(absl::CancelledError("end"));
}

TEST_F(TagMatcherTest, LossEndsPendingRecvsAndKeepsWhatWaits) {
  Slot pending, later, waiting, back;
  EXPECT_TRUE(Arrive(T(5), {5}));
  Post(T(1), &pending, 2);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), 2);
  ASSERT_NE(arrival, nullptr);
  Put(arrival, {1});
  matcher_.SetLost(absl::UnavailableError("gone"));
  EXPECT_EQ(pending.status->code(), StatusCode::kUnavailable);
  matcher_.Abort(arrival, absl::UnavailableError("torn"));
  Post(T(2), &later, 1);
  EXPECT_EQ(later.status->code(), StatusCode::kUnavailable);
  Post(T(5), &waiting, 1);
  EXPECT_EQ(waiting.status, absl::OkStatus());
  matcher_.SetPresent();
  Post(T(3), &back, 1);
  EXPECT_TRUE(Arrive(T(3), {3}));
  EXPECT_EQ(back.status, absl::OkStatus());
}

TEST_F(TagMatcherTest, ACorruptMessageReachesNobody) {
  Slot slot;
  Post(T(1), &slot, 2);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(1), 2);
  ASSERT_NE(arrival, nullptr);
  matcher_.Abort(arrival, absl::DataLossError("checksum"));
  EXPECT_EQ(slot.status->code(), StatusCode::kDataLoss);
  TagMatcher::Arrival* const stored = matcher_.Begin(T(2), 90);
  ASSERT_NE(stored, nullptr);
  matcher_.Abort(stored, absl::DataLossError("checksum"));
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
}

TEST_F(TagMatcherTest, ADamagedMessageIsToldToItsRecvInEitherOrderAndNothingElseIsLost) {
  const absl::Status damage = absl::DataLossError("checksum");
  Slot before, after, next;
  Post(T(1), &before, 4);
  for (const uint64_t step : {1, 2}) {
    TagMatcher::Arrival* const arrival = matcher_.Begin(T(step), 4);
    Put(arrival, {1, 2});
    matcher_.Spoil(arrival, damage);
    EXPECT_EQ(TagMatcher::Destination(arrival), nullptr) << "the rest is thrown away";
    Put(arrival, {3, 4});
    matcher_.Commit(arrival);
  }
  ASSERT_TRUE(before.status.has_value());
  EXPECT_EQ(before.status->code(), StatusCode::kDataLoss);
  Post(T(2), &after, 4);
  ASSERT_TRUE(after.status.has_value());
  EXPECT_EQ(after.status->code(), StatusCode::kDataLoss);
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
  EXPECT_TRUE(Arrive(T(3), {5}));
  Post(T(3), &next, 1);
  EXPECT_EQ(next.status, absl::OkStatus());
}

TEST_F(TagMatcherTest, SeveralArriveAtOnceAndEndInTheOrderOfTheirCommit) {
  Slot first, second;
  Post(T(1), &first, 2);
  TagMatcher::Arrival* const one = matcher_.Begin(T(1), 2);
  TagMatcher::Arrival* const two = matcher_.Begin(T(2), 3);
  ASSERT_TRUE(one != nullptr && two != nullptr);
  Post(T(2), &second, 3);
  Put(two, {3, 4, 5});
  Put(one, {1, 2});
  EXPECT_FALSE(first.status.has_value() || second.status.has_value());
  matcher_.Commit(one);
  EXPECT_EQ(first.status, absl::OkStatus());
  EXPECT_FALSE(second.status.has_value());
  matcher_.Commit(two);
  EXPECT_EQ(second.status, absl::OkStatus());
  EXPECT_EQ(first.bytes, (std::vector<uint8_t>{1, 2}));
  EXPECT_EQ(second.bytes, (std::vector<uint8_t>{3, 4, 5}));
  EXPECT_EQ(matcher_.unexpected_used(), 0u);
}

TEST_F(TagMatcherTest, ASecondMessageOfAnArrivingTagIsDroppedAndCounted) {
  TagMatcher::Arrival* const first = matcher_.Begin(T(1), 1);
  ASSERT_NE(first, nullptr);
  EXPECT_TRUE(Arrive(T(1), {2}));
  EXPECT_EQ(counters_.Read().dropped_stale, 1u);
  Put(first, {1});
  matcher_.Commit(first);
  Slot slot;
  Post(T(1), &slot, 1);
  EXPECT_EQ(slot.bytes[0], 1);
}

// What ends the Recv of a pinned arrival: its memory may still be written to, so that its Done has to wait.
TEST_F(TagMatcherTest, APinnedRecvEndsOnlyWhenItsMemoryIsLetGo) {
  uint64_t step = 0;
  const std::pair<StatusCode, std::function<void()>> ends[] = {
      {StatusCode::kCancelled, [&] { matcher_.Cancel(T(step)); }},
      {StatusCode::kUnavailable, [&] { matcher_.SetLost(absl::UnavailableError("gone")); }},
      {StatusCode::kCancelled, [&] { matcher_.Expire(Channel::kExchange, step + 1); }}};
  for (const auto& [code, end] : ends) {
    for (const bool whole : {true, false}) {
      ++step;
      matcher_.SetPresent();
      Slot slot;
      Post(T(step), &slot, 2);
      TagMatcher::Arrival* const arrival = matcher_.Begin(T(step), 2);
      ASSERT_NE(arrival, nullptr);
      TagMatcher::Pin(arrival);
      end();
      end();
      EXPECT_FALSE(slot.status.has_value());
      EXPECT_EQ(TagMatcher::Destination(arrival), slot.bytes.data());
      if (whole) {
        matcher_.Commit(arrival);
      } else {
        matcher_.Abort(arrival, absl::DataLossError("torn"));
      }
      ASSERT_TRUE(slot.status.has_value());
      EXPECT_EQ(slot.status->code(), code);
    }
  }
  EXPECT_EQ(counters_.Read().dropped_stale, 4u);
}

TEST_F(TagMatcherTest, ARecvOfAPinnedMessageThatWasSetAsideGetsItAtTheEnd) {
  for (const bool cancelled : {false, true}) {
    const Tag tag = T(cancelled ? 1 : 0);
    Slot slot;
    TagMatcher::Arrival* const arrival = matcher_.Begin(tag, 2);
    TagMatcher::Pin(arrival);
    uint8_t* const into = TagMatcher::Destination(arrival);
    Post(tag, &slot, 2);
    EXPECT_EQ(TagMatcher::Destination(arrival), into);
    EXPECT_FALSE(slot.status.has_value());
    if (cancelled) {  // at once: nobody writes to its memory
      matcher_.Cancel(tag);
      EXPECT_EQ(slot.status->code(), StatusCode::kCancelled);
      EXPECT_EQ(TagMatcher::Destination(arrival), into);
    }
    Put(arrival, {1, 2});
    matcher_.Commit(arrival);
    if (!cancelled) {
      EXPECT_EQ(slot.status, absl::OkStatus());
      EXPECT_EQ(slot.bytes, (std::vector<uint8_t>{1, 2}));
    }
    EXPECT_EQ(matcher_.unexpected_used(), 0u);
  }
}

TEST_F(TagMatcherTest, WhatIsHereWhenItsSenderHasGoneIsKeptBeyondTheBound) {
  EXPECT_TRUE(Arrive(T(1), std::vector<uint8_t>(100)));
  EXPECT_EQ(matcher_.Begin(T(2), 1), nullptr);
  TagMatcher::Arrival* const arrival = matcher_.Begin(T(2), 1, TagMatcher::Room::kAlways);
  ASSERT_NE(arrival, nullptr);
  Put(arrival, {9});
  matcher_.Commit(arrival);
  Slot slot;
  Post(T(2), &slot, 1);
  EXPECT_EQ(slot.bytes[0], 9);
}

TEST_F(TagMatcherTest, EndIsFinal) {
  Slot pending, later;
  Post(T(1), &pending, 1);
  EXPECT_TRUE(Arrive(T(2), {1}));
  matcher_.End(absl::CancelledError("closed"));
  EXPECT_EQ(pending.status->code(), StatusCode::kCancelled);
  Post(T(2), &later, 1);
  EXPECT_EQ(later.status->code(), StatusCode::kCancelled);
  EXPECT_TRUE(Arrive(T(3), {1}));
}

TEST(SharedMatching, BoundsAllPeersTogetherAndExpiresForThoseThatWereIdle) {
  TrafficCounters counters;
  SharedMatching shared;
  shared.unexpected_bytes = 1500;
  TagMatcher one("one", 1000, &counters, &shared, 1), two("two", 1000, &counters, &shared, 2);
  const Tag early{Channel::kExchange, 1, 0}, late{Channel::kExchange, 5, 0};
  one.Commit(one.Begin(early, 1000));
  EXPECT_EQ(two.Begin(late, 1000), nullptr);
  EXPECT_EQ(shared.crowded_out, std::set<Rank>{2});
  EXPECT_FALSE(one.Retire() || two.Retire());
  one.Expire(Channel::kExchange, 2);
  TagMatcher::Arrival* const arrival = two.Begin(late, 1000);
  ASSERT_NE(arrival, nullptr);
  two.Commit(arrival);

  ASSERT_TRUE(one.Retire());
  shared.first_live_step[Channel::kExchange] = 6;
  absl::Status status;
  one.Post(late, {}, [&status](absl::Status ended) { status = std::move(ended); });
  EXPECT_TRUE(absl::IsCancelled(status)) << status;
}

}  // namespace
}  // namespace gg
