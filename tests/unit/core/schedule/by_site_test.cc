// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>
#include <vector>

#include "core/schedule/by_site.h"
#include "core/schedule/influence.h"
#include "core/schedule/sites.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

std::unique_ptr<PartnerSchedule> ScheduleOfSites(const std::string& letters, bool rotate = true,
                                                 const char* name = "dissemination") {
  std::vector<std::string> sites;
  for (const char letter : letters) sites.emplace_back(1, letter);
  return MakeScheduleForSites(name, {.size = static_cast<int>(sites.size()), .rotate = rotate},
                              sites)
      .value();
}

TEST(BySite, OneMessageLeavesEachSiteAndAllMix) {
  for (const std::string sites :
       {"aab", "abab", "aaabbb", "abcaaabd", "aaaaaaaaaaaaaaaaaaaabbbcc"}) {
    for (const bool rotate : {false, true}) {
      const auto schedule = ScheduleOfSites(sites, rotate);
      for (uint64_t step = 0; step < 50; ++step) {
        const std::vector<Partners> table = schedule->Table(step);
        std::map<char, int> leaving;
        for (Rank rank = 0; rank < schedule->size(); ++rank) {
          ASSERT_NE(table[rank].send_to, rank);
          ASSERT_EQ(table.at(table[rank].send_to).recv_from, rank);
          leaving[sites[rank]] += sites[table[rank].send_to] != sites[rank] ? 1 : 0;
        }
        for (const auto& [site, messages] : leaving) ASSERT_EQ(messages, 1) << sites;
      }
      EXPECT_TRUE(MeasureSpread(*schedule, 0, 25).influenced.has_value()) << sites;
    }
  }
}

TEST(BySite, OtherCasesKeepTheirSchedule) {
  EXPECT_EQ(ScheduleOfSites("aaaa")->name(), "dissemination");
  EXPECT_EQ(ScheduleOfSites("abcd")->name(), "dissemination");
  EXPECT_EQ(ScheduleOfSites("aabb", true, "exponential")->name(), "exponential");
}

TEST(BySite, NeedsTheLabelOfEveryMember) {
  const Member member = {"w", "grpc:h:1", {{"site", "a"}}};
  EXPECT_EQ(SitesOf({1, {member, member}}).size(), 2);
  EXPECT_TRUE(SitesOf({1, {member, {"unlabelled", member.address}}}).empty());
}

}  // namespace

}  // namespace gg
