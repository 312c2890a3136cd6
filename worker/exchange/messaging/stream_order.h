// SPDX-License-Identifier: Apache-2.0
//
// The exchange beside a network, each with a stream of its own, on a device where calls have not finished when they return.
// A decorator, so that no method knows of it: what a hook enqueues on the exchange's stream comes after all that the network's holds
// by then, and the network's goes on behind it when BlockNeeded returns. After GradientReady it does not wait: a layer travels
// while the ones before it compute. The host waits for neither.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_STREAM_ORDER_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_STREAM_ORDER_H_

#include <memory>

#include "worker/exchange/exchange.h"

namespace gg {

// `exchange` works on the stream `own`. Both streams must outlive the result.
std::unique_ptr<ExchangeStrategy> BesideNetwork(std::unique_ptr<ExchangeStrategy> exchange,
                                                Stream& own, Stream& network);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_STREAM_ORDER_H_
