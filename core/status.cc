// SPDX-License-Identifier: Apache-2.0
#include "core/status.h"

#include "absl/strings/cord.h"

namespace gg {
namespace {

constexpr absl::string_view kCauseKey = "gossipgrad/cause";

}  // namespace

absl::Status WithCause(absl::Status status, ErrorCause cause) {
  status.SetPayload(kCauseKey, absl::Cord(absl::StrCat(static_cast<int>(cause))));
  return status;
}

bool HasCause(const absl::Status& status, ErrorCause cause) {
  const auto stored = status.GetPayload(kCauseKey);
  return stored.has_value() && *stored == absl::StrCat(static_cast<int>(cause));
}

absl::Status WithMessage(const absl::Status& status, absl::string_view message) {
  absl::Status changed(status.code(), message);
  if (auto cause = status.GetPayload(kCauseKey)) changed.SetPayload(kCauseKey, *std::move(cause));
  return changed;
}

}  // namespace gg
