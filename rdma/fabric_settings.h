// SPDX-License-Identifier: Apache-2.0
//
// What a fabric's administrator prescribes, and the flags that set it in gg-worker and in
// `ggctl doctor rdma`.
// Thread-safety: values.
#ifndef GOSSIPGRAD_RDMA_FABRIC_SETTINGS_H_
#define GOSSIPGRAD_RDMA_FABRIC_SETTINGS_H_

#include <cstdint>
#include <optional>

#include "absl/time/time.h"

namespace gg::rdma {

// Each value is unset, or within the range of its flag.
struct FabricSettings {
  std::optional<int> gid_index = std::nullopt;
  std::optional<int> pkey = std::nullopt;  // the key, not its index; InfiniBand only
  std::optional<int> traffic_class = std::nullopt;
  std::optional<int> service_level = std::nullopt;
  std::optional<int> ack_timeout = std::nullopt;  // see AckTimeoutOf
};

// Verbs give the acknowledgement timeout as an exponent: 4.096 us * 2^exponent.
inline absl::Duration AckTimeoutOf(int exponent) {
  return absl::Nanoseconds(int64_t{4096} << exponent);
}

struct FabricFlag {
  const char* name;
  std::optional<int> FabricSettings::*value;
  int min, max;
  const char* help;
};

inline constexpr FabricFlag kFabricFlags[] = {
    {"--rdma-gid-index", &FabricSettings::gid_index, 0, 255,
     "entry of the port's GID table to use, like NCCL_IB_GID_INDEX; default: a RoCE v2 address of "
     "this network namespace, or InfiniBand's routable or first GID"},
    {"--rdma-pkey", &FabricSettings::pkey, 1, 0xffff,
     "InfiniBand partition key, such as 0x8001 (the key, not its index); default: the port's first "
     "key with full membership"},
    {"--rdma-traffic-class", &FabricSettings::traffic_class, 0, 255,
     "traffic class, like NCCL_IB_TC: on RoCE, 4 times the DSCP plus the ECN bits; default: 0"},
    {"--rdma-service-level", &FabricSettings::service_level, 0, 15,
     "service level, like NCCL_IB_SL; default: 0"},
    {"--rdma-ack-timeout", &FabricSettings::ack_timeout, 1, 31,
     "resend a packet after 4.096 us * 2^N, like NCCL_IB_TIMEOUT; a worker's default: 16 (0.27 s)"},
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_FABRIC_SETTINGS_H_
