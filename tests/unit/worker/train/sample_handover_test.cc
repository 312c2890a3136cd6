// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/sample_handover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/sim_network.h"
#include "worker/samples/unshared_samples.h"

namespace gg {
namespace {

using ReadByEpoch = std::map<uint64_t, SampleSet>;

SampleSet OfTenSamples(const std::vector<SampleId>& ids) {
  SampleSet set(10);
  for (const SampleId id : ids) set.Insert(id);
  return set;
}

TEST(UnsharedSamples, CountAsReadOnlyAfterTheirExchanges) {
  const ReadByEpoch read = {{0, OfTenSamples({1, 2})}, {1, OfTenSamples({1})}};
  UnsharedSamples unshared;
  unshared.AddStep(0, {2}, true, 2);
  unshared.AddStep(1, {1}, true, 2);
  unshared.AddStep(1, {}, false, 2);
  EXPECT_EQ(unshared.RemoveFrom(read),
            (ReadByEpoch{{0, OfTenSamples({1})}, {1, OfTenSamples({})}}));
  unshared.AddStep(1, std::vector<SampleId>(1 << 19), true, 1);  // too many to keep
  EXPECT_TRUE(unshared.RemoveFrom(read).empty());
  unshared.AddStep(1, {}, true, 1);
  EXPECT_EQ(unshared.RemoveFrom(read), read);
}

TEST(SampleHandover, TheLastMemberInheritsFromAllAndNamesASilentOne) {
  SimClock clock;
  SimNetwork network(clock, 5, {});
  std::vector<std::unique_ptr<PeerGroup>> groups(5);
  for (Rank r = 0; r < 5; ++r) groups[r] = network.Join(r);
  View next = network.view();
  next.members.resize(1);
  const auto body = [&] {
    for (const SampleId r : {1U, 2U, 3U}) {
      EXPECT_TRUE(
          SendReadSamples(*groups[r], clock, {{3, OfTenSamples({r})}, {7, OfTenSamples({9})}})
              .ok());
    }
    ReadByEpoch read;
    const absl::Status status = ReceiveReadSamples(*groups[0], clock, next, 10, read);
    EXPECT_TRUE(absl::IsDeadlineExceeded(status));
    EXPECT_THAT(std::string(status.message()), testing::HasSubstr("rank 4"));
    EXPECT_EQ(read, (ReadByEpoch{{3, OfTenSamples({1, 2, 3})}, {7, OfTenSamples({9})}}));
  };
  ASSERT_TRUE(clock.Run({body}).ok());
}

}  // namespace
}  // namespace gg
