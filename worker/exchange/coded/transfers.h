// SPDX-License-Identifier: Apache-2.0
//
// Carries the chunks of a coded all-reduce through their hops, on a helper thread. Every member must
// start every chunk once in each step.
//
// Errors: the first failure is final. kUnavailable and kDeadlineExceeded name the missing member.
// Thread-safety: for the training thread, except Abort.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_CODED_TRANSFERS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_CODED_TRANSFERS_H_

#include <memory>
#include <set>
#include <vector>

#include "worker/exchange/coded/mean.h"
#include "worker/exchange/exchange.h"

namespace gg {

class CodedTransfers {
 public:
  // Averages `values` in place. They are laid out as the arena, and the host can reach them. They
  // and `context` must outlive this. `exact` is as for LayOutCoded.
  CodedTransfers(const ExchangeContext& context, Flat values, const std::set<int>& exact = {});
  ~CodedTransfers();

  size_t chunk_count() const;
  const CodedChunk& chunk(size_t index) const;

  // Reads the chunk's values once the context's stream has finished what it holds now.
  absl::Status Start(size_t index, uint64_t step);
  // Returns whether Await would not wait.
  bool finished(size_t index) const;
  // Leaves the mean in the chunk's values. After an error nothing writes any values any more.
  absl::Status Await(size_t index, ExchangeStats& stats);
  // Returns the figures of each tensor, once all chunks have been awaited.
  std::vector<CodedSquares> Squares() const;

  void Abort(const absl::Status& why);

 private:
  class Shared;  // The transport's callbacks keep it alive.

  void Count(CodedMean& mean, ExchangeStats& stats) const;

  const ExchangeContext& context_;
  const std::shared_ptr<Shared> shared_;
  int tensors_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_CODED_TRANSFERS_H_
