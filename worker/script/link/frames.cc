// SPDX-License-Identifier: Apache-2.0
#include "worker/script/link/frames.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kFrameHeadBytes = 12;
constexpr uint64_t kMaxFrameJsonBytes = 64 << 20;
constexpr uint64_t kMaxFrameBlobBytes = uint64_t{64} << 30;
constexpr int kFramePollMs = 50, kClosedPollMs = 5;

// Calls `io` with the number of bytes done until all are.
absl::Status Transfer(pollfd ready, size_t bytes, absl::FunctionRef<ssize_t(size_t)> io,
                      FrameWatch watch) {
  absl::Status verdict;
  for (size_t done = 0; done < bytes;) {
    if (const ssize_t count = io(done); count > 0) {
      done += static_cast<size_t>(count);
      verdict = absl::OkStatus();
    } else {
      const bool closed = count == 0 || (errno != EAGAIN && errno != EINTR);
      // Only after one more try: a script may have written just before it exited.
      GG_RETURN_IF_ERROR(verdict);
      verdict = watch(closed);
      if (verdict.ok()) poll(&ready, closed ? 0 : 1, closed ? kClosedPollMs : kFramePollMs);
    }
  }
  return absl::OkStatus();
}

// Grows with what arrives, so that a wrong length allocates little.
absl::StatusOr<std::string> ReceiveBytes(int socket, size_t bytes, FrameWatch watch) {
  std::string data;
  while (data.size() < bytes) {
    const size_t begin = data.size();
    data.resize(std::min(bytes, std::max<size_t>(4 * begin, 1 << 20)));
    const size_t count = data.size() - begin;
    const auto io = [&](size_t done) {
      return recv(socket, data.data() + begin + done, count - done, MSG_DONTWAIT);
    };
    GG_RETURN_IF_ERROR(Transfer({socket, POLLIN, 0}, count, io, watch));
  }
  return data;
}

absl::Status SendBytes(int socket, absl::string_view data, int descriptor, FrameWatch watch) {
  const auto io = [&](size_t done) {
    iovec part{const_cast<char*>(data.data()) + done, data.size() - done};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
    if (done == 0 && descriptor >= 0) {
      message.msg_control = control.data();
      message.msg_controllen = control.size();
      cmsghdr* const rights = CMSG_FIRSTHDR(&message);
      rights->cmsg_level = SOL_SOCKET;
      rights->cmsg_type = SCM_RIGHTS;
      rights->cmsg_len = CMSG_LEN(sizeof(int));
      std::memcpy(CMSG_DATA(rights), &descriptor, sizeof(int));
    }
    return sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  };
  return Transfer({socket, POLLOUT, 0}, data.size(), io, watch);
}

}  // namespace

absl::StatusOr<ScriptFrame> ReadScriptFrame(int socket, FrameWatch watch) {
  GG_ASSIGN_OR_RETURN(const std::string head, ReceiveBytes(socket, kFrameHeadBytes, watch));
  const auto* at = reinterpret_cast<const uint8_t*>(head.data());
  const uint64_t json_bytes = TakeLittleEndian(at, 4);
  const uint64_t blob_bytes = TakeLittleEndian(at, 8);
  if (json_bytes > kMaxFrameJsonBytes || blob_bytes > kMaxFrameBlobBytes) {
    return ProtocolViolation(absl::StrCat("a frame claims ", json_bytes, " bytes of JSON and ",
                                          blob_bytes, " bytes of data"));
  }
  GG_ASSIGN_OR_RETURN(const std::string text, ReceiveBytes(socket, json_bytes, watch));
  ScriptFrame frame;
  frame.keys = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  frame.op = TextIn(frame.keys, "op");
  if (frame.op.empty()) return ProtocolViolation("a frame is not a JSON object with an \"op\"");
  GG_ASSIGN_OR_RETURN(frame.blob, ReceiveBytes(socket, blob_bytes, watch));
  return frame;
}

absl::Status WriteScriptFrame(int socket, const ScriptFrame& frame, FrameWatch watch,
                              int descriptor) {
  nlohmann::json keys = frame.keys;
  keys["op"] = frame.op;
  std::string head(kFrameHeadBytes, '\0');
  head += keys.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  auto* at = reinterpret_cast<uint8_t*>(head.data());
  PutLittleEndian(at, head.size() - kFrameHeadBytes, 4);
  PutLittleEndian(at, frame.blob.size(), 8);
  GG_RETURN_IF_ERROR(SendBytes(socket, head, descriptor, watch));
  return SendBytes(socket, frame.blob, -1, watch);
}

void SendScriptStop(int socket, absl::string_view reason) {
  WriteScriptFrame(socket, {"stop", {{"reason", std::string(reason)}}}, [](bool) {
    return absl::CancelledError("the script does not read");
  }).IgnoreError();
}

absl::Status ProtocolViolation(absl::string_view what) {
  return absl::FailedPreconditionError(
      absl::StrCat("the script broke the protocol: ", what,
                   "; use the Python package gossipgrad of the same release as gg-worker"));
}

std::string TextIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return found != keys.end() && found->is_string() ? found->get<std::string>() : "";
}

}  // namespace gg
