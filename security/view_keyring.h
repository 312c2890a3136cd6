// SPDX-License-Identifier: Apache-2.0
//
// What a worker knows of the views that it is a member of and must tell nobody: kept apart from the views themselves, which are
// logged, compared and handed around. Only the newest few are kept, in memory alone.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_SECURITY_VIEW_KEYRING_H_
#define GOSSIPGRAD_SECURITY_VIEW_KEYRING_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/sync.h"
#include "security/view_ticket.h"

namespace gg {

struct ViewSecrets {
  std::string keys;                                 // as KeysOfMember
  std::vector<std::string> identities;              // names in the members' certificates, by rank
  std::optional<ViewTicket> ticket = std::nullopt;  // in place of `keys`

  bool AreFor(size_t members) const;
  // For a stream that this member opens.
  std::string TokenFor(const Greeting& greeting) const;
  // Of a stream to this member. Errors as CheckToken.
  absl::Status Check(const Greeting& greeting, absl::string_view token) const;
};

class ViewKeyring {
 public:
  void Learn(absl::string_view job_id, uint64_t view, ViewSecrets secrets);
  // kFailedPrecondition: the coordinator has sent none.
  absl::StatusOr<ViewSecrets> Find(absl::string_view job_id, uint64_t view) const;

 private:
  struct Entry {
    std::string job_id;
    uint64_t view;
    ViewSecrets secrets;
  };
  mutable Mutex mu_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mu_);  // newest first
};

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_VIEW_KEYRING_H_
