// SPDX-License-Identifier: Apache-2.0
//
// What a compute device provides: memory, an order of work, whole-vector operations (mixing, optimizer), and what it prepares
// for the ops of a graph (kernels/kernel.h). To write a new device: a folder kernels/<name>/ with one factory, a line in
// kernels/registry/registry.cc, and its name in tests/conformance/device/cpu_devices.cc, whose suites then run for it. Vectors are
// fp32: parameters, gradients and optimizer state, as they travel between workers.
//
// Calls enqueue on a stream; on CPU devices they have finished when they return, on others when the stream is synchronized.
// Thread-safety: Device is thread-safe, Stream and what is prepared are thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_DEVICE_H_
#define GOSSIPGRAD_KERNELS_DEVICE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

namespace model {
class Op;
}
class Kernel;  // kernels/kernel.h
class LossKernel;
class TensorMove;
struct KernelRequest;
struct LossRequest;
struct LossScale;  // kernels/loss_scale.h
struct LossScaleRule;
struct TensorDesc;  // kernels/tensor.h
enum class DataType : uint8_t;

// Flat views of memory that the device can reach. The host may dereference those of shared memory (Device::AllocateShared), and
// all of them where Device::uses_host_memory.
using ConstFlat = absl::Span<const float>;
using Flat = absl::Span<float>;

// Device memory, zeroed at allocation, aligned to 64 bytes at least, released with the object.
class Buffer {
 public:
  virtual ~Buffer() = default;
  virtual void* data() = 0;
  virtual size_t bytes() const = 0;
  Flat floats() { return Flat(static_cast<float*>(data()), bytes() / sizeof(float)); }
};

// A place in a stream's order of work (Stream::Record). Thread-safe.
class Event {
 public:
  virtual ~Event() = default;
  // Whether all that was enqueued before it has finished.
  virtual absl::StatusOr<bool> Done() = 0;
  // The host waits until it is done. kDeadlineExceeded: it is not, for minutes.
  virtual absl::Status Wait() = 0;
};

class Stream;

// Work that a stream has kept (Stream::Capture), with the addresses and numbers that it had. Thread-compatible.
class Recording {
 public:
  virtual ~Recording() = default;
  // Enqueues all of it, in its order.
  virtual absl::Status Run(Stream& stream) = 0;
};

// An order of work. Operations of one stream run one after another.
class Stream {
 public:
  virtual ~Stream() = default;
  // The host waits until all is done; the errors of what ran show here. kDeadlineExceeded as for Event::Wait.
  virtual absl::Status Synchronize() = 0;
  // On devices where calls have finished when they return: an event that is done, and nothing to wait for.
  virtual absl::StatusOr<std::shared_ptr<Event>> Record();
  // What is enqueued from now on runs after the event, which is of this device. The host does not wait.
  virtual absl::Status WaitFor(Event& event);
  // Keeps what `work` enqueues here instead of doing it. `work` neither waits nor allocates, and has been enqueued before, so that
  // libraries have made what they need. kUnimplemented: not on this device. Other errors are those of `work`, or say what cannot
  // be kept.
  virtual absl::StatusOr<std::unique_ptr<Recording>> Capture(
      absl::FunctionRef<absl::Status()> work);
};

// What the outputs for a batch are compared with (LossKernel). Views of host memory, owned by the
// caller.
struct Targets {
  Targets() = default;
  // NOLINTBEGIN(google-explicit-constructor): class labels alone are targets.
  Targets(absl::Span<const int32_t> class_labels) : labels(class_labels) {}
  Targets(const std::vector<int32_t>& class_labels) : labels(class_labels) {}
  // NOLINTEND(google-explicit-constructor)
  Targets(absl::Span<const int32_t> class_labels, absl::Span<const float> float_targets)
      : labels(class_labels), values(float_targets) {}

  absl::Span<const int32_t> labels;  // one for each sample, also where `values` replaces them
  absl::Span<const float> values;    // empty, or `classes` float targets for each sample
};

