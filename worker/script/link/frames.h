// SPDX-License-Identifier: Apache-2.0
//
// The frames of worker/script/protocol/README.md on a Unix stream socket, which is borrowed.
// Errors: kFailedPrecondition for a malformed frame, or those of the caller's FrameWatch.
// Thread-safety: one thread at a time for each socket.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_LINK_FRAMES_H_
#define GOSSIPGRAD_WORKER_SCRIPT_LINK_FRAMES_H_

#include <string>

#include <nlohmann/json.hpp>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

struct ScriptFrame {
  std::string op;
  nlohmann::json keys = nlohmann::json::object();
  std::string blob = {};
};

// Asked several times a second while the socket is not ready; an error ends the wait. `closed`: the
// other end is gone, so only an error can end it.
using FrameWatch = absl::FunctionRef<absl::Status(bool closed)>;

absl::StatusOr<ScriptFrame> ReadScriptFrame(int socket, FrameWatch watch);
// `descriptor`, unless negative, travels with the first byte.
absl::Status WriteScriptFrame(int socket, const ScriptFrame& frame, FrameWatch watch,
                              int descriptor = -1);
// Sends `stop` if the socket has room for it.
void SendScriptStop(int socket, absl::string_view reason);

absl::Status ProtocolViolation(absl::string_view what);
// The text at `key`; "" if there is none.
std::string TextIn(const nlohmann::json& keys, const char* key);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_LINK_FRAMES_H_
