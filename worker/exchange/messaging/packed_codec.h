// SPDX-License-Identifier: Apache-2.0
//
// The int8 codec of fresh gossip for a replica in host memory. It encodes straight from the replica
// and mixes straight from two messages, so it makes no float copy of either.
//
// A message has the header of MessageSlots, and then the parcel's part of each tensor, padded to
// four bytes. That is in int8 (worker/wire/encoding.h), except that vectors of the weights stay in
// fp32: scales and biases cost little, and often lie far from zero.
//
// It serves only CodecUse::kAllAtOnce, and all members must use it or none.
// Thread-safety: as FragmentCodec.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_PACKED_CODEC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_PACKED_CODEC_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "core/spec/job_spec.h"
#include "worker/arena/param_arena.h"
#include "worker/exchange/messaging/fragment_codec.h"

namespace gg {

// Whether a view with this exchange uses the codec, if all members can.
bool MayPack(const ExchangeSpec& exchange);

// `device` uses host memory. `momentum` is laid out as the weights, or is empty. Both, and the
// arena, must outlive the use of the result. `seed` is equal on all members.
std::shared_ptr<FragmentCodec> MakePackedCodec(Device& device, ParamArena& arena, Flat momentum,
                                               const std::vector<Parcel>& parcels, uint64_t seed);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_PACKED_CODEC_H_
