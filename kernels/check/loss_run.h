// SPDX-License-Identifier: Apache-2.0
//
// The losses under test, run as a planner would, and how far a device is from the truth (compare.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_LOSS_RUN_H_
#define GOSSIPGRAD_KERNELS_CHECK_LOSS_RUN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/check/compare.h"
#include "kernels/kernel.h"
#include "model/graph.h"

namespace gg::kernel_test {

struct LossOf {
  const char* name;
  model::Loss loss;
};
inline constexpr LossOf kLosses[] = {{"softmax", {model::Loss::kSoftmaxCrossEntropy}},
                                     {"smoothed", {model::Loss::kSoftmaxCrossEntropy, 0.1}},
                                     {"squared", {model::Loss::kMeanSquared}},
                                     {"binary", {model::Loss::kBinaryCrossEntropy}}};

std::vector<int32_t> Labels(int64_t samples, int64_t classes);

struct LossStep {
  LossResult loss;
  Tensor gradient;
};
// `logits` and the gradient are dense fp32, whatever the device wants. kInternal: without a gradient the loss is another.
absl::StatusOr<LossStep> RunLoss(Device& device, const LossRequest& request, const Tensor& logits,
                                 const std::vector<int32_t>& labels, float scale = 1,
                                 const Tensor& float_targets = {});

// Those of tests/conformance/kernel/testdata/loss.golden.
struct LossCase {
  std::string name;
  model::Loss loss;
  model::Shape shape;
};
std::vector<LossCase> LossCases();
Tensor LogitValues(const LossCase& c);

struct LossOutputs {
  Tensor mean;  // one value
  Tensor gradient;
};
absl::StatusOr<LossOutputs> RunLossCase(Device& device, DataType precision, const LossCase& c,
                                        const Tensor& logits);
absl::StatusOr<std::vector<TensorError>> CompareLossWithReference(Device& device,
                                                                  DataType precision,
                                                                  const LossCase& c);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_LOSS_RUN_H_
