// SPDX-License-Identifier: Apache-2.0
//
// What the events about who is in a running job change: its members, those that prepare to join it, and those that are gone. A part of
// Apply() (event.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_MEMBERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_MEMBERS_H_

#include "coordinator/state/event.h"

namespace gg {

struct MembersApplier {
  ClusterState* state;

  void operator()(const event::JobRegrouped& e) const;
  void operator()(const event::LossGathered& e) const;
  void operator()(const event::NewcomerAssigned& e) const;
  void operator()(const event::MemberReturned& e) const;
  void operator()(const event::NewcomerPrepared& e) const;
  void operator()(const event::NewcomerGone& e) const;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_MEMBERS_H_
