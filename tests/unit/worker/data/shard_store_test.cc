// SPDX-License-Identifier: Apache-2.0
#include "worker/data/shard_store.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "core/rng.h"
#include "tests/unit/worker/trade/trade_samples.h"

namespace gg {
namespace {

// The bytes of all records, each of which is checked against the data set.
uint64_t ReadWholeShard(ShardStore& store) {
  uint64_t bytes = 0;
  std::vector<uint8_t> held, stored;
  for (int64_t slot = 0; slot < store.size(); ++slot) {
    EXPECT_TRUE(store.Read(slot, held).ok());
    EXPECT_TRUE(store.dataset().Read(store.id(slot), stored).ok());
    EXPECT_EQ(held, stored) << slot;
    bytes += held.size();
  }
  return bytes;
}

TEST(ShardStore, ReadsOnlyItsOwnRecordsAndEachOnce) {
  const NumberedSamples set(20, /*lengths_differ=*/true);
  ShardStore store(set, std::vector<SampleId>{19, 3, 7}, ShardStore::kNoBudget);
  EXPECT_EQ(store.memory_bytes(), 0u);
  EXPECT_EQ(store.label(1), 3);
  const uint64_t bytes = ReadWholeShard(store);
  EXPECT_EQ(store.TakeSourceBytes(), bytes);
  ReadWholeShard(store);
  EXPECT_EQ(store.TakeSourceBytes(), 0u);
}

TEST(ShardStore, StreamsWhatIsBeyondItsBudget) {
  const NumberedSamples set(1000, /*lengths_differ=*/true);
  constexpr uint64_t kBudget = 100000;  // a tenth of the set
  ShardStore store(set, ShardRange{0, 1000}, kBudget);
  const uint64_t bytes = ReadWholeShard(store);
  store.TakeSourceBytes();
  ReadWholeShard(store);
  EXPECT_LE(store.memory_bytes(), kBudget);
  EXPECT_GT(bytes - store.TakeSourceBytes(), kBudget * 8 / 10);
}

TEST(ShardStore, MemoryDoesNotGrowWhileRecordsComeAndGo) {
  const NumberedSamples set(5000, /*lengths_differ=*/true);
  ShardStore store(set, {0, 500});
  const uint64_t bytes = ReadWholeShard(store);
  Rng rng(1, "test/replace");
  std::vector<uint8_t> record;
  for (int round = 0; round < 5000; ++round) {
    const auto id = static_cast<SampleId>(rng.Below(5000));
    ASSERT_TRUE(set.Read(id, record).ok());
    if (round % 50 == 0) record.clear();  // it has not come along
    store.Replace(static_cast<int64_t>(rng.Below(500)), id, record);
  }
  ReadWholeShard(store);
  EXPECT_LT(store.memory_bytes(), bytes * 14 / 10);
}

}  // namespace
}  // namespace gg
