// SPDX-License-Identifier: Apache-2.0
//
// The samples of a trade on the wire. Numbers are little-endian and have 32 bits. For n samples:
//   records of one length    one message: n times label and SampleId, then the n records. The label
//                            2^32 - 1 marks a record that the sender could not read.
//   records of any length    a message of n times length and SampleId, and a body with the records.
//                            Length 0: the sender does not have the record in memory.
// The receiver reads a record that has not come along from the data set.
// Thread-safety: pure functions of what they are given.
#ifndef GOSSIPGRAD_WORKER_TRADE_TRADE_H_
#define GOSSIPGRAD_WORKER_TRADE_TRADE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "worker/data/shard_store.h"

namespace gg {

size_t TradeMessageBytes(int64_t samples, const Dataset& data);
// Of the body that follows `message`, for records of any length; 0: there is none.
size_t TradeBodyBytes(absl::Span<const uint8_t> message);

// Copies the samples of `slots` out of the store. `message` has TradeMessageBytes bytes.
void PackSamples(ShardStore& store, absl::Span<const int64_t> slots, absl::Span<uint8_t> message,
                 std::vector<uint8_t>& body);
// Puts the samples of `message` into `slots`, in their order. `body` is empty if it was lost.
// kInvalidArgument: a sample that the data set does not have; the store is then unchanged.
absl::Status UnpackSamples(absl::Span<const uint8_t> message, absl::Span<const uint8_t> body,
                           absl::Span<const int64_t> slots, ShardStore& store);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRADE_TRADE_H_
