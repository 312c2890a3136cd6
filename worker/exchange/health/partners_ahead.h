// SPDX-License-Identifier: Apache-2.0
//
// The partners of one worker, round after round, with connections that are made a round ahead: so the first message to a partner does not
// wait for the two to meet. In a large view, where most rounds need new connections, they are made two rounds ahead.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_PARTNERS_AHEAD_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_PARTNERS_AHEAD_H_

#include <cstdint>

#include "core/ids.h"
#include "core/schedule/schedule.h"
#include "worker/transport/transport.h"

namespace gg {

class PartnersAhead {
 public:
  // Both outlive this.
  PartnersAhead(const PartnerSchedule& schedule, Rank self, PeerGroup& group)
      : schedule_(schedule), self_(self), group_(group) {}

  // Where a round begins.
  Partners Of(uint64_t round);

 private:
  void Look(uint64_t round);
  void Connect(const Partners& partners);

  const PartnerSchedule& schedule_;
  const Rank self_;
  PeerGroup& group_;
  // The last round that was looked at, which is connected to.
  uint64_t round_ = 0;
  Partners partners_;
  bool looked_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_PARTNERS_AHEAD_H_
