// SPDX-License-Identifier: Apache-2.0
//
// A job's use of its machines' speed in documents, and the limit that deserves a reader's attention.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_SPEED_USE_JSON_H_
#define GOSSIPGRAD_PROTO_JSON_SPEED_USE_JSON_H_

#include <nlohmann/json.hpp>
#include <string>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Returns the sentence of the largest limit, with its cost, or "" if no limit costs much.
std::string HeldBackBy(const gossipgrad::v1::SpeedUse& use);

nlohmann::ordered_json SpeedUseToJson(const gossipgrad::v1::SpeedUse& use);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_SPEED_USE_JSON_H_
