// SPDX-License-Identifier: Apache-2.0
//
// Errors are absl::Status values everywhere. Context is added once per layer as an error climbs:
//   GG_RETURN_IF_ERROR(Annotate(link.Open(), StrCat("link to rank ", rank)));
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_STATUS_H_
#define GOSSIPGRAD_CORE_STATUS_H_

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace gg {

// What a status code alone cannot say. It stays within the process.
enum class ErrorCause {
  kDivergence,  // of kInternal: the replica is not finite, and nothing is broken
  kSilence,     // of kDeadlineExceeded: a partner was waited for in vain
  kScript,      // of any code: the user's program has failed, and might not on another try
  kLeaving,     // of kAborted: the worker is ending with its state intact, and training is not over
};
absl::Status WithCause(absl::Status status, ErrorCause cause);
bool HasCause(const absl::Status& status, ErrorCause cause);

inline absl::Status DivergedError(absl::string_view message) {
  return WithCause(absl::InternalError(message), ErrorCause::kDivergence);
}
inline bool IsDiverged(const absl::Status& status) {
  return HasCause(status, ErrorCause::kDivergence);
}

// OK stays OK; code and cause stay the same.
absl::Status WithMessage(const absl::Status& status, absl::string_view message);
// Likewise, prefixes the message with `context` and ": ".
inline absl::Status Annotate(const absl::Status& status, absl::string_view context) {
  return status.ok() ? status : WithMessage(status, absl::StrCat(context, ": ", status.message()));
}
// "CODE: message". Status::ToString would append the cause.
inline std::string StatusText(const absl::Status& status) {
  return status.ToString(absl::StatusToStringMode::kWithNoExtraData);
}

}  // namespace gg

#define GG_STATUS_CONCAT_INNER_(a, b) a##b
#define GG_STATUS_CONCAT_(a, b) GG_STATUS_CONCAT_INNER_(a, b)

#define GG_RETURN_IF_ERROR(expr)                              \
  do {                                                        \
    if (absl::Status gg_status_ = (expr); !gg_status_.ok()) { \
      return gg_status_;                                      \
    }                                                         \
  } while (false)

#define GG_ASSIGN_OR_RETURN_IMPL_(result, lhs, expr) \
  auto result = (expr);                              \
  if (!result.ok()) return result.status();          \
  lhs = std::move(result).value()

// GG_ASSIGN_OR_RETURN(auto x, MakeX());
#define GG_ASSIGN_OR_RETURN(lhs, expr) \
  GG_ASSIGN_OR_RETURN_IMPL_(GG_STATUS_CONCAT_(gg_statusor_, __LINE__), lhs, expr)

#endif  // GOSSIPGRAD_CORE_STATUS_H_
