// SPDX-License-Identifier: Apache-2.0
//
// Which of the epochs that a worker has ended in a view stay open, to be gone on with should somebody turn out to be gone. With the sample
// ring an epoch is known to have been read when the ring has come round to its end; not where a neighbour is gone or late, or the ring rests.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_ENGINE_OPEN_EPOCHS_H_
#define GOSSIPGRAD_WORKER_ENGINE_OPEN_EPOCHS_H_

#include <cstddef>
#include <deque>

#include "absl/time/time.h"

namespace gg {

class OpenEpochs {
 public:
  // One more has ended. Returns how many of the last ones are open.
  size_t Ended(bool known_whole, absl::Time now) {
    ended_.push_back(now);
    if (known_whole) ended_.clear();
    while (ended_.size() > kEpochs && now - ended_.front() > kTime) ended_.pop_front();
    return ended_.size();
  }

 private:
  // After so many more the rates are others. But however short epochs are, a loss must have had the time to become known: a lease, or
  // the restart of a coordinator.
  static constexpr size_t kEpochs = 10;
  static constexpr absl::Duration kTime = absl::Minutes(1);

  std::deque<absl::Time> ended_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_OPEN_EPOCHS_H_
