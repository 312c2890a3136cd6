// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/cuda_device.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/sync.h"
#include "kernels/checks.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/base/first_gpu.h"
#include "kernels/cuda/base/memory.h"
#include "kernels/cuda/base/stream.h"
#include "kernels/cuda/ops/cudnn/convolution_tuner.h"
#include "kernels/cuda/ops/loss.h"
#include "kernels/cuda/ops/loss_scale.h"
#include "kernels/cuda/ops/moves.h"
#include "kernels/cuda/ops/prepare.h"
#include "kernels/cuda/ops/vectors.h"
#include "kernels/gpu_uuid.h"

namespace gg {
namespace {

using cuda::Of;

int64_t Count(ConstFlat x) {
  return static_cast<int64_t>(x.size());
}

class CudaDevice final : public Device, public HasDirectMemory, public HasGpuUuid {
 public:
  CudaDevice(std::shared_ptr<cuda::Shared> shared, std::unique_ptr<cuda::CudaStream> preparation,
             std::unique_ptr<DirectMemory> direct, std::string uuid, const DeviceOptions& options)
      : shared_(std::move(shared)),
        direct_(std::move(direct)),
        uuid_(std::move(uuid)),
        preparation_(std::move(preparation)),
        choices_{.deterministic = options.deterministic, .tf32 = options.tf32},
        tuner_(shared_->libraries, choices_, options.choices_file),
        capture_(options.capture) {}

  absl::string_view name() const override { return "cuda"; }
  bool uses_host_memory() const override { return false; }
  bool captures_steps() const override { return capture_; }
  DirectMemory& direct_memory() override { return *direct_; }
  const std::string& gpu_uuid() const override { return uuid_; }

  absl::StatusOr<std::unique_ptr<Buffer>> Allocate(size_t bytes) override {
    return cuda::AllocateOnGpu(runtime(), bytes);
  }
  absl::StatusOr<std::unique_ptr<Buffer>> AllocateShared(size_t bytes) override {
    return cuda::AllocatePinned(runtime(), bytes);
  }
  absl::StatusOr<std::unique_ptr<Stream>> MakeStream() override {
    return cuda::CudaStream::Create(shared_);
  }

  absl::Status RunOnHost(Stream& stream, absl::AnyInvocable<void()> function) override {
    return Of(stream).RunOnHost(std::move(function));
  }
  absl::Status CopyBytes(Stream& stream, const void* from, void* to, size_t bytes) override {
    if (bytes == 0 || from == to) return absl::OkStatus();
    GG_CUDA_CALL(runtime().cudaMemcpyAsync, to, from, bytes, cudaMemcpyDefault, Of(stream).raw());
    return absl::OkStatus();
  }

  absl::Status Copy(Stream& stream, ConstFlat x, Flat y) override {
    GG_RETURN_IF_ERROR(CheckSize("Copy: y", y.size(), x.size()));
    return CopyBytes(stream, x.data(), y.data(), x.size() * sizeof(float));
  }

  absl::Status Fill(Stream& stream, float a, Flat y) override {
    return cuda::Fill(Of(stream).raw(), Count(y), a, y.data());
  }

  absl::Status Axpby(Stream& stream, float a, ConstFlat x, float b, Flat y) override {
    GG_RETURN_IF_ERROR(CheckSize("Axpby: y", y.size(), x.size()));
    return cuda::Axpby(Of(stream).raw(), Count(x), a, x.data(), b, y.data());
  }

  absl::Status AddDifference(Stream& stream, float a, ConstFlat x, ConstFlat s, Flat y) override {
    GG_RETURN_IF_ERROR(CheckSize("AddDifference: s", s.size(), x.size()));
    GG_RETURN_IF_ERROR(CheckSize("AddDifference: y", y.size(), x.size()));
    return cuda::AddDifference(Of(stream).raw(), Count(x), a, x.data(), s.data(), y.data());
  }

  absl::Status Clamp(Stream& stream, float limit, Flat y) override {
    GG_RETURN_IF_ERROR(CheckLimit(limit));
    return cuda::Clamp(Of(stream).raw(), Count(y), limit, y.data());
  }

  absl::StatusOr<double> SquaredDistance(Stream& stream, ConstFlat x, ConstFlat y) override {
    GG_RETURN_IF_ERROR(CheckSize("SquaredDistance: y", y.size(), x.size()));
    return SquaredSum(Of(stream), x, y.data());
  }
  absl::StatusOr<double> SquaredNorm(Stream& stream, ConstFlat x) override {
    return SquaredSum(Of(stream), x, nullptr);
  }

