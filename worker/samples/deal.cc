// SPDX-License-Identifier: Apache-2.0
#include "worker/samples/deal.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "core/apportion.h"
#include "core/rng.h"

namespace gg {

int64_t StepsFor(int64_t samples, absl::Span<const int64_t> batches) {
  const int64_t step = std::accumulate(batches.begin(), batches.end(), int64_t{0});
  return (samples + step - 1) / step;
}

std::vector<SampleId> Deal(std::vector<SampleId> samples, absl::Span<const int64_t> batches,
                           Rank rank, const DealKey& key) {
  Rng(key.seed, absl::StrCat("deal/", key.turn), key.epoch).Shuffle(absl::MakeSpan(samples));
  const auto total = static_cast<int64_t>(samples.size());
  std::vector<int64_t> counts(batches.size());
  if (total < static_cast<int64_t>(batches.size())) {
    std::fill_n(counts.begin(), total, 1);
  } else {
    counts = Apportion(total, batches);
  }
  const auto first =
      samples.begin() + std::accumulate(counts.begin(), counts.begin() + rank, int64_t{0});
  return {first, first + counts[static_cast<size_t>(rank)]};
}

void FillUp(std::vector<SampleId>& part, int64_t total, int64_t count, Rank rank,
            const DealKey& key) {
  count = std::min(count, total);
  if (static_cast<int64_t>(part.size()) >= count) return;
  SampleSet own(total);
  for (const SampleId id : part) own.Insert(id);
  std::vector<SampleId> others = own.Missing();
  Rng rng(key.seed, absl::StrCat("fill/", key.turn, "/", rank), key.epoch);
  rng.Shuffle(absl::MakeSpan(others));
  const auto missing = count - static_cast<int64_t>(part.size());
  part.insert(part.end(), others.begin(), others.begin() + missing);
}

}  // namespace gg
