// SPDX-License-Identifier: Apache-2.0
//
// How far a device is from the reference device. For a lower precision the inputs are rounded to
// it, so that both see the same maxima.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_COMPARE_H_
#define GOSSIPGRAD_KERNELS_CHECK_COMPARE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/check/cases.h"
#include "kernels/check/error.h"
#include "kernels/check/kernel_run.h"
#include "kernels/kernel.h"

namespace gg::kernel_test {

struct TensorError {
  std::string tensor;  // "y", "dx0", "dweight", "running_mean", "inference"
  double error;        // see error.h
};

inline constexpr DataType kPrecisions[] = {DataType::kFloat32, DataType::kBfloat16,
                                           DataType::kFloat16};

// What an error may be.
double Tolerance(DataType precision);
// Of products in fp32 with DeviceOptions::tf32, whose factors have the mantissa of fp16.
inline constexpr double kTf32Tolerance = 5e-3;
// Rounded to the precision and back, by the device's reorder.
absl::StatusOr<Values> Rounded(Device& device, const Values& values, DataType precision);

// Inputs as they lie inside a network of this precision. Many ops keep the type of their input, and compute fp32 of fp32.
std::vector<TensorDesc> InputsOfType(const Case& c, DataType type);

// What a device computes for a case. `inference` is empty unless the op has running statistics.
struct CaseOutputs {
  StepResult step;
  Tensor inference;
};
absl::StatusOr<CaseOutputs> RunCase(Device& device, const Case& c, const RunOptions& options,
                                    const Values& values);

// Views of `step`, under the names of TensorError.
struct NamedTensor {
  std::string name;
  ConstFlat values;
};
std::vector<NamedTensor> Named(const model::OpDesc& desc, const StepResult& step);

// A training step, and inference where it differs. `inputs` as of RunOptions.
absl::StatusOr<std::vector<TensorError>> CompareWithReference(Device& device, DataType precision,
                                                              std::vector<TensorDesc> inputs,
                                                              const Case& c);

// Dropout has no golden case: the truth is the random stream of `options` at this step.
Case DropoutCase(double probability, model::Shape shape);
StepResult DroppedOut(double probability, const Values& values, const RunOptions& options,
                      uint64_t step);
absl::StatusOr<std::vector<TensorError>> CompareDropout(Device& device, DataType precision,
                                                        double probability);

// Of all tensors of two steps; parts that one of them lacks count as infinitely wrong.
std::vector<TensorError> CompareSteps(const Case& c, const StepResult& want, const StepResult& got);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_COMPARE_H_
