// SPDX-License-Identifier: Apache-2.0
//
// One op of a graph, prepared on a device: forward, backward and inference over memory that somebody else has planned.
//
// A device prepares a kernel for a request (Device::Prepare) and answers, in the kernel's traits, with the layouts that it
// wants and makes and with the memory that it needs. Who plans the step (worker/nn/plan) puts reorders between layouts that
// do not agree, and one piece of memory under all tensors, states and scratches. A kernel allocates nothing when it runs.
//
// Parameters and buffers (running statistics) are dense fp32 in their owner's memory always, and so are the gradients of
// parameters, which a kernel overwrites: that is what travels between workers. A kernel that computes from another layout or
// type copies the parameters over in Load, into memory that keeps until the next Load.
//
// Conventions of an op's result are those of model/ops, which are PyTorch's. Sums and statistics are kept in fp32 at least,
// whatever the type of the tensors.
// Thread-safety: thread-compatible; a kernel is used by one thread at a time and must not outlive its device.
#ifndef GOSSIPGRAD_KERNELS_KERNEL_H_
#define GOSSIPGRAD_KERNELS_KERNEL_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "kernels/device.h"
#include "kernels/tensor.h"
#include "model/graph.h"
#include "model/op.h"

namespace gg {

// What a kernel is asked to be. `op` and `activation` must outlive the kernel.
struct KernelRequest {
  const model::Op* op = nullptr;
  // Computed at once with the op's output, which nobody else reads: another tensor, the last of `inputs`, is added to it, and then
  // comes the activation. Each only where Device::CanFuse says so; who takes both takes them together.
  bool adds_input = false;
  const model::Op* activation = nullptr;
  // As they will lie there. Gradients lie as their values do.
  std::vector<TensorDesc> inputs = {};
  // Of activations and what is multiplied; fp32 or what the device offers. Inputs may have another type.
  DataType precision = DataType::kFloat32;
  // False: no state is kept, Backward is not called.
  bool training = true;
  // By input; empty: of all. Where false, Backward does not compute the gradient and dx is null.
  std::vector<bool> wants_gradient = {};
  // Of random numbers: dropout draws from the stream (seed, random_stream, step).
  uint64_t seed = 0;
  std::string random_stream = {};
  // A running job waits for this kernel, which the device has made before for another batch size.
  // The autotuner then times only what it cannot choose otherwise.
  bool is_urgent = false;
};

// What it is. All memory is aligned to 64 bytes, except the Flats of KernelMemory: to a float only.
struct KernelTraits {
  std::vector<TensorDesc> inputs;   // wanted; the same shapes as in the request
  std::vector<TensorDesc> outputs;  // made, and wanted for their gradients
  size_t packed_bytes = 0;          // written by Load, kept from step to step
  size_t state_bytes = 0;           // written by Forward, read by the Backward after it
  size_t forward_scratch_bytes = 0, backward_scratch_bytes = 0;  // nothing is kept there
  // Backward reads input i as it was (by input), or output i.
  std::vector<bool> keeps_input, keeps_output;
  // outputs[0] may be the memory of inputs[0] (same layout and type, and input 0 is not kept); likewise input_gradients[0]
  // the memory of output_gradients[0] in Backward.
  bool forward_in_place = false, backward_in_place = false;
  // Nothing is to be computed: outputs[0] is inputs[0] (reshape, dropout at inference). The two then share memory and
  // Forward and Backward are not called.
  bool identity = false;
  std::string implementation;  // for people: "jit:avx512 direct", "reference"
};

// Where everything lies. Pointers are to device memory; a null pointer stands for what is not wanted.
struct KernelMemory {
  absl::Span<const void* const> inputs;
  absl::Span<void* const> outputs;
  absl::Span<const Flat> parameters;  // in the order of OpDesc; dense fp32, read only
  absl::Span<const Flat> buffers;     // in the order of OpDesc
  void* packed = nullptr;
  void* state = nullptr;
  void* scratch = nullptr;
  // Backward only.
  absl::Span<const void* const> output_gradients;  // a null one stands for zeros
  absl::Span<void* const> input_gradients;         // overwritten; null: not wanted
  absl::Span<const Flat> parameter_gradients;      // overwritten
  uint64_t step = 0;                               // numbers the random stream
  // Where a kernel that is captured finds the step when it computes, in memory of the device; null: it is `step`.
  const uint64_t* step_at = nullptr;
};

class Kernel {
 public:
  virtual ~Kernel() = default;
  const KernelTraits& traits() const { return traits_; }

  // After the parameters have changed and before Forward or Infer. Reads `parameters`, writes `packed`.
  virtual absl::Status Load(Stream&, const KernelMemory&) { return absl::OkStatus(); }
  // Training. Updates running statistics.
  virtual absl::Status Forward(Stream&, const KernelMemory&) = 0;
  // Of the last Forward with the same memory.
  virtual absl::Status Backward(Stream&, const KernelMemory&) = 0;
  // Inference: no state, no random numbers, running statistics instead of the batch's.
  virtual absl::Status Infer(Stream& stream, const KernelMemory& memory) {
    return Forward(stream, memory);
  }

 protected:
  KernelTraits traits_;
};

// Copies or adds one tensor. Prepared once.
class TensorMove {
 public:
  virtual ~TensorMove() = default;
  size_t scratch_bytes() const { return scratch_bytes_; }
  virtual absl::Status Run(Stream&, const void* from, void* to, void* scratch) = 0;

 protected:
  size_t scratch_bytes_ = 0;
};

struct LossRequest {
  model::Loss loss;
  double weight = 1;  // of the head
  TensorDesc logits;  // samples x ...; computed in fp32 whatever its type
  // Class numbers 0 .. classes-1 are the data's (model::Loss); with float targets, their number for each sample.
  int64_t classes = 0;
};

// The mean loss of a head over the batch, and its gradient.
class LossKernel {
 public:
  virtual ~LossKernel() = default;
  const TensorDesc& logits() const { return logits_; }  // wanted, as dlogits
  size_t scratch_bytes() const { return scratch_bytes_; }
  // Over the first targets.labels.size() samples, 1 to the batch of the request. loss_sum is the sum over them of weight * loss;
  // dlogits (unless null) is overwritten with *scale * weight * d(mean loss of these samples)/d(logits), zeros for the others.
  // Of losses other than softmax cross-entropy, a sample's loss is the mean over its elements. kInvalidArgument names a label
  // outside 0 .. classes-1 and its place, or refuses float targets: of another number than `classes` for each sample, or with
  // softmax cross-entropy. `scale` is in memory of the device; null stands for 1. Waits for the result.
  virtual absl::StatusOr<LossResult> Run(Stream&, const void* logits, Targets targets,
                                         const float* scale, void* dlogits, void* scratch) = 0;

 protected:
  TensorDesc logits_;
  size_t scratch_bytes_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_KERNEL_H_
