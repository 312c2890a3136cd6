// SPDX-License-Identifier: Apache-2.0
//
// Scoring a network on a range of a data set, in pieces that keep memory small and let a stop
// request through. Thread-safety: thread-compatible; used by the training thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_EVALUATE_H_
#define GOSSIPGRAD_WORKER_ENGINE_EVALUATE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/assessment.h"
#include "core/baselines.h"
#include "kernels/device.h"
#include "worker/data/dataset.h"
#include "worker/data/sample_loader.h"
#include "worker/nn/network.h"

namespace gg {

struct Score {
  int64_t samples = 0;
  int64_t correct = 0, top5 = 0;
  double loss_sum = 0;  // in the data's units, where the job scales its targets
  Assessment assessment = {};
  double accuracy() const {
    return samples == 0 ? 0.0 : static_cast<double>(correct) / static_cast<double>(samples);
  }
  TestFigures figures() const;
  Score& operator+=(const Score& other);
};

// `has_labels` is as for Assessor. `may_continue` is asked before each piece; its error ends the evaluation and is returned.
// Records that the job skips as bad are not counted.
absl::StatusOr<Score> Evaluate(Network& network, const Dataset& data, ShardRange range,
                               const SampleLoaderOptions& load,
                               absl::FunctionRef<absl::Status()> may_continue,
                               bool has_labels = false);

// Borrowed parts must outlive the scorer.
struct ScorerParts {
  Device* device = nullptr;
  Network* network = nullptr;
  const Dataset* test = nullptr;
  SampleLoaderOptions load;
  ShardRange slice;                            // this worker's part of the test set
  std::function<absl::Status()> may_continue;  // as above
  bool has_labels = false;                     // likewise
};

// The scores of one worker on the test set.
class Scorer {
 public:
  explicit Scorer(ScorerParts parts) : parts_(std::move(parts)) {}
  absl::StatusOr<Score> ScoreAll() { return ScoreOn({0, parts_.test->size()}); }
  // On this worker's part of it.
  absl::StatusOr<Score> ScoreSlice();
  // Calls `use` with `model` in the place of the weights; the buffers stay those of the replica.
  // Empty: with its own weights.
  absl::Status WithWeights(ConstFlat model, absl::FunctionRef<absl::Status()> use);

 private:
  absl::StatusOr<Score> ScoreOn(ShardRange range);

  const ScorerParts parts_;
  std::unique_ptr<Buffer> replica_;  // the weights while another model is scored; null: never yet
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_EVALUATE_H_
