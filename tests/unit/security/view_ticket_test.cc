// SPDX-License-Identifier: Apache-2.0
#include "security/view_ticket.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "security/view_keyring.h"

namespace gg {
namespace {

// All share one certificate.
const Greeting kTicketed = {"j-1", 7, 0, 1, "a", "workers"};

ViewSecrets TicketOf(const Greeting& holder, const std::string& secret = "the coordinator's") {
  const SigningKey issuer = *SigningKey::Derive(secret);
  const SigningKey own = *SigningKey::Generate();
  return {
      "", {}, ViewTicket{own, IssueTicket(issuer, holder, own.public_key()), issuer.public_key()}};
}

ViewSecrets TicketOfReceiver() {
  return TicketOf({"j-1", 7, 1, 1, "b", "workers"});
}

TEST(ViewTicket, IsKnownAcrossRestartsOfTheCoordinator) {
  EXPECT_EQ(TicketOfReceiver().Check(kTicketed, TicketOf(kTicketed).TokenFor(kTicketed)),
            absl::OkStatus());
}

TEST(ViewTicket, ATokenIsOfNoUseAnywhereElse) {
  const ViewSecrets receiver = TicketOfReceiver();
  const std::string token = TicketOf(kTicketed).TokenFor(kTicketed);
  std::vector<Greeting> others(6, kTicketed);
  others[0].job_id = "j-2";
  others[1].view = 8;
  others[2].from_rank = 2;
  others[3].to_rank = 2;
  others[4].worker_id = "c";
  others[5].identity = "cert-c";
  for (const Greeting& other : others) {
    EXPECT_TRUE(absl::IsPermissionDenied(receiver.Check(other, token)));
  }
  for (const std::string& bad :
       {std::string(), token.substr(1), token + "x", std::string(token.size(), '\0')}) {
    EXPECT_TRUE(absl::IsPermissionDenied(receiver.Check(kTicketed, bad)));
  }
}

TEST(ViewTicket, AMemberCannotPoseAsAnother) {
  const ViewSecrets receiver = TicketOfReceiver();
  ViewSecrets third = TicketOf({"j-1", 7, 2, 2, "c", "workers"});
  EXPECT_FALSE(receiver.Check(kTicketed, third.TokenFor(kTicketed)).ok());
  // With the ticket that a has shown it.
  third.ticket->signature = TicketOf(kTicketed).ticket->signature;
  EXPECT_FALSE(receiver.Check(kTicketed, third.TokenFor(kTicketed)).ok());
  // With one that it has issued itself.
  EXPECT_FALSE(receiver.Check(kTicketed, TicketOf(kTicketed, "c's").TokenFor(kTicketed)).ok());
}

TEST(ViewTicket, ThatOfAnEarlierViewHasExpired) {
  Greeting earlier = kTicketed;
  earlier.view = 6;
  EXPECT_FALSE(TicketOfReceiver().Check(kTicketed, TicketOf(earlier).TokenFor(kTicketed)).ok());
}

}  // namespace
}  // namespace gg
