// SPDX-License-Identifier: Apache-2.0
#include "rdma/completion.h"

#include "absl/strings/str_cat.h"
#include "rdma/verbs_table.h"

namespace gg::rdma {
namespace {

static_assert(static_cast<int>(WorkStatus::kFlushed) == IBV_WC_WR_FLUSH_ERR);
static_assert(static_cast<int>(WorkStatus::kRemoteAccess) == IBV_WC_REM_ACCESS_ERR);
static_assert(static_cast<int>(WorkStatus::kReceiverNotReady) == IBV_WC_RNR_RETRY_EXC_ERR);
static_assert(static_cast<int>(WorkStatus::kRemoteAborted) == IBV_WC_REM_ABORT_ERR);
static_assert(static_cast<int>(WorkStatus::kGeneral) == IBV_WC_GENERAL_ERR);

struct StatusText {
  WorkStatus status;
  absl::StatusCode code;
  absl::string_view words, advice;
};

using absl::StatusCode;
constexpr StatusText kStatusTexts[] = {
    {WorkStatus::kLocalLength, StatusCode::kInternal, "local length error",
     "a message is longer than the receiver's buffer or than the port can send"},
    {WorkStatus::kLocalOperation, StatusCode::kInternal, "local queue pair operation error",
     "the device does not take this work request; Soft-RoCE says so too when its port is down or "
     "has no route to the peer"},
    {WorkStatus::kLocalProtection, StatusCode::kInternal, "local protection error",
     "the memory is not registered, or no longer"},
    {WorkStatus::kFlushed, StatusCode::kCancelled, "work request flushed",
     "the connection was closed, or another request on it failed before"},
    {WorkStatus::kBadResponse, StatusCode::kUnavailable, "bad response",
     "the peer sent an unexpected response"},
    {WorkStatus::kLocalAccess, StatusCode::kInternal, "local access error",
     "memory that is not registered for it"},
    {WorkStatus::kRemoteInvalidRequest, StatusCode::kInternal, "remote invalid request",
     "the peer's buffer is too short, or does not allow this"},
    {WorkStatus::kRemoteAccess, StatusCode::kInternal, "remote access error",
     "the peer has no memory registered under this key and address"},
    {WorkStatus::kRemoteOperation, StatusCode::kUnavailable, "remote operation error",
     "the peer's device could not do it"},
    {WorkStatus::kRetriesExceeded, StatusCode::kUnavailable, "transport retry counter exceeded",
     "the peer does not answer: it has ended or closed the connection, a cable or port is down, "
     "a switch or firewall drops RDMA (RoCE v2: UDP port 4791), or --rdma-pkey or "
     "--rdma-traffic-class does not fit the fabric"},
    {WorkStatus::kReceiverNotReady, StatusCode::kUnavailable,
     "receiver-not-ready retry counter exceeded", "the peer has no buffer posted for it"},
    {WorkStatus::kRemoteAborted, StatusCode::kUnavailable, "remote aborted",
     "the peer aborted the request"},
    {WorkStatus::kFatal, StatusCode::kUnavailable, "fatal error",
     "the device has failed: see dmesg"},
    {WorkStatus::kResponseTimeout, StatusCode::kUnavailable, "response timeout",
     "the peer does not answer"},
    {WorkStatus::kGeneral, StatusCode::kUnavailable, "general error", "see dmesg"},
};

StatusText Explain(WorkStatus status) {
  for (const StatusText& text : kStatusTexts) {
    if (text.status == status) return text;
  }
  return {status, StatusCode::kUnavailable, "unknown error", "see dmesg"};
}

}  // namespace

absl::string_view WordsOf(WorkStatus status) {
  return status == WorkStatus::kSuccess ? "success" : Explain(status).words;
}

absl::Status CompletionError(const Completion& completion, absl::string_view what) {
  if (completion.ok()) return absl::OkStatus();
  const StatusText text = Explain(completion.status);
  const std::string vendor =
      completion.vendor_error == 0
          ? ""
          : absl::StrCat(", vendor's 0x", absl::Hex(completion.vendor_error));
  return absl::Status(
      text.code, absl::StrCat(what, ": ", text.words, " (verbs status ",
                              static_cast<int>(completion.status), vendor, "): ", text.advice));
}

}  // namespace gg::rdma
