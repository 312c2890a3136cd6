// SPDX-License-Identifier: Apache-2.0
//
// One prepared kernel with memory of its own, run as a planner would run it: what the kernel wants in another layout or type
// is reordered on the way in and out, so that callers see dense fp32 only. Memory that nobody has written, or that nobody may
// read any more, is filled with a poison before each pass; behind every piece lies a guard.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_CHECK_KERNEL_RUN_H_
#define GOSSIPGRAD_KERNELS_CHECK_KERNEL_RUN_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kernels/check/cases.h"
#include "kernels/kernel.h"

namespace gg::kernel_test {

using Tensor = std::vector<float>;

struct Values {
  std::vector<Tensor> inputs, parameters, buffers;
  Tensor output_gradient;  // empty: null is passed, which stands for zeros
};
// Those of the golden file.
Values ValuesOf(const Case& c);

struct StepResult {
  Tensor output;
  std::vector<Tensor> buffers;
  std::vector<Tensor> input_gradients;  // empty where not wanted
  std::vector<Tensor> parameter_gradients;

  bool operator==(const StepResult& other) const;  // bit for bit
};

// y = move(x) of host memory, through memory that the device reaches.
absl::Status RunMove(Device& device, Stream& stream, TensorMove& move, const TensorDesc& from,
                     const void* x, const TensorDesc& to, void* y);

struct RunOptions {
  DataType precision = DataType::kFloat32;
  std::vector<TensorDesc> inputs = {};  // as they will lie there; empty: dense, fp32
  const model::Op* activation = nullptr;
  bool adds_input = false;  // `inputs` and the values have one more than the case
  bool training = true;
  std::vector<bool> wants_gradient = {};
  bool forward_in_place = false, backward_in_place = false;  // only where the traits allow it
  size_t parameters_off =
      0;  // floats by which parameters, buffers and their gradients miss 64 bytes
  uint64_t seed = 1;
  std::string random_stream = "test";
};

// 0xFF makes NaN in every type.
inline constexpr uint8_t kNanPoison = 0xFF, kOtherPoison = 0x3C;

class KernelRun {
 public:
  static absl::StatusOr<std::unique_ptr<KernelRun>> Make(Device& device, const Case& c,
                                                         const RunOptions& options);
  ~KernelRun();

  const KernelTraits& traits() const { return kernel_->traits(); }
  Kernel& kernel() { return *kernel_; }

  // Load, Forward, Backward. kInternal: the kernel wrote where it must not; names the place.
  absl::StatusOr<StepResult> Step(const Values& values, uint64_t step = 0,
                                  uint8_t poison = kNanPoison);
  // Load, Infer: output and buffers.
  absl::StatusOr<StepResult> Infer(const Values& values, uint8_t poison = kNanPoison);

  // Memory as of the next pass, for calls that are meant to fail.
  KernelMemory memory();

 private:
  struct Piece;
  struct Memory;

  KernelRun(Device& device, model::OpDesc desc, const RunOptions& options);
  absl::Status Allocate();
  absl::StatusOr<std::unique_ptr<Piece>> MakePiece(const std::string& name, size_t bytes,
                                                   size_t bytes_off = 0);
  absl::Status Store(const Tensor& values, const TensorDesc& desc, Piece& piece);
  absl::StatusOr<Tensor> Fetch(const Piece& piece, const TensorDesc& desc);
  absl::Status StoreAll(const Values& values, uint8_t poison);
  absl::Status RunBackward(const Values& values, KernelMemory memory, uint8_t poison,
                           StepResult& result);
  absl::StatusOr<StepResult> Pass(const Values& values, uint64_t step, uint8_t poison, bool infer);
  absl::Status CheckUntouched(const Values& values, bool infer);
  bool wants(size_t input) const;

  Device& device_;
  const model::OpDesc desc_;
  const RunOptions options_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<Kernel> kernel_;
  std::unique_ptr<Memory> memory_;
};

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_KERNEL_RUN_H_
