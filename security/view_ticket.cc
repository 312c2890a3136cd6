// SPDX-License-Identifier: Apache-2.0
#include "security/view_ticket.h"

#include "absl/strings/str_cat.h"
#include "security/mac.h"

namespace gg {
namespace {

std::string PlaceOfSpeaker(const Greeting& greeting) {
  return JoinWithLengths({greeting.job_id, absl::StrCat(greeting.view),
                          absl::StrCat(greeting.from_rank), greeting.worker_id, greeting.identity});
}

}  // namespace

std::string IssueTicket(const SigningKey& issuer, const Greeting& holder,
                        absl::string_view public_key) {
  return issuer.Sign({"ticket", PlaceOfSpeaker(holder), public_key});
}

std::string MakeTicketToken(const ViewTicket& ticket, const Greeting& greeting) {
  return absl::StrCat(
      ticket.own.public_key(), ticket.signature,
      ticket.own.Sign({"greeting", PlaceOfSpeaker(greeting), absl::StrCat(greeting.to_rank)}));
}

bool IsTicketToken(absl::string_view issuer, const Greeting& greeting, absl::string_view token) {
  if (token.size() != kPublicKeyBytes + 2 * kSignatureBytes) return false;
  const absl::string_view public_key = token.substr(0, kPublicKeyBytes);
  const std::string place = PlaceOfSpeaker(greeting);
  return IsSignedBy(issuer, token.substr(kPublicKeyBytes, kSignatureBytes),
                    {"ticket", place, public_key}) &&
         IsSignedBy(public_key, token.substr(kPublicKeyBytes + kSignatureBytes),
                    {"greeting", place, absl::StrCat(greeting.to_rank)});
}

}  // namespace gg
