// SPDX-License-Identifier: Apache-2.0
//
// Whether a mean over all workers may be let near the model: one worker's NaN is in everybody's mean.
//
// Thread-safety: as the context's.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_CHECK_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_CHECK_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/exchange/exchange.h"

namespace gg {

// `mean`: of `what` ("models"), on the host. `own`: what this worker gave to it, with which each tells whether it is to blame.
// DivergedError: it is, and needs the model of another. kAborted: another one is, and the job goes on in another view.
absl::Status CheckMean(const ExchangeContext& context, ConstFlat mean,
                       absl::Span<const ConstFlat> own, absl::string_view what);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_CHECK_H_
