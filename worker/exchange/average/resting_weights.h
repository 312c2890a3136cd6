// SPDX-License-Identifier: Apache-2.0
//
// Finds the weights that a script has frozen or holds at zero, so that they skip the outer step
// (worker/exchange/algorithms/README.md). It touches only this worker's live weights, so the members
// need not agree. It does nothing in built-in jobs, whose frozen layers are not in the arena.
//
// Thread-safety: thread-compatible. The arena, which is in the host's memory, must outlive this.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_RESTING_WEIGHTS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_RESTING_WEIGHTS_H_

#include <cstdint>
#include <vector>

#include "worker/exchange/exchange.h"
#include "worker/exchange/messaging/fragments.h"

namespace gg {

class RestingWeights {
 public:
  explicit RestingWeights(const ExchangeContext& context) : context_(context) {}

  // Around the script's update in a step that ends with an outer step, with no mixing between them.
  // AfterUpdate does nothing without BeforeUpdate.
  void BeforeUpdate();
  void AfterUpdate();

  // Around the outer step of `fragment`: resting weights end as the average that they held before.
  void Save(Fragment fragment);
  void Restore(Fragment fragment);

 private:
  enum class State : uint8_t { kMoving, kResting, kZeroed };

  const ExchangeContext& context_;
  bool watching_ = false;
  // All laid out as the weights, and empty until the first BeforeUpdate.
  std::vector<float> before_;  // the update
  std::vector<float> left_;    // by the last outer step
  std::vector<State> states_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_RESTING_WEIGHTS_H_
