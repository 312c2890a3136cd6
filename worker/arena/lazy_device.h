// SPDX-License-Identifier: Apache-2.0
//
// A host device for an arena that mirrors values which live elsewhere, such as a script's on a GPU.
// Each vector operation first has the owner of the values bring its operands up to date, so only
// what an algorithm uses is copied. Code that reads such memory itself calls MakeCurrent.
// Thread-safety: as the inner device. Only the job thread may name mirrored memory.
#ifndef GOSSIPGRAD_WORKER_ARENA_LAZY_DEVICE_H_
#define GOSSIPGRAD_WORKER_ARENA_LAZY_DEVICE_H_

#include <functional>
#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

#include "core/status.h"
#include "kernels/device.h"
#include "kernels/kernel.h"

namespace gg {

// Where mirrored values live. An error is that of the operation that needs them.
class MirrorSource {
 public:
  virtual ~MirrorSource() = default;
  // `writes`: it must take the values back.
  virtual absl::Status Fetch(ConstFlat values, bool writes) = 0;
  // Takes back what was written, and frees the mirror's memory.
  virtual absl::Status Evict() = 0;
  virtual absl::StatusOr<bool> WeightsAreFinite() = 0;
};

class LazyDevice : public Device {
 public:
  // `inner` uses host memory, and must outlive this.
  explicit LazyDevice(Device& inner) : inner_(inner) {}

  // Once, before training. `source` must outlive the use of `regions`.
  void Mirror(std::vector<ConstFlat> regions, MirrorSource& source) {
    regions_ = std::move(regions);
    source_ = &source;
  }
  void EndMirror() {
    regions_.clear();
    source_ = nullptr;
  }
  MirrorSource* source() const { return source_; }  // null: nothing is mirrored
  absl::Status Use(std::initializer_list<ConstFlat> read, ConstFlat written = {}) {
    for (const ConstFlat values : read) {
      if (IsMirrored(values)) GG_RETURN_IF_ERROR(source_->Fetch(values, false));
    }
    return IsMirrored(written) ? source_->Fetch(written, true) : absl::OkStatus();
  }

  absl::string_view name() const override { return inner_.name(); }
  int compute_threads() const override { return inner_.compute_threads(); }
  absl::StatusOr<std::unique_ptr<Buffer>> Allocate(size_t bytes) override {
    return inner_.Allocate(bytes);
  }
  absl::StatusOr<std::unique_ptr<Stream>> MakeStream() override { return inner_.MakeStream(); }

  absl::Status CopyBytes(Stream& stream, const void* from, void* to, size_t bytes) override {
    const auto floats = [bytes](const void* at) {
      return ConstFlat(static_cast<const float*>(at), bytes / sizeof(float));
    };
    GG_RETURN_IF_ERROR(Use({floats(from)}, floats(to)));
    return inner_.CopyBytes(stream, from, to, bytes);
  }
  absl::Status Copy(Stream& stream, ConstFlat x, Flat y) override {
    GG_RETURN_IF_ERROR(Use({x}, y));
    return inner_.Copy(stream, x, y);
  }
  absl::Status Fill(Stream& stream, float a, Flat y) override {
    GG_RETURN_IF_ERROR(Use({}, y));
    return inner_.Fill(stream, a, y);
  }
  absl::Status Axpby(Stream& stream, float a, ConstFlat x, float b, Flat y) override {
    GG_RETURN_IF_ERROR(Use({x}, y));
    return inner_.Axpby(stream, a, x, b, y);
  }
  absl::Status AddDifference(Stream& stream, float a, ConstFlat x, ConstFlat s, Flat y) override {
    GG_RETURN_IF_ERROR(Use({x, s}, y));
    return inner_.AddDifference(stream, a, x, s, y);
  }
  absl::Status Clamp(Stream& stream, float limit, Flat y) override {
    GG_RETURN_IF_ERROR(Use({}, y));
    return inner_.Clamp(stream, limit, y);
  }
  absl::StatusOr<double> SquaredDistance(Stream& stream, ConstFlat x, ConstFlat y) override {
    GG_RETURN_IF_ERROR(Use({x, y}));
    return inner_.SquaredDistance(stream, x, y);
  }
  absl::StatusOr<double> SquaredNorm(Stream& stream, ConstFlat x) override {
    GG_RETURN_IF_ERROR(Use({x}));
    return inner_.SquaredNorm(stream, x);
  }

  // The owner of the values trains them.
  absl::Status SgdMomentum(Stream&, const SgdParams&, ConstFlat, Flat, Flat) override {
    return OnlyMixes();
  }
  absl::Status Adam(Stream&, const AdamParams&, ConstFlat, Flat, Flat, Flat) override {
    return OnlyMixes();
  }
  absl::Status AdamDirection(Stream&, const AdamParams&, ConstFlat, ConstFlat, Flat, Flat,
                             Flat) override {
    return OnlyMixes();
  }
  absl::Status AnyNonZero(Stream&, ConstFlat, float*) override { return OnlyMixes(); }
  absl::Status Unscale(Stream&, LossScale*, Flat) override { return OnlyMixes(); }
  absl::Status NextLossScale(Stream&, const LossScaleRule&, LossScale*) override {
    return OnlyMixes();
  }
  absl::StatusOr<std::unique_ptr<Kernel>> Prepare(const KernelRequest&) override {
    return OnlyMixes();
  }
  bool CanFuse(const model::Op&, const model::Op&) const override { return false; }
  bool Supports(DataType precision) const override { return inner_.Supports(precision); }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareReorder(const TensorDesc&,
                                                             const TensorDesc&) override {
    return OnlyMixes();
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareAccumulate(const TensorDesc&,
                                                                const TensorDesc&) override {
    return OnlyMixes();
  }
  absl::StatusOr<std::unique_ptr<LossKernel>> PrepareLoss(const LossRequest&) override {
    return OnlyMixes();
  }

 private:
  static absl::Status OnlyMixes() {
    return absl::FailedPreconditionError("the worker of a script only mixes vectors");
  }
  bool IsMirrored(ConstFlat values) const {
    for (const ConstFlat region : regions_) {
      if (std::less_equal()(region.begin(), values.begin()) &&
          std::less()(values.begin(), region.end()))
        return !values.empty();
    }
    return false;
  }

  Device& inner_;
  std::vector<ConstFlat> regions_;
  MirrorSource* source_ = nullptr;
};

// Of the pieces in which a pass goes through a large mirrored model.
inline constexpr size_t kMirrorPieceFloats = 1 << 22;

// Null if `device` mirrors nothing.
inline MirrorSource* MirrorSourceOf(Device& device) {
  const auto* const lazy = dynamic_cast<LazyDevice*>(&device);
  return lazy == nullptr ? nullptr : lazy->source();
}

// Before the host itself reads or writes memory of `device`.
inline absl::Status MakeCurrent(Device& device, ConstFlat read, ConstFlat written = {}) {
  auto* const lazy = dynamic_cast<LazyDevice*>(&device);
  return lazy == nullptr ? absl::OkStatus() : lazy->Use({read}, written);
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ARENA_LAZY_DEVICE_H_
