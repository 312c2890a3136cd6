// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/mean_check.h"

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/finite.h"

namespace gg {

absl::Status CheckMean(const ExchangeContext& context, ConstFlat mean,
                       absl::Span<const ConstFlat> own, absl::string_view what) {
  if (AllFinite(mean)) return absl::OkStatus();
  for (const ConstFlat part : own) {
    GG_ASSIGN_OR_RETURN(const bool finite, AllFinite(*context.device, *context.stream, part));
    if (finite) continue;
    return DivergedError(
        absl::StrCat("the mean of the ", what, " is not finite, because those of rank ",
                     context.rank, " are not: lower spec.learning_rate.base or look at its data"));
  }
  return absl::AbortedError(
      absl::StrCat("the mean of the ", what,
                   " is not finite, though this worker's own are: another worker has diverged"));
}

}  // namespace gg
