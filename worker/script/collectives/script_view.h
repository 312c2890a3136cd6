// SPDX-License-Identifier: Apache-2.0
//
// What the parts of a script's stepper share in one view.
// Thread-safety: for the job thread, except StopWaiting.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_VIEW_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_VIEW_H_

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "core/spec/exchange_rules.h"
#include "worker/script/collectives/meetings.h"
#include "worker/script/collectives/progress_gossip.h"
#include "worker/script/collectives/state_feed.h"
#include "worker/script/protocol/declaration.h"
#include "worker/script/protocol/session.h"
#include "worker/script/replica/script_replica.h"
#include "worker/train/workload.h"

namespace gg {

// Borrowed parts must outlive the stepper.
struct ScriptParts {
  ScriptSession* session = nullptr;  // parked
  const ScriptDeclaration* declared = nullptr;
  Device* device = nullptr;  // computes in host memory
  ParamArena* arena = nullptr;
  ScriptReplica* replica = nullptr;
  bool all_encode = false;             // the members have the same ScriptDeclaration::codec
  bool all_keep_signs = false;         // the scripts keep the state of sign-mean
  std::set<int> exact_gradients = {};  // As declared, if all members agree.
  bool forgoes_momentum = false;       // The job would mix momentum if all scripts could.
  Flat second_moments = {};            // as in SharedArena
};

struct ScriptView {
  using Place = ScriptMeetings::Place;

  ScriptView(const ScriptParts& script_parts, const StepperContext& stepper_context)
      : parts(script_parts), context(stepper_context) {
    if (view.size == 1) return;
    gossip.emplace(*view.group);
    meetings.emplace(*view.group, *gossip, *view.clock, context.may_continue);
    feed.emplace(*view.group);
  }

  bool alone() const { return view.size == 1; }
  bool in_lock_step() const { return !view.exchange.asynchronous; }
  bool equal_replicas() const { return view.exchange.identical_replicas; }
  absl::Duration step_timeout() const {
    return absl::Seconds(view.spec.script.step_timeout_seconds);
  }
  absl::Duration collective_timeout() const {
    return absl::Seconds(view.spec.exchange.collective_seconds);
  }

  void Reach(uint64_t step, Place place) {
    if (!alone()) meetings->Reach(step, place);
  }
  // For an exchange that has begun: this worker turns to something that may take long.
  void MarkIdle() {
    if (exchange != nullptr) exchange->stragglers().MarkIdle();
  }
  void Report(IncidentKind reason, std::string detail) const {
    view.reporter->OnIncident({.step = history.reached,
                               .partner = view.rank,
                               .worker_id = "",
                               .reason = reason,
                               .detail = std::move(detail)});
  }
  // An event of the job, which shows each text once.
  void Warn(std::string text) const { Report(IncidentKind::kScript, std::move(text)); }

  void StopWaiting() {
    if (alone()) return;
    meetings->Abort(absl::AbortedError("the job has changed its members or its tuning"));
    feed->StopWaiting();
  }

  const ScriptParts parts;
  const StepperContext context;
  const ViewContext& view = *context.view;
  const ScriptDeclaration& declared = *parts.declared;
  ScriptSession& script = *parts.session;
  ScriptHistory& history = script.history();
  std::optional<ProgressGossip> gossip;  // these three with other members
  std::optional<ScriptMeetings> meetings;
  std::optional<StateFeed> feed;
  ExchangeStrategy* exchange = nullptr;  // from the first epoch on
  StepMixing* mixing = nullptr;  // of `exchange`, from a step's start until its mixes have landed
  // Why the script stays parked in a call until the next view. No step may begin meanwhile.
  absl::Status interrupted;
  absl::Duration last_step = absl::InfiniteDuration();  // of the script's own time
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_VIEW_H_
