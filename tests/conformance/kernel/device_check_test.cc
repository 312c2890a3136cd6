// SPDX-License-Identifier: Apache-2.0
//
// The comparison behind `ggctl doctor --self-test` names exactly the operators that are wrong.
#include "kernels/check/device_check.h"

#include <cmath>
#include <cstdint>
#include <set>
#include <utility>

#include "core/status.h"
#include "gtest/gtest.h"
#include "kernels/reference/cpu_device.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "model/ops/reductions.h"

namespace gg::kernel_test {
namespace {

// Multiplies the first element of the input's gradient.
class WrongBackward final : public Kernel {
 public:
  WrongBackward(std::unique_ptr<Kernel> right, float factor)
      : right_(std::move(right)), factor_(factor) {
    traits_ = right_->traits();
  }
  absl::Status Forward(Stream& stream, const KernelMemory& memory) override {
    return right_->Forward(stream, memory);
  }
  absl::Status Backward(Stream& stream, const KernelMemory& memory) override {
    GG_RETURN_IF_ERROR(right_->Backward(stream, memory));
    *static_cast<float*>(memory.input_gradients[0]) *= factor_;
    return absl::OkStatus();
  }

 private:
  const std::unique_ptr<Kernel> right_;
  const float factor_;
};

// Counts on 16-byte loads of its first parameter, as a GPU's library may.
class NeedsAlignment final : public Kernel {
 public:
  explicit NeedsAlignment(std::unique_ptr<Kernel> right) : right_(std::move(right)) {
    traits_ = right_->traits();
  }
  absl::Status Forward(Stream& stream, const KernelMemory& memory) override {
    if (!memory.parameters.empty() &&
        reinterpret_cast<uintptr_t>(memory.parameters[0].data()) % 16 != 0) {
      return absl::InternalError("misaligned address");
    }
    return right_->Forward(stream, memory);
  }
  absl::Status Backward(Stream& stream, const KernelMemory& memory) override {
    return right_->Backward(stream, memory);
  }

 private:
  const std::unique_ptr<Kernel> right_;
};

class FaultyDevice final : public CpuDevice {
 public:
  absl::string_view name() const override { return "faulty"; }

  absl::StatusOr<std::unique_ptr<Kernel>> Prepare(const KernelRequest& request) override {
    if (dynamic_cast<const model::Lrn*>(request.op)) return absl::InternalError("launch failed");
    GG_ASSIGN_OR_RETURN(auto kernel, CpuDevice::Prepare(request));
    if (dynamic_cast<const model::Pool*>(request.op)) {
      return std::make_unique<WrongBackward>(std::move(kernel), 1.001f);
    }
    if (dynamic_cast<const model::Softmax*>(request.op)) {
      return std::make_unique<WrongBackward>(std::move(kernel), NAN);
    }
    if (dynamic_cast<const model::LayerNorm*>(request.op)) {
      return std::make_unique<NeedsAlignment>(std::move(kernel));
    }
    return kernel;
  }
  // Forgets the last element.
  absl::Status Adam(Stream& stream, const AdamParams& params, ConstFlat g, Flat m, Flat v,
                    Flat w) override {
    const size_t n = g.size() - 1;
    return CpuDevice::Adam(stream, params, g.first(n), m.first(n), v.first(n), w.first(n));
  }
};

TEST(DeviceCheckTest, NamesExactlyTheOperatorsThatAreWrong) {
  FaultyDevice device;
  const auto results = CheckDevice(device, DataType::kFloat32, false, [](const std::string&) {});
  std::set<std::string> failed;
  for (const auto& [name, result] : results) {
    if (!result.failures.empty()) failed.insert(name);
  }
  ASSERT_EQ(failed, (std::set<std::string>{"adam", "layer_norm", "lrn", "pool", "softmax"}));
  EXPECT_TRUE(results.at("layer_norm").failures.front().ends_with("misaligned address"));
  EXPECT_EQ(results.at("lrn").failures.front(), "five: launch failed");
  // Relative to the largest element, which need not be the wrong one.
  EXPECT_GT(results.at("pool").error, results.at("pool").tolerance);
  EXPECT_LT(results.at("pool").error, 1.001e-3);
  EXPECT_TRUE(results.at("pool").worst.ends_with("tensor dx0")) << results.at("pool").worst;
  EXPECT_TRUE(std::isinf(results.at("softmax").error));
}

}  // namespace
}  // namespace gg::kernel_test
