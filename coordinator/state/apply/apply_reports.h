// SPDX-License-Identifier: Apache-2.0
//
// What the members of a job have reported, and what is shown of it. A part of Apply() (event.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_REPORTS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_REPORTS_H_

#include "coordinator/state/event.h"

namespace gg {

struct ReportApplier {
  ClusterState* state;

  void operator()(const event::MemberPrepared& e) const;
  void operator()(const event::MemberProgressed& e) const;
  void operator()(const event::MemberPaced& e) const;
  void operator()(const event::TuningWatched& e) const;
  void operator()(const event::MemberSickened& e) const;
  void operator()(const event::MemberEpochEnded& e) const;
  void operator()(const event::MemberFinished& e) const;
  void operator()(const event::MembersReached& e) const;
  void operator()(const event::ModelAsked& e) const;
  void operator()(const event::MemberComplained& e) const;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_REPORTS_H_
