// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/sample_feed.h"

#include <algorithm>
#include <utility>

#include "core/status.h"
#include "worker/samples/deal.h"

namespace gg {

absl::StatusOr<std::unique_ptr<SampleFeed>> SampleFeed::Create(SampleFeedOptions options) {
  std::unique_ptr<SampleFeed> feed(new SampleFeed(std::move(options)));
  if (feed->options_.turn == 0) GG_RETURN_IF_ERROR(feed->MakeWhole(0));
  return feed;
}

absl::StatusOr<std::unique_ptr<SampleFeed::Shard>> SampleFeed::MakeShard(
    std::vector<SampleId> samples, uint64_t memory_bytes, PeerGroup* ring_group) {
  auto shard = std::make_unique<Shard>(*options_.data, std::move(samples), memory_bytes);
  GG_ASSIGN_OR_RETURN(shard->source, MakeBatchSource(shard->store, options_.source));
  GG_ASSIGN_OR_RETURN(shard->ring, MakeSampleRing(options_.ring, shard->store, ring_group,
                                                  *options_.clock, *options_.metrics));
  return shard;
}

absl::Status SampleFeed::MakeWhole(uint64_t epoch) {
  const Dataset& data = *options_.data;
  const Rank rank = options_.source.rank;
  // The order of a single shard decides nothing: every epoch shuffles it.
  const bool in_order = options_.turn == 0 && options_.batches.size() == 1;
  std::vector<SampleId> samples =
      in_order ? IdsIn(ProportionalShard(data.size(), options_.batches, rank))
               : Deal(IdsIn({0, data.size()}), options_.batches, rank,
                      {options_.source.seed, options_.turn, epoch});
  GG_ASSIGN_OR_RETURN(std::unique_ptr<Shard> whole,
                      MakeShard(std::move(samples), options_.memory_bytes, options_.ring_group));
  MutexLock lock(&mu_);
  whole_ = std::move(whole);
  if (alone_) whole_->ring->GoAlone();
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> SampleFeed::Begin(uint64_t epoch) {
  const Dataset& data = *options_.data;
  now_ = nullptr;
  rest_ = nullptr;
  SampleWitness* const witness = options_.witness;
  const auto read = options_.read.find(epoch);
  if (read == options_.read.end() || read->second.count() == 0) {
    if (whole_ == nullptr) GG_RETURN_IF_ERROR(MakeWhole(epoch));
    now_ = whole_.get();
    if (witness != nullptr) witness->OnDealt(epoch, SampleSet(data.size()), now_->store.ids());
    return static_cast<uint64_t>(options_.source.steps_per_epoch);
  }
  std::vector<SampleId> unread = read->second.Missing();
  const int64_t steps = StepsFor(static_cast<int64_t>(unread.size()), options_.batches);
  const Rank rank = options_.source.rank;
  const DealKey key = {options_.source.seed, options_.turn, epoch};
  std::vector<SampleId> part = Deal(std::move(unread), options_.batches, rank, key);
  if (witness != nullptr) witness->OnDealt(epoch, read->second, part);
  if (steps == 0) return 0;
  FillUp(part, data.size(), steps * options_.source.batch_size, rank, key);
  // Each of these is read once, so none is worth keeping.
  GG_ASSIGN_OR_RETURN(rest_, MakeShard(std::move(part), /*memory_bytes=*/0, nullptr));
  now_ = rest_.get();
  return static_cast<uint64_t>(steps);
}

void SampleFeed::CountMemory() {
  options_.metrics->Add(CounterId::kDataSourceBytes,
                        static_cast<double>(now_->store.TakeSourceBytes()));
  options_.metrics->Set(GaugeId::kDataMemoryBytes,
                        whole_ == nullptr ? 0 : static_cast<double>(whole_->store.memory_bytes()));
}

TradeStats SampleFeed::trades() const {
  return whole_ == nullptr ? TradeStats() : whole_->ring->stats();
}

absl::Status SampleFeed::Drain(absl::Duration patience) {
  // No epoch follows for which a whole shard would be worth moving.
  if (whole_ == nullptr || options_.ring.per_epoch) return absl::OkStatus();
  return whole_->ring->Drain(patience);
}

void SampleFeed::GoAlone() {
  MutexLock lock(&mu_);
  alone_ = true;
  if (whole_ != nullptr) whole_->ring->GoAlone();
}

}  // namespace gg
