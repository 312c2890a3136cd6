// SPDX-License-Identifier: Apache-2.0
//
// One message each way with partners that are known beforehand, unit by unit: a snapshot of ours is
// lent to the transport, theirs is waited for, judged (receipt_guard.h) and mixed, or counted as
// skipped. A worker whom the schedule gives nobody to send to or to receive from (rank -1) skips
// that half.
//
// The units are the parcels, once for each partner of a round. A MessageCodec takes the snapshots
// and mixes.
// With topk, what a message leaves out is added to the unit's next one.
//
// Thread-safety: thread-compatible, except Abort and rounds().StopWaiting.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PARTNER_EXCHANGE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PARTNER_EXCHANGE_H_

#include <map>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/health/partner_watch.h"
#include "worker/exchange/health/receipt_guard.h"
#include "worker/exchange/health/rounds.h"
#include "worker/exchange/messaging/inflight.h"
#include "worker/wire/encoding.h"

namespace gg {

// One unit's exchange with the partners of one round, from Share to Collect.
struct UnitExchange {
  bool open = false;
  bool snapshot = false;  // our own part lies in the send buffer
  uint64_t step = 0;
  uint64_t round = 0;
  Partners partners;
  absl::Time begun;
};

struct PartnerMessages {
  std::vector<Parcel> parcels = {};
  int partners = 1;  // of a round
  // The messages of each parcel to one partner. The codec numbers them kind * parcels + parcel.
  int kinds = 1;
  // All messages may be under way together, and each is needed until its step ends, sent or not.
  bool is_within_step = false;
  float share = 0.5f;            // of a partner in a mix
  bool by_difference = true;     // to the snapshot; else the values have not changed since then
  uint64_t rounds_per_turn = 1;  // in which every unit travels once
  uint64_t measure_every = 10;   // turns between two norms or distances, which cost a pass each
  bool one_at_a_time = false;    // as InflightOptions
};

// Whether the model is one block, as a script's is, and so large that each buffer counts.
bool NeedsFewBuffers(const ExchangeContext& context);

class PartnerExchange {
 public:
  // Keeps pointers of `context`, which must outlive this. Without a `codec`, it takes MakeCodec's.
  // kResourceExhausted: no memory.
  static absl::StatusOr<std::unique_ptr<PartnerExchange>> Create(
      ExchangeContext& context, PartnerMessages messages,
      std::shared_ptr<MessageCodec> codec = nullptr);
  ~PartnerExchange();

  // Finds the round of this step. The status of Abort.
  absl::Status BeginStep(uint64_t step) { return BeginRound(step, step); }
  // The same where not every step has a round: `earlier` steps have had one.
  absl::Status BeginRound(uint64_t step, uint64_t earlier);
  uint64_t round() const { return rounds_.now(); }
  Rounds& rounds() { return rounds_; }

  // Once for each pair of partners of the round that BeginStep has found, before the calls below.
  // A peer that comes twice in a round is admitted once.
  void Meet(const Partners& partners);
  // Posts the receive of this round where the buffer is free.
  void Expect(int unit, const Partners& partners);
  // Takes the snapshot and sends it. Without a free buffer nothing is sent, which is counted. Where
  // there is nobody to send to, a snapshot is taken only if the mix needs it. An error is local or
  // an abort.
  absl::Status Share(int unit, const Partners& partners);

  // Waits for the partner's part of `exchange` and mixes it. False: it was skipped, which is
  // counted. `age`: the steps that lie between the snapshots and the mix. An error is local or an
  // abort.
  absl::StatusOr<bool> Mix(int unit, const UnitExchange& exchange, uint64_t age);
  // Ends the unit's latest exchange by a Mix of age 0, or without its partner's part.
  absl::StatusOr<bool> Close(int unit);
  void Skip(int unit);
  // Whether Close would not wait.
  bool HasEnded(int unit);
  // The latest of the unit.
  UnitExchange& latest(int unit) { return exchanges_[unit]; }

  // All messages of ours leave: the training thread stops for something else, or ends.
  void Settle();
  // After the exchanges of a step: forgets its round, counts the sends that failed.
  void EndStep();

  PartnerWatch& watch() { return watch_; }
  ExchangeStats& stats() { return stats_; }
  // Since the last call.
  ExchangeStats TakeStats();

  absl::Status aborted() { return inflight_->aborted(); }
  void Abort(absl::Status why) { inflight_->Abort(std::move(why)); }

 private:
  PartnerExchange(ExchangeContext& context, PartnerMessages messages,
                  std::shared_ptr<MessageCodec> codec);

  size_t ParcelOf(int unit) const { return static_cast<size_t>(unit) % parcel_count_; }
  int BucketOf(int unit) const { return unit % static_cast<int>(messages_.parcels.size()); }
  // Fills the unit's message; with topk, together with what earlier ones have left out.
  absl::Status Fill(int unit, uint64_t round, Flat message);
  // Returns the partner's part, which is valid until the next Expect, or nothing if it is skipped.
  absl::StatusOr<Flat> Collect(int unit, const UnitExchange& exchange);
  // Notes the distance to the first partner, which costs a pass only every few turns.
  absl::Status Measure(int unit, const UnitExchange& exchange, ConstFlat theirs, ConstFlat ours);
  // Keeps what the unit's latest message has left out. Before its next one, so that nobody waits
  // for the encoding.
  absl::Status KeepRest(int unit);
  // Whether what the partner sent may be let near the model; else it is counted.
  bool Acceptable(int unit, const UnitExchange& exchange);

  ExchangeContext& context_;
  const PartnerMessages messages_;
  const std::shared_ptr<MessageCodec> codec_;
  const size_t parcel_count_;  // of the codec
  const int distance_units_;   // the model's distance to a partner is that of the first so many
  PartnerWatch watch_;
  ReceiptGuard guard_;
  Rounds rounds_;
  std::shared_ptr<Inflight> inflight_;
  std::vector<UnitExchange> exchanges_;
  std::vector<bool> described_;                 // by unit: inflight_ knows what it holds
  std::vector<Partners> met_;                   // in the present round
  std::vector<std::unique_ptr<Buffer>> rests_;  // topk: what each unit has not sent yet
  uint64_t step_ = 0;
  ExchangeStats stats_;
  std::map<int, double> squared_distances_;  // by unit, since the last report
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PARTNER_EXCHANGE_H_
