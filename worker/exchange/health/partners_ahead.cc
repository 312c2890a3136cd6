// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/partners_ahead.h"

#include "worker/transport/link_bound.h"

namespace gg {

void PartnersAhead::Look(uint64_t round) {
  round_ = round;
  looked_ = true;
  partners_ = schedule_.At(self_, round);
  Connect(partners_);
}

void PartnersAhead::Connect(const Partners& partners) {
  for (const Rank peer : {partners.send_to, partners.recv_from}) {
    if (peer >= 0) group_.Connect(peer);
  }
}

Partners PartnersAhead::Of(uint64_t round) {
  if (!looked_ || round_ != round) Look(round);
  const Partners now = partners_;
  Look(round + 1);
  if (IsLargeView(schedule_.size())) Connect(schedule_.At(self_, round + 2));
  return now;
}

}  // namespace gg