// Of a batch (LossKernel). With float targets, and for a sample whose loss is NaN, nothing counts
// as correct.
struct LossResult {
  double loss_sum = 0;  // sum over the samples
  int64_t correct = 0;  // argmax equals label; the first of equal maxima counts
  int64_t top5 = 0;     // the label is among the five largest outputs; of equal ones the first wins
};

struct SgdParams {
  float learning_rate;
  float momentum;
  float weight_decay;
  bool nesterov = false;
  bool rate_in_momentum = true;  // Caffe's convention; false: PyTorch's
  const float* gate =
      nullptr;  // in memory of the device: while it holds 0, the call changes nothing
};

// Of one step of Adam (Kingma and Ba, 2015) or AdamW (Loshchilov and Hutter, 2019). In double, for what is close to 1.
struct AdamParams {
  double learning_rate;
  double beta1, beta2;  // shares of the moments that are kept, [0, 1)
  double epsilon;
  double weight_decay;
  uint64_t step;  // number of this step, from 1
  // True: the decay shrinks the weights (AdamW). False: it is part of the gradient.
  bool decoupled_decay = false;
  const float* gate = nullptr;  // as in SgdParams
  // The second moment is that of the mean gradient of so many workers, as estimated from the first:
  // it collects (d^2 + (workers - 1) m^2) / workers. At least 1. python/README.md#adam.
  double workers = 1;
};

class Device {
 public:
  virtual ~Device() = default;
  virtual absl::string_view name() const = 0;

  // kResourceExhausted when there is not enough memory.
  virtual absl::StatusOr<std::unique_ptr<Buffer>> Allocate(size_t bytes) = 0;
  // Memory that the device and the host both reach, the host after it has waited for what the device does with it: staging
  // of what is sent and received. On a device with memory of its own, the device reaches it more slowly.
  virtual absl::StatusOr<std::unique_ptr<Buffer>> AllocateShared(size_t bytes) {
    return Allocate(bytes);
  }
  // All memory of the device is the host's, and calls have finished when they return.
  virtual bool uses_host_memory() const { return true; }
  // Of the host, which divide the work of a call among them.
  virtual int compute_threads() const { return 1; }
  // Networks are to capture their training steps (DeviceOptions::capture).
  virtual bool captures_steps() const { return false; }
  // Between memory of any kind, the host's included; host memory must stay until the stream has come there.
  virtual absl::Status CopyBytes(Stream&, const void* from, void* to, size_t bytes);
  virtual absl::StatusOr<std::unique_ptr<Stream>> MakeStream() = 0;
  // The host runs `function` when the stream has come there, on any thread, and what is enqueued later waits for its end. It must
  // neither block nor call the device. After an error of the device it may never run.
  virtual absl::Status RunOnHost(Stream&, absl::AnyInvocable<void()> function);

  // Whole vectors of equal size; x, s and y either coincide or do not overlap.
  virtual absl::Status Copy(Stream&, ConstFlat x, Flat y) = 0;                     // y = x
  virtual absl::Status Fill(Stream&, float a, Flat y) = 0;                         // y = a
  virtual absl::Status Axpby(Stream&, float a, ConstFlat x, float b, Flat y) = 0;  // y = a x + b y
  virtual absl::Status AddDifference(Stream&, float a, ConstFlat x, ConstFlat s,
                                     Flat y) = 0;                // y += a (x - s)
  virtual absl::Status Clamp(Stream&, float limit, Flat y) = 0;  // y = y cut to -limit .. limit
  // Squared Euclidean norms, accumulated in double: out = sum (x_i - y_i)^2, or sum x_i^2. Waits for the result.
  virtual absl::StatusOr<double> SquaredDistance(Stream&, ConstFlat x, ConstFlat y) = 0;
  virtual absl::StatusOr<double> SquaredNorm(Stream&, ConstFlat x) = 0;
  // Caffe's convention, where the rate is part of v:
  //   d = rate (g + decay w); v = momentum v + d; w = w - v, or with nesterov w = w - (momentum v + d) with the new v.
  // PyTorch's, where it is not:
  //   d = g + decay w; v = momentum v + d; w = w - rate v, or with nesterov w = w - rate (d + momentum v).
  // While the rate is constant the two are the same but for v, which differs by the factor of the rate. v may be empty
  // when momentum is 0: it is taken for zeros then.
  virtual absl::Status SgdMomentum(Stream&, const SgdParams&, ConstFlat g, Flat v, Flat w) = 0;
  // With d = g + decay w, or d = g where the decay is decoupled:
  //   m = beta1 m + (1 - beta1) d;  v = beta2 v + (1 - beta2) d^2
  //   r = (m / (1 - beta1^step)) / (sqrt(v / (1 - beta2^step)) + epsilon)
  // Adam:           w = w - rate r, after w = (1 - rate decay) w where the decay is decoupled.
  // AdamDirection:  leaves w as it is and writes r, plus decay w where the decay is decoupled; the rate is not used.
  virtual absl::Status Adam(Stream&, const AdamParams&, ConstFlat g, Flat m, Flat v, Flat w) = 0;
  virtual absl::Status AdamDirection(Stream&, const AdamParams&, ConstFlat g, ConstFlat w, Flat m,
                                     Flat v, Flat r) = 0;

