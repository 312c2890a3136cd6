// SPDX-License-Identifier: Apache-2.0
//
// The members of a large view on the wire: compressed, and as the change from members that the
// receiver has already. A whole view is the change from none.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_CODEC_VIEW_PACKING_H_
#define GOSSIPGRAD_PROTO_CODEC_VIEW_PACKING_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

using WireMembers = google::protobuf::RepeatedPtrField<gossipgrad::v1::ViewMember>;

struct MemberList {
  WireMembers members;
  uint64_t checksum = 0;  // of every field and the order; 0 only in the default, empty list
};

MemberList MakeMemberList(WireMembers members);

// For View.packed. Its size grows with the members that `base` lacks or has in another order.
std::string PackMembers(const MemberList& base, const MemberList& list);

// `known`: the last list that was unpacked; a whole view ignores it. kFailedPrecondition: `packed`
// is the change from another list. kDataLoss: it is corrupt, or too large.
absl::StatusOr<MemberList> UnpackMembers(const MemberList& known, absl::string_view packed);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_CODEC_VIEW_PACKING_H_