  absl::Status SgdMomentum(Stream& stream, const SgdParams& params, ConstFlat g, Flat v,
                           Flat w) override {
    const bool plain = v.empty() && params.momentum == 0;
    if (!plain) GG_RETURN_IF_ERROR(CheckSize("SgdMomentum: v", v.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("SgdMomentum: w", w.size(), g.size()));
    return cuda::SgdMomentum(Of(stream).raw(), Count(g), params, g.data(),
                             plain ? nullptr : v.data(), w.data());
  }

  absl::Status Adam(Stream& stream, const AdamParams& params, ConstFlat g, Flat m, Flat v,
                    Flat w) override {
    GG_RETURN_IF_ERROR(CheckStep("Adam", params.step));
    GG_RETURN_IF_ERROR(CheckSize("Adam: m", m.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("Adam: v", v.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("Adam: w", w.size(), g.size()));
    return cuda::Adam(Of(stream).raw(), Count(g), params, g.data(), m.data(), v.data(), w.data());
  }

  absl::Status AdamDirection(Stream& stream, const AdamParams& params, ConstFlat g, ConstFlat w,
                             Flat m, Flat v, Flat r) override {
    GG_RETURN_IF_ERROR(CheckStep("AdamDirection", params.step));
    GG_RETURN_IF_ERROR(CheckSize("AdamDirection: w", w.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("AdamDirection: m", m.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("AdamDirection: v", v.size(), g.size()));
    GG_RETURN_IF_ERROR(CheckSize("AdamDirection: r", r.size(), g.size()));
    return cuda::AdamDirection(Of(stream).raw(), Count(g), params, g.data(), w.data(), m.data(),
                               v.data(), r.data());
  }

  absl::Status AnyNonZero(Stream& stream, ConstFlat x, float* any) override {
    return cuda::AnyNonZero(Of(stream).raw(), Count(x), x.data(), any);
  }
  absl::Status Unscale(Stream& stream, LossScale* scale, Flat g) override {
    return cuda::Unscale(Of(stream).raw(), Count(g), scale, g.data());
  }
  absl::Status NextLossScale(Stream& stream, const LossScaleRule& rule, LossScale* scale) override {
    return cuda::NextLossScale(Of(stream).raw(), rule, scale);
  }

  absl::StatusOr<std::unique_ptr<Kernel>> Prepare(const KernelRequest& request) override {
    if (!Supports(request.precision)) {
      const cuda::Libraries& gpu = *shared_->libraries;
      return absl::UnimplementedError(absl::StrCat(
          request.precision == DataType::kFloat32 ? "tf32" : "bf16",
          " needs compute capability 8.0, and ", gpu.gpu_name, " has ", gpu.compute_capability / 10,
          ".", gpu.compute_capability % 10, ": use fp16 or fp32"));
    }
    MutexLock lock(&mutex_);
    return cuda::MakeKernel(request, {shared_, choices_, *preparation_, tuner_});
  }
  bool CanFuse(const model::Op& op, const model::Op& activation) const override {
    return cuda::CanFuse(op, activation);
  }
  // With DeviceOptions::tf32, fp32 stands for TF32.
  bool Supports(DataType precision) const override {
    constexpr int kAmpere = 80;
    const bool needs_ampere =
        precision == DataType::kBfloat16 || (precision == DataType::kFloat32 && choices_.tf32);
    return !needs_ampere || shared_->libraries->compute_capability >= kAmpere;
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareReorder(const TensorDesc& from,
                                                             const TensorDesc& to) override {
    return cuda::MakeReorder(from, to);
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareAccumulate(const TensorDesc& from,
                                                                const TensorDesc& to) override {
    return cuda::MakeAccumulate(from, to);
  }
  absl::StatusOr<std::unique_ptr<LossKernel>> PrepareLoss(const LossRequest& request) override {
    return cuda::MakeLoss(request);
  }

 private:
  const cuda::RuntimeTable& runtime() const { return shared_->libraries->runtime; }

  // The GPU adds up parts, the host the sums of the parts, in their order.
  absl::StatusOr<double> SquaredSum(cuda::CudaStream& stream, ConstFlat x, const float* y) {
    GG_ASSIGN_OR_RETURN(void* const pinned, stream.staging(cuda::kSquaredParts * sizeof(double)));
    double* const sums = static_cast<double*>(pinned);
    GG_RETURN_IF_ERROR(cuda::SquaredSums(stream.raw(), Count(x), x.data(), y, sums));
    GG_RETURN_IF_ERROR(stream.Synchronize());
    double total = 0;
    for (int64_t part = 0; part < cuda::kSquaredParts; ++part) total += sums[part];
    return total;
  }

  const std::shared_ptr<cuda::Shared> shared_;
  const std::unique_ptr<DirectMemory> direct_;
  const std::string uuid_;
  Mutex mutex_;  // one preparation at a time: others would disturb its timing
  const std::unique_ptr<cuda::CudaStream> preparation_ ABSL_PT_GUARDED_BY(mutex_);
  const cuda::Choices choices_;
  cuda::ConvolutionTuner tuner_ ABSL_GUARDED_BY(mutex_);
  const bool capture_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Device>> MakeCudaDevice(
    const DeviceOptions& options, std::shared_ptr<const cuda::Libraries> libraries,
    const cuda::DirectTable& direct, std::string uuid) {
  auto shared = std::make_shared<cuda::Shared>();
  shared->libraries = std::move(libraries);
  GG_ASSIGN_OR_RETURN(auto preparation, cuda::CudaStream::Create(shared));
  GG_ASSIGN_OR_RETURN(auto pages, cuda::MakeGpuPages(shared->libraries, direct));
  return std::make_unique<CudaDevice>(std::move(shared), std::move(preparation), std::move(pages),
                                      std::move(uuid), options);
}

absl::StatusOr<std::unique_ptr<Device>> MakeCudaDevice(const DeviceOptions& options) {
  GG_ASSIGN_OR_RETURN(auto libraries, cuda::OpenLibraries());
  const cuda::DirectTable direct = cuda::LinkedDirectTable(libraries->opened);
  std::string uuid = cuda::UuidOfFirstGpu(*libraries->opened.front());  // of the driver
  return MakeCudaDevice(options, std::move(libraries), direct, std::move(uuid));
}

}  // namespace gg
