// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/onednn_device.h"

#include "absl/strings/str_cat.h"
#include "kernels/onednn/ops/moves.h"
#include "kernels/onednn/ops/prepare.h"
#include "kernels/onednn/ops/tuning/choice_identity.h"
#include "kernels/onednn/ops/tuning/choices.h"
#include "kernels/reference/cpu_device.h"

namespace gg {
namespace {

// Below this many floats the work is done before a second thread has woken up.
constexpr size_t kParallelFrom = 65536;

class OneDnnDevice : public CpuDevice {
 public:
  OneDnnDevice(onednn::Context context, const DeviceOptions& options)
      : context_(std::move(context)),
        choices_(options.deterministic,
                 options.choices_file.empty()
                     ? nullptr
                     : std::make_unique<ChoiceFile>(options.choices_file,
                                                    onednn::ChoiceIdentity(context_.threads))) {}

  absl::string_view name() const override { return "onednn"; }
  int compute_threads() const override { return context_.threads; }

  // What oneDNN does not compute, the reference kernels do, dense and in fp32.
  absl::StatusOr<std::unique_ptr<Kernel>> Prepare(const KernelRequest& request) override {
    if (!Supports(request.precision)) {
      return absl::UnimplementedError(absl::StrCat(
          "device onednn does not compute in ", ToString(request.precision),
          request.precision == DataType::kBfloat16 ? " on this CPU" : "", ": use fp32"));
    }
    auto kernel = onednn::PrepareOp({context_, choices_}, request);
    if (!absl::IsUnavailable(kernel.status())) return kernel;
    if (onednn::IsProduct(*request.op)) {
      return absl::UnimplementedError(kernel.status().message());
    }
    KernelRequest dense = request;
    dense.precision = DataType::kFloat32;
    for (TensorDesc& input : dense.inputs) input = Canonical(input);
    return CpuDevice::Prepare(dense);
  }
  bool CanFuse(const model::Op& op, const model::Op& activation) const override {
    return onednn::CanFuse(op, activation);
  }
  bool Supports(DataType precision) const override {
    return precision == DataType::kFloat32 ||
           (precision == DataType::kBfloat16 && onednn::HasBfloat16());
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareReorder(const TensorDesc& from,
                                                             const TensorDesc& to) override {
    // oneDNN takes the smallest numbers of bf16 for zero, and has no fp16 on many processors.
    if (from.dense() && to.dense() && from.type != to.type) {
      return CpuDevice::PrepareReorder(from, to);
    }
    return PreparedMove(from, to, onednn::MakeReorder);
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareAccumulate(const TensorDesc& from,
                                                                const TensorDesc& to) override {
    if (from.dense() && to.dense() && (from.type != to.type || to.type == DataType::kFloat16)) {
      return CpuDevice::PrepareAccumulate(from, to);
    }
    return PreparedMove(from, to, onednn::MakeAccumulate);
  }

 protected:
  void ForItems(size_t n, size_t floats_each, RangeFn fn) override {
    if (context_.threads == 1 || n * floats_each < kParallelFrom) {
      fn(0, n);
      return;
    }
    const size_t threads = static_cast<size_t>(context_.threads);
#pragma omp parallel for num_threads(context_.threads) schedule(static)
    for (size_t t = 0; t < threads; ++t) fn(n * t / threads, n * (t + 1) / threads);
  }

 private:
  absl::StatusOr<std::unique_ptr<TensorMove>> PreparedMove(
      const TensorDesc& from, const TensorDesc& to,
      absl::StatusOr<std::unique_ptr<TensorMove>> (*make)(const onednn::Context&, const TensorDesc&,
                                                          const TensorDesc&)) {
    context_.UseThreads();
    try {
      return make(context_, from, to);
    } catch (const dnnl::error& error) {
      return onednn::FromException(absl::StrCat(from.Text(), " to ", to.Text()), error);
    }
  }

  const onednn::Context context_;
  onednn::Choices choices_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Device>> MakeOneDnnDevice(const DeviceOptions& options) {
  try {
    return std::make_unique<OneDnnDevice>(onednn::Context{dnnl::engine(dnnl::engine::kind::cpu, 0),
                                                          onednn::ThreadsAllowed(options.threads)},
                                          options);
  } catch (const dnnl::error& error) {
    return onednn::FromException("device onednn", error);
  }
}

}  // namespace gg
