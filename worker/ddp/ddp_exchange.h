// SPDX-License-Identifier: Apache-2.0
//
// The sign-mean exchange of the weights that a DDP program has declared. Every member takes part in
// every mean. After any error the program returns to all-reduce, so none of them ends the job.
// Thread-safety: for the job thread, except Abort.
#ifndef GOSSIPGRAD_WORKER_DDP_DDP_EXCHANGE_H_
#define GOSSIPGRAD_WORKER_DDP_DDP_EXCHANGE_H_

#include <memory>
#include <optional>
#include <utility>

#include "worker/exchange/exchange.h"
#include "worker/exchange/health/link_probe.h"
#include "worker/exchange/signs/replica.h"
#include "worker/script/protocol/session.h"
#include "worker/script/replica/shared_arena.h"

namespace gg {

class DdpExchange {
 public:
  // `open` has the keys of that request. `device` and `script` must outlive the result.
  // kResourceExhausted: the host has too little memory.
  static absl::StatusOr<std::unique_ptr<DdpExchange>> Make(nlohmann::json open, Device& device,
                                                           ScriptSession& script, int workers);

  const SharedArena& shared() const { return shared_; }

  // Drops what is under way. Call it before the group changes.
  void Leave();
  // Continues from the anchors in a group that is new. `context` lacks what this object owns.
  absl::Status Join(ExchangeContext context);
  // After Join: waits for the others, and compares the anchors.
  absl::Status Enter() { return strategy_->Enter(collective_timeout_); }
  // Sends an update. With `waits`, the anchor has its mean on return, and otherwise that of the last.
  absl::StatusOr<ExchangeStats> Step(uint64_t step, bool waits);
  LinkEstimate Probe(bool wanted);
  // Between Join and Leave.
  void Abort(absl::Status why) { strategy_->Abort(std::move(why)); }
  bool joined() const { return strategy_ != nullptr; }

 private:
  DdpExchange(Device& device, SharedArena shared) : device_(device), shared_(std::move(shared)) {}

  Device& device_;
  const SharedArena shared_;
  double min_deadline_seconds_ = 0;
  absl::Duration collective_timeout_;
  absl::Status incident_;  // the first of this group
  std::unique_ptr<Stream> stream_;
  std::shared_ptr<SignReplica> replica_;
  std::unique_ptr<ExchangeStrategy> strategy_;
  std::optional<LinkProbe> probe_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_DDP_EXCHANGE_H_