  // Of training in fp16, all in memory of the device.
  // any = 1 where an element of x is not 0 (NaN is not), else 0: the gate of an update.
  virtual absl::Status AnyNonZero(Stream&, ConstFlat x, float* any) = 0;
  // g = g / scale. Where an element of that is Inf or NaN, all of g becomes 0 and the step has an overflow.
  virtual absl::Status Unscale(Stream&, LossScale* scale, Flat g) = 0;
  // After the last Unscale of a step: the scale of the next one.
  virtual absl::Status NextLossScale(Stream&, const LossScaleRule& rule, LossScale* scale) = 0;

  // Ops of graphs (kernels/kernel.h). The request may name any layout of this device for an input; the kernel's traits say
  // which one it wants. kInvalidArgument: the op refuses these shapes, names the dimension. kUnimplemented: not on this
  // device, or not in this precision; names the op and says where it can be had.
  virtual absl::StatusOr<std::unique_ptr<Kernel>> Prepare(const KernelRequest& request) = 0;
  // Whether Prepare takes `activation`, or the addition of another tensor, together with `op`.
  virtual bool CanFuse(const model::Op& op, const model::Op& activation) const = 0;
  // Computes in this precision.
  virtual bool Supports(DataType precision) const = 0;
  // to = from, in another layout or type; and to += from.
  virtual absl::StatusOr<std::unique_ptr<TensorMove>> PrepareReorder(const TensorDesc& from,
                                                                     const TensorDesc& to) = 0;
  virtual absl::StatusOr<std::unique_ptr<TensorMove>> PrepareAccumulate(const TensorDesc& from,
                                                                        const TensorDesc& to) = 0;
  virtual absl::StatusOr<std::unique_ptr<LossKernel>> PrepareLoss(const LossRequest& request) = 0;
};

struct DeviceOptions {
  int threads = 1;  // compute threads, >= 1
  // Where there are several ways to compute, the first that is possible instead of the fastest by timing: the same bits
  // on every machine with this processor.
  bool deterministic = false;
  // Where the fastest ways are kept: a file that processes share, so that a second run starts faster and computes the
  // same bits as the first on this machine. Made when it is first needed; empty: they are timed anew. The folder must
  // exist; a file that cannot be used is not.
  std::string choices_file = {};
  // On NVIDIA GPUs, products in fp32 round their factors to TF32: much faster, three decimal digits.
  bool tf32 = false;
  // On NVIDIA GPUs, what a training step enqueues between two hooks of the exchange is kept as a CUDA graph and launched at once,
  // which spares the host most of its calls. The same bits.
  bool capture = false;
};

// kernels/registry.cc. name: auto | reference | onednn | cuda; "auto" takes the fastest of the CPU that works here: a GPU is asked for by name.
// kInvalidArgument: unknown name. kUnavailable: known, but not built in or not usable on this machine; says why.
absl::StatusOr<std::unique_ptr<Device>> MakeDevice(absl::string_view name,
                                                   const DeviceOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_DEVICE_H_
