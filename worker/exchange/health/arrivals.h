// SPDX-License-Identifier: Apache-2.0
//
// Which partners are slow by habit: what they sent came long after this worker was ready for it, at every one of the last meetings.
// Only that shortens a wait, and the word of one whom others have found so. One message in time clears a partner's record, because who is held up by a slow one is late now and then, and
// the slow one always; one that has been called slow has to be in time at some meetings in a row. A deadline that followed the usual lateness closely would leave out healthy partners on a busy machine, and
// differ from run to run.
//
// The measure is this worker's own step: the median time of the last ones without what it has waited.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ARRIVALS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ARRIVALS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"
#include "core/ids.h"

namespace gg {

class Arrivals {
 public:
  // `enough`: what waiting for a partner must have cost in a row before it counts as slow.
  Arrivals(int size, absl::Duration enough) : enough_(enough), peers_(static_cast<size_t>(size)) {}

  // This worker has done a step in `busy`, what it waited not included.
  void Stepped(absl::Duration busy);
  // Something of `round` has come from the peer, after it had been waited for so long; once or more often in a round. Returns whether
  // the peer has become slow by that.
  bool Came(Rank peer, uint64_t round, absl::Duration waited);

  // Nothing has come from a slow peer within its time.
  void Missed(Rank peer) { peers_[static_cast<size_t>(peer)].in_time = 0; }

  // What the peer says of itself. One that is late by habit is slow for as long as it says so, whatever comes of it in time: where it
  // sends when its step begins (overlap `step`), that is all it sends. One that is not late by habit any more, or never was although we hardly wait for it, is only behind by a
  // little: waiting for it brings it into step.
  void SaysLate(Rank peer, bool late);

  bool Slow(Rank peer) const;
  // Who is waited for so long is late. Infinite until the own pace is known.
  absl::Duration Tolerance() const;
  // How long a slow peer is waited for in `round`: hardly, but in every kProbeEvery-th round long enough for one that is slow no more.
  absl::Duration Patience(uint64_t round) const;

  bool AnySlow() const;

  static constexpr uint64_t kProbeEvery = 128;

 private:
  struct Peer {
    uint64_t round = 0;      // of the last meeting
    absl::Duration waited;   // in it
    int late_meetings = 0;   // in a row, before it
    absl::Duration in_vain;  // waited in those
    int in_time = 0;         // meetings in a row, likewise
    bool slow = false;
    bool says_late = false;
    int denials = 0;  // in a row, while it is slow
  };
  static constexpr size_t kSteps = 9;

  const absl::Duration enough_;
  std::vector<Peer> peers_;
  std::array<absl::Duration, kSteps> steps_;  // the last ones, in turn
  size_t stepped_ = 0;
  absl::Duration step_ = absl::InfiniteDuration();  // their median, once there are all
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ARRIVALS_H_
