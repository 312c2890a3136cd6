// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/batch_shares.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "core/apportion.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {

absl::StatusOr<std::vector<int64_t>> ShareBatches(absl::Span<const float> speeds,
                                                  int64_t batch_size, int64_t least) {
  if (batch_size < least) {
    return absl::InvalidArgumentError(absl::StrCat(
        "batches of ", batch_size, " cannot be shared so that each worker has ", least));
  }
  std::vector<int64_t> weights;
  for (size_t rank = 0; rank < speeds.size(); ++rank) {
    if (std::isnan(speeds[rank])) {
      return absl::InvalidArgumentError(
          absl::StrCat("the speed of rank ", rank, " is not a number"));
    }
    const double samples = std::clamp(static_cast<double>(speeds[rank]), 1e-3, 1e9);
    weights.push_back(std::llround(samples * 1000));
  }
  return Apportion(batch_size * static_cast<int64_t>(speeds.size()), weights, least);
}

absl::StatusOr<std::vector<float>> SpeedTable::Run(double own, absl::Time deadline) {
  const int size = group_.view().size();
  GG_ASSIGN_OR_RETURN(const Flat values, mean_.Prepare(device_, group_, static_cast<size_t>(size)));
  // The average of one value and zeros, times their number, is the value.
  values[static_cast<size_t>(group_.self())] = static_cast<float>(own);
  GG_RETURN_IF_ERROR(Annotate(mean_.Run(clock_, kSpeedsAverage, deadline).status,
                              "telling each other the speeds of the workers"));
  std::vector<float> speeds;
  for (const float value : values) speeds.push_back(value * static_cast<float>(size));
  return speeds;
}

}  // namespace gg
