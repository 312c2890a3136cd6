// SPDX-License-Identifier: Apache-2.0
//
// The model x of one worker that the spring of elastic averaging pulls at. With Nesterov's momentum the
// weights in the arena are y, the point ahead of it at which the next gradient is taken; in the variables
// of Zhang et al. (2015, section 3.2, EAMSGD) y = x + delta v. Whatever is added to y moves x by the same.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_ELASTIC_MODEL_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_ELASTIC_MODEL_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"

namespace gg {

class ElasticModel {
 public:
  // `context` must outlive this.
  explicit ElasticModel(ExchangeContext& context) : context_(context) {}

  // A step begins.
  void Begin() { ended_ = false; }
  // Whether x is what the arena holds.
  bool IsInWeights() const { return ended_ || context_.take_back_look_ahead == nullptr; }
  // Writes x from float `offset` on, as it is after the update of `step`. Queued on the context's stream.
  absl::Status CopyTo(size_t offset, uint64_t step, Flat x);
  // The same, as it is when `step` begins.
  absl::Status CopyToBeforeUpdate(size_t offset, uint64_t step, Flat x);

  // Gives `centre` to the replica for its weights, once `average` has averaged momentum and buffers, and
  // returns how far from it x was after the update of `step`. Until the next step the weights are x.
  // kDataLoss: the centre is not finite.
  absl::StatusOr<double> EndIn(ConstFlat centre, uint64_t step,
                               absl::FunctionRef<absl::StatusOr<double>()> average);

 private:
  absl::StatusOr<double> SquaredDistanceTo(ConstFlat centre, uint64_t step);

  ExchangeContext& context_;
  bool ended_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_ELASTIC_MODEL_H_
