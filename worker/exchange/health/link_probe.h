// SPDX-License-Identifier: Apache-2.0
//
// Measures the link to the next rank beside the training, and answers the probes of the previous one
// from the transport's thread. Only Measure waits for one. coordinator/state/tuning/README.md#tuning.
//
// A probe is a marker, which the receiver acknowledges with the time on its clock, and may have a
// body of two halves, whose spacing it reports. The first half uses up a token bucket's burst. Bodies
// take 2% of the link in the long run. Nothing is sent to a next rank on the same host: ranks of one
// host are neighbours, so the last of them measures the host's link.
//
// The rate errs on the low side: a body that shares the link with the exchange's connections gets
// half of it or less. For a worker alone on its host, it is at least what the group has received.
//
// A lost or corrupt message loses its measurement only. A peer that never answers gets one body and
// eight markers. Memory: up to 6 MiB, from the first body on.
// Thread-safety: for the training thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_

#include <cstddef>
#include <memory>

#include "absl/functional/function_ref.h"
#include "core/clock.h"
#include "worker/transport/transport.h"

namespace gg {

// Zeros: not measured.
struct LinkEstimate {
  double bytes_per_second = 0;
  double round_trip_seconds = 0;
};

class LinkProbe {
 public:
  // `group` has several members; it and `clock` must outlive this. `model_bytes` is equal on all.
  // Once in a group, since tags must not repeat.
  LinkProbe(PeerGroup& group, Clock& clock, size_t model_bytes);
  ~LinkProbe();

  // Probes until the estimate has settled, `timeout` has passed or `stop` is true. Call it while the
  // link is idle: a probe that is queued behind a large message measures that instead.
  void Measure(absl::Duration timeout, absl::FunctionRef<bool()> stop);
  // After each step; never waits for a peer. `wanted`: start a probe if one is due.
  void Poll(bool wanted);
  LinkEstimate estimate() const;

 private:
  struct State;  // shared with the transport's callbacks
  const std::shared_ptr<State> state_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_
