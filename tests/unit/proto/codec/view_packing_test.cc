// SPDX-License-Identifier: Apache-2.0
#include "proto/codec/view_packing.h"

#include <algorithm>
#include <numeric>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

MemberList ListOfWorkers(const std::vector<int>& numbers) {
  WireMembers members;
  for (const int number : numbers) {
    gossipgrad::v1::ViewMember& member = *members.Add();
    member.set_worker_id(absl::StrCat("worker-", number));
    member.set_address(absl::StrCat("grpc:10.0.0.1:", number));
    (*member.mutable_topology())["host"] = absl::StrCat("node-", number / 8);
    (*member.mutable_topology())["rack"] = absl::StrCat(number / 64);
  }
  return MakeMemberList(std::move(members));
}

std::vector<int> FirstNumbers(size_t count) {
  std::vector<int> numbers(count);
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

void ExpectToArrive(const MemberList& base, const MemberList& list) {
  const auto back = UnpackMembers(base, PackMembers(base, list));
  ASSERT_TRUE(back.ok()) << back.status();
  ASSERT_EQ(back->members.size(), list.members.size());
  for (int rank = 0; rank < list.members.size(); ++rank) {
    EXPECT_EQ(back->members.Get(rank).worker_id(), list.members.Get(rank).worker_id());
    EXPECT_EQ(back->members.Get(rank).address(), list.members.Get(rank).address());
  }
  EXPECT_EQ(back->checksum, list.checksum);
}

TEST(ViewPacking, LossesJoinsAndAnyOrderArrive) {
  ExpectToArrive({}, ListOfWorkers(FirstNumbers(5000)));
  const MemberList base = ListOfWorkers({0, 1, 2, 3, 4});
  for (const std::vector<int>& next : std::vector<std::vector<int>>{
           {0, 1, 2, 3, 4}, {1, 2, 4}, {9, 0, 1, 8, 2, 7}, {4, 3, 2, 1, 0}, {7}}) {
    ExpectToArrive(base, ListOfWorkers(next));
  }
}

TEST(ViewPacking, AMemberThatHasMovedIsSentAgain) {
  const MemberList base = ListOfWorkers({0, 1, 2});
  WireMembers moved = base.members;
  moved.Mutable(1)->set_address("grpc:10.9.9.9:1");
  const MemberList list = MakeMemberList(std::move(moved));
  EXPECT_NE(list.checksum, base.checksum);
  ExpectToArrive(base, list);
}

TEST(ViewPacking, AChangeDoesNotGrowWithTheView) {
  std::vector<int> numbers = FirstNumbers(5000);
  const MemberList base = ListOfWorkers(numbers);
  std::erase_if(numbers, [](int number) { return number % 1000 == 7; });
  EXPECT_LT(PackMembers(base, ListOfWorkers(numbers)).size(), 100U);
}

TEST(ViewPacking, OnlyAChangeNeedsItsBase) {
  const MemberList base = ListOfWorkers({0, 1, 2}), other = ListOfWorkers({0, 2, 1});
  const MemberList list = ListOfWorkers({0, 1});
  EXPECT_TRUE(absl::IsFailedPrecondition(UnpackMembers(other, PackMembers(base, list)).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(UnpackMembers({}, PackMembers(base, list)).status()));
  EXPECT_TRUE(UnpackMembers(other, PackMembers({}, list)).ok());
}

TEST(ViewPacking, CorruptViewsAreRefused) {
  const MemberList base = ListOfWorkers({0, 1, 2});
  const std::string packed = PackMembers(base, ListOfWorkers({1, 2, 5}));
  for (size_t size = 0; size < packed.size(); ++size) {
    EXPECT_TRUE(absl::IsDataLoss(UnpackMembers(base, packed.substr(0, size)).status())) << size;
  }
  // Bases that claim the right checksum: one too short, one with other members.
  for (MemberList wrong : {ListOfWorkers({0, 1}), ListOfWorkers({0, 1, 3})}) {
    wrong.checksum = base.checksum;
    EXPECT_TRUE(absl::IsDataLoss(UnpackMembers(wrong, packed).status()));
  }
}

}  // namespace
}  // namespace gg
