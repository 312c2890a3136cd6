// SPDX-License-Identifier: Apache-2.0
//
// Messages whose size only the sender knows. Their content must tell where they end.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_SHORT_MESSAGES_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_SHORT_MESSAGES_H_

#include <cstdint>

#include "worker/transport/transport.h"

namespace gg {

// In Tag::block: the message may be shorter than the memory of its Recv, whose rest is not written.
inline constexpr uint32_t kMayBeShort = uint32_t{1} << 30;

inline bool FitsRecv(const Tag& tag, uint64_t message_bytes, uint64_t recv_bytes) {
  return (tag.block & kMayBeShort) != 0 ? message_bytes <= recv_bytes : message_bytes == recv_bytes;
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_SHORT_MESSAGES_H_
