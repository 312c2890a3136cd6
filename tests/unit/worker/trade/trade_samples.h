// SPDX-License-Identifier: Apache-2.0
//
// Samples that can be told apart, and what a set of stores holds of them.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRADE_TRADE_SAMPLES_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRADE_TRADE_SAMPLES_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "core/rng.h"
#include "worker/data/batch_source.h"

namespace gg {

// Sample i has label i and a record drawn from i: 6 pixels, or 1 to 2,000 bytes where lengths differ.
class NumberedSamples final : public Dataset {
 public:
  explicit NumberedSamples(int64_t count, bool lengths_differ = false) {
    shape = {1, 2, 3};
    classes = count;
    if (lengths_differ) encoding = RecordEncoding::kImage;
    for (int64_t i = 0; i < count; ++i) labels.push_back(static_cast<int32_t>(i));
  }
  int64_t size() const override { return classes; }
  int32_t label(int64_t i) const override { return static_cast<int32_t>(i); }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    if (i == unreadable) return absl::DataLossError("gone");
    Rng rng(1, "test/sample", static_cast<uint64_t>(i));
    record.resize(record_bytes() > 0 ? record_bytes() : 1 + rng.Below(2000));
    for (uint8_t& byte : record) byte = static_cast<uint8_t>(rng.NextU32());
    return absl::OkStatus();
  }
  std::string Name(int64_t i) const override { return std::to_string(i); }

  std::vector<int32_t> labels;
  int64_t unreadable = -1;
};

inline std::vector<std::unique_ptr<ShardStore>> ShardsOf(
    const Dataset& set, int size, uint64_t budget_bytes = ShardStore::kNoBudget) {
  std::vector<std::unique_ptr<ShardStore>> stores;
  for (Rank r = 0; r < size; ++r) {
    stores.push_back(
        std::make_unique<ShardStore>(set, InitialShard(set.size(), size, r), budget_bytes));
    // As after an epoch: what fits is in memory.
    std::vector<uint8_t> record;
    for (int64_t slot = 0; slot < stores.back()->size(); ++slot)
      stores.back()->Read(slot, record).IgnoreError();
    stores.back()->TakeSourceBytes();
  }
  return stores;
}

// The labels in all stores, sorted; -1 for a sample whose record is not its own.
inline std::vector<int32_t> Contents(const std::vector<std::unique_ptr<ShardStore>>& stores,
                                     const Dataset& set) {
  std::vector<int32_t> labels;
  for (const auto& store : stores) {
    for (int64_t slot = 0; slot < store->size(); ++slot) {
      const int32_t label = store->label(slot);
      std::vector<uint8_t> held, stored;
      const bool whole =
          store->Read(slot, held).ok() && set.Read(label, stored).ok() && held == stored;
      labels.push_back(whole ? label : -1);
    }
  }
  std::sort(labels.begin(), labels.end());
  return labels;
}

// Runs `body` for every rank at the same time.
inline void ForEachRank(int size, const std::function<void(Rank)>& body) {
  std::vector<std::thread> threads;
  for (Rank r = 0; r < size; ++r) threads.emplace_back(body, r);
  for (std::thread& thread : threads) thread.join();
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRADE_TRADE_SAMPLES_H_
