// SPDX-License-Identifier: Apache-2.0
//
// The codec of a replica that lies in the worker's arena. A message holds the parcel's vectors one
// behind the other, and the link encodes it. Thread-safety: as MessageCodec.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_HOST_CODEC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_HOST_CODEC_H_

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/messaging/fragment_codec.h"

namespace gg {

// What a job with this payload sends in one message.
Content ContentOf(Payload payload);

// Returns the codec of ExchangeContext::make_codec if that is set, and else the arena's, which uses
// the context's device, stream and arena. kInvalidArgument: an unknown encoding.
absl::StatusOr<std::shared_ptr<MessageCodec>> MakeCodec(const ExchangeContext& context,
                                                        const std::vector<Parcel>& parcels);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_HOST_CODEC_H_
