// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/all_gather.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/sim_network.h"

namespace gg {
namespace {

using Gathered = absl::StatusOr<std::vector<std::string>>;

// The first members of a view of `size` bring `parts`. The others never come.
std::vector<Gathered> GatherAmong(int size, const std::vector<std::string>& parts) {
  SimClock clock;
  SimNetwork network(clock, size, {});
  std::vector<std::unique_ptr<PeerGroup>> groups;
  std::vector<Gathered> results(parts.size());
  std::vector<std::function<void()>> bodies;
  for (size_t rank = 0; rank < static_cast<size_t>(size); ++rank) {
    groups.push_back(network.Join(static_cast<Rank>(rank)));
    if (rank >= parts.size()) continue;
    bodies.emplace_back([&, rank] {
      results[rank] = AllGather(*groups[rank], clock, /*pass=*/7, parts[rank], absl::Seconds(2),
                                [] { return absl::OkStatus(); });
    });
  }
  EXPECT_TRUE(clock.Run(bodies).ok());
  return results;
}

TEST(AllGatherTest, EveryMemberGetsAllPartsByRankWhateverTheirSizes) {
  std::vector<std::string> parts;
  for (const size_t bytes : {5, 0, (2 << 20) + 1, 1, 0, 300, 9}) {
    parts.emplace_back(bytes, static_cast<char>('a' + parts.size()));
    for (const Gathered& result : GatherAmong(static_cast<int>(parts.size()), parts)) {
      ASSERT_TRUE(result.ok()) << result.status();
      EXPECT_TRUE(*result == parts) << parts.size() << " members";
    }
  }
}

TEST(AllGatherTest, NamesWhoIsMissing) {
  const absl::Status status = GatherAmong(2, {"own"}).front().status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("rank 1"));
}

}  // namespace
}  // namespace gg
