// SPDX-License-Identifier: Apache-2.0
//
// How the members of a large view know each other, with one signature for each in place of a key for
// each pair (view_token.h). The coordinator signs a member's place in the view together with the
// public key of its process. A token holds that ticket and the member's own signature of the
// greeting, so its receiver can check it without the coordinator, and cannot use it elsewhere.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_SECURITY_VIEW_TICKET_H_
#define GOSSIPGRAD_SECURITY_VIEW_TICKET_H_

#include <string>

#include "absl/strings/string_view.h"
#include "security/signing_key.h"
#include "security/view_token.h"

namespace gg {

// What a member holds for one view.
struct ViewTicket {
  SigningKey own;
  std::string signature;  // of IssueTicket
  std::string issuer;     // the coordinator's public key
};

// For the speaker of `holder`, whose to_rank is ignored.
std::string IssueTicket(const SigningKey& issuer, const Greeting& holder,
                        absl::string_view public_key);

std::string MakeTicketToken(const ViewTicket& ticket, const Greeting& greeting);
bool IsTicketToken(absl::string_view issuer, const Greeting& greeting, absl::string_view token);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_VIEW_TICKET_H_
