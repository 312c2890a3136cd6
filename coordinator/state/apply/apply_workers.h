// SPDX-License-Identifier: Apache-2.0
//
// What the events about registered workers change: ClusterState::workers. A part of Apply() (event.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_WORKERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_WORKERS_H_

#include "coordinator/state/event.h"

namespace gg {

struct WorkerApplier {
  ClusterState* state;

  void operator()(const event::WorkerJoined& e) const;
  void operator()(const event::JobHeld& e) const;
  void operator()(const event::FailureCharged& e) const;
  void operator()(const event::WorkerReadied& e) const;
  void operator()(const event::DepartureAnnounced& e) const;
  void operator()(const event::WorkerLeft& e) const;
  void operator()(const event::Revoked& e) const;
  void operator()(const event::WorkerDrained& e) const;
  void operator()(const event::WorkerAbsent& e) const;
  void operator()(const event::WorkerMissed& e) const;
  void operator()(const event::WorkerUnmet& e) const;
  void operator()(const event::WorkerHeard& e) const;
  void operator()(const event::LeasesExtended& e) const;
  void operator()(const event::ClusterSwept& e) const;
  void operator()(const event::PathsProbed& e) const;
  void operator()(const event::WorkerReaddressed& e) const;
  void operator()(const event::CheckpointSought& e) const;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_WORKERS_H_
