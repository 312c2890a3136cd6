// SPDX-License-Identifier: Apache-2.0
#include "security/view_keyring.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// An old view drains while the next begins, and a third may have been ordered meanwhile.
constexpr size_t kMostViews = 8;

}  // namespace

bool ViewSecrets::AreFor(size_t members) const {
  return identities.size() == members &&
         (ticket.has_value() || keys.size() == members * kPairKeyBytes);
}

std::string ViewSecrets::TokenFor(const Greeting& greeting) const {
  return ticket.has_value() ? MakeTicketToken(*ticket, greeting)
                            : MakeToken(keys, greeting.to_rank, greeting);
}

absl::Status ViewSecrets::Check(const Greeting& greeting, absl::string_view token) const {
  if (!ticket.has_value()) return CheckToken(keys, greeting, token);
  return IsTicketToken(ticket->issuer, greeting, token) ? absl::OkStatus()
                                                        : RefuseToken(greeting, token);
}

void ViewKeyring::Learn(absl::string_view job_id, uint64_t view, ViewSecrets secrets) {
  MutexLock lock(&mu_);
  std::erase_if(entries_, [&](const Entry& e) { return e.job_id == job_id && e.view == view; });
  entries_.push_front({std::string(job_id), view, std::move(secrets)});
  if (entries_.size() > kMostViews) entries_.pop_back();
}

absl::StatusOr<ViewSecrets> ViewKeyring::Find(absl::string_view job_id, uint64_t view) const {
  MutexLock lock(&mu_);
  for (const Entry& entry : entries_) {
    if (entry.job_id == job_id && entry.view == view) return entry.secrets;
  }
  return absl::FailedPreconditionError(
      absl::StrCat("no keys have arrived for view ", view, " of job ", job_id,
                   ": does the coordinator have certificates too?"));
}

}  // namespace gg
