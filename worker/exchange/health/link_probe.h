// SPDX-License-Identifier: Apache-2.0
//
// Measures the link to the next rank beside the training, and answers the probes of the previous one
// from the transport's thread. Nobody waits for a probe. docs/protocols.md#tuning.
// Thread-safety: for the training thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_

#include <cstddef>
#include <memory>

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
  LinkProbe(PeerGroup& group, Clock& clock, size_t model_bytes);
  ~LinkProbe();

  // After each step; never blocks. `wanted`: start a probe if one is due.
  void Poll(bool wanted);
  LinkEstimate estimate() const;

 private:
  struct State;  // shared with the transport's callbacks
  const std::shared_ptr<State> state_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_LINK_PROBE_H_
