// SPDX-License-Identifier: Apache-2.0
//
// The number of the protocol between the coordinator and its callers, and its check. Raise it with
// any change that the last release's programs would misread; no field announces a feature.
//
// A worker names its protocol in Register. Every other call, and its answer, has it in a header.
// GetServerInfo answers any caller, so that `ggctl version` can show both numbers.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_VERSION_H_
#define GOSSIPGRAD_PROTO_VERSION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace gg {

inline constexpr uint32_t kProtocolVersion = 2;
inline constexpr char kProtocolKey[] = "gossipgrad-protocol";

// Trailing metadata of an INVALID_ARGUMENT answer: a serialized gossipgrad.v1.FieldViolations.
inline constexpr char kViolationsKey[] = "gossipgrad-violations-bin";

// Adds the header to a grpc::ClientContext.
template <typename Context>
void NameProtocol(Context& context) {
  context.AddMetadata(kProtocolKey, absl::StrCat(kProtocolVersion));
}

// Returns the protocol that gRPC's metadata name. Protocol 1 has no header.
template <typename Metadata>
uint32_t ProtocolIn(const Metadata& metadata) {
  const auto found = metadata.find(kProtocolKey);
  uint32_t protocol = 0;
  const bool is_named = found != metadata.end() &&
                        absl::SimpleAtoi({found->second.data(), found->second.size()}, &protocol);
  return is_named ? protocol : 1;
}

// Returns kFailedPrecondition, with the remedy, unless the two numbers are equal.
inline absl::Status CheckProtocols(absl::string_view caller, uint32_t of_caller,
                                   uint32_t of_coordinator) {
  if (of_caller == of_coordinator) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      caller, " speaks protocol ", of_caller, ", but the coordinator speaks ", of_coordinator,
      ": install the coordinator's release here, or upgrade the cluster (pause the jobs, take a "
      "snapshot, upgrade every program, resume)"));
}

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_VERSION_H_
