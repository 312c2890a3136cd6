// SPDX-License-Identifier: Apache-2.0
//
// What the sample ring has moved, as a run carries it from view to view.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_SAMPLES_TRADE_STATS_H_
#define GOSSIPGRAD_WORKER_SAMPLES_TRADE_STATS_H_

#include <cstdint>

#include "absl/time/time.h"

namespace gg {

struct TradeStats {
  uint64_t trades_begun = 0, trades_committed = 0, trades_late = 0, trades_skipped = 0;
  uint64_t samples_sent = 0, samples_received = 0;  // repetitions not included
  // Those that carry samples, with the repetitions; receipts and questions of a few bytes are not counted.
  uint64_t messages_sent = 0, bytes_sent = 0;
  uint64_t messages_damaged = 0;   // received, and asked for again
  uint64_t messages_repeated = 0;  // sent again, as asked for
  uint64_t samples_in_doubt = 0;   // held twice or by nobody, since a neighbour is gone
  absl::Duration waited;

  TradeStats& operator+=(const TradeStats& other);
};

inline TradeStats& TradeStats::operator+=(const TradeStats& other) {
  trades_begun += other.trades_begun;
  trades_committed += other.trades_committed;
  trades_late += other.trades_late;
  trades_skipped += other.trades_skipped;
  samples_sent += other.samples_sent;
  samples_received += other.samples_received;
  messages_sent += other.messages_sent;
  bytes_sent += other.bytes_sent;
  messages_damaged += other.messages_damaged;
  messages_repeated += other.messages_repeated;
  samples_in_doubt += other.samples_in_doubt;
  waited += other.waited;
  return *this;
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SAMPLES_TRADE_STATS_H_
