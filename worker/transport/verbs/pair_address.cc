// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/pair_address.h"

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/rdma_offer.h"
#include "core/status.h"
#include "rdma/gid.h"

namespace gg {
namespace {

constexpr absl::string_view kEthernetWord = "ethernet", kInfiniBandWord = "infiniband";

enum class Family { kIpv4, kIpv6, kInfiniBand };

// `who` has it: "this worker".
absl::StatusOr<Family> FamilyOf(absl::string_view address, absl::string_view who) {
  const RdmaOffer offer = ParseRdmaOffer(address);
  if (address.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(who, " was started without RDMA"));
  }
  if (offer.link.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(who, " has no RDMA: ", offer.why_none));
  }
  if (offer.link == kEthernetWord) {
    if (const auto gid = rdma::ParseAddress(offer.address); gid.ok()) {
      return rdma::IsIpv4(*gid) ? Family::kIpv4 : Family::kIpv6;
    }
  }
  uint32_t lid = 0;
  if (offer.link == kInfiniBandWord && absl::SimpleAtoi(offer.address, &lid) && lid > 0) {
    return Family::kInfiniBand;
  }
  return absl::FailedPreconditionError(
      absl::StrCat(who, " has an RDMA address that this release does not know: '", address, "'"));
}

absl::string_view NameOf(Family family) {
  switch (family) {
    case Family::kIpv4:
      return "Ethernet with IPv4";
    case Family::kIpv6:
      return "Ethernet with IPv6";
    case Family::kInfiniBand:
      break;
  }
  return "InfiniBand";
}

}  // namespace

std::string RdmaAddress(const rdma::ChosenPort& port) {
  return port.port.link == rdma::Link::kEthernet
             ? absl::StrCat(kEthernetWord, " ", rdma::GidText(port.gid.gid))
             : absl::StrCat(kInfiniBandWord, " ", port.port.lid);
}

absl::Status CheckPair(absl::string_view own, absl::string_view other) {
  GG_ASSIGN_OR_RETURN(const Family ours, FamilyOf(own, "this worker"));
  GG_ASSIGN_OR_RETURN(const Family theirs, FamilyOf(other, "the other worker"));
  if (ours == theirs) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("this worker's RDMA port is on ", NameOf(ours),
                                                    ", the other one's on ", NameOf(theirs)));
}

}  // namespace gg
