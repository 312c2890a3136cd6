// SPDX-License-Identifier: Apache-2.0
//
// The metrics of what an exchange sends and receives.
// Thread-safety: as the metrics of the context.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_TRAFFIC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_TRAFFIC_H_

#include <cstddef>

#include "absl/strings/string_view.h"
#include "worker/exchange/exchange.h"
#include "worker/wire/float_link.h"

namespace gg {

// `direction` is "sent", to `peer`, or "received", from it. Counted under the transport that lies between the two now.
void CountTraffic(const ExchangeContext& context, absl::string_view direction, Rank peer,
                  size_t messages, size_t bytes);

// Counts what widening has added to the messages of `link` since the last call.
void CountExtraBytes(const ExchangeContext& context, FloatLink& link, ExchangeStats& stats);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_TRAFFIC_H_
