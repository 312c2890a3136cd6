// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/vector_cases.h"

#include <iterator>
#include <limits>
#include <memory>

#include "core/status.h"
#include "kernels/check/fill.h"
#include "kernels/loss_scale.h"
#include "kernels/reference/reference_device.h"

namespace gg::kernel_test {
namespace {

constexpr size_t kVectorSize = 300007;  // many blocks of threads, and a remainder
constexpr const char* kOperandNames[] = {"g", "m", "v", "w", "r", "result", "loss scale"};
constexpr size_t kVectors = 5;

absl::StatusOr<double> NoResult(const absl::Status& status) {
  GG_RETURN_IF_ERROR(status);
  return 0.0;
}

// In the order of kOperandNames.
absl::StatusOr<std::vector<Tensor>> RunVectors(Device& device, const VectorCase& c) {
  std::vector<Tensor> host;
  LossScale scale = {.scale = 4};
  std::vector<std::unique_ptr<Buffer>> buffers;
  constexpr size_t kBytes = kVectorSize * sizeof(float);
  for (size_t i = 0; i < kVectors; ++i) {
    host.push_back(Filled(kOperandNames[i], kVectorSize, 1, i == 2 ? 1.5f : 0));
    GG_ASSIGN_OR_RETURN(buffers.emplace_back(), device.Allocate(kBytes));
  }
  GG_ASSIGN_OR_RETURN(const auto scale_there, device.Allocate(sizeof(scale)));
  GG_ASSIGN_OR_RETURN(const auto stream, device.MakeStream());
  for (size_t i = 0; i < kVectors; ++i) {
    GG_RETURN_IF_ERROR(device.CopyBytes(*stream, host[i].data(), buffers[i]->data(), kBytes));
  }
  GG_RETURN_IF_ERROR(device.CopyBytes(*stream, &scale, scale_there->data(), sizeof(scale)));
  const auto at = [&](size_t i) { return buffers[i]->floats().subspan(0, kVectorSize); };
  GG_ASSIGN_OR_RETURN(const double result, c.run(device, *stream,
                                                 {at(0), at(1), at(2), at(3), at(4),
                                                  static_cast<LossScale*>(scale_there->data())}));
  for (size_t i = 0; i < kVectors; ++i) {
    GG_RETURN_IF_ERROR(device.CopyBytes(*stream, buffers[i]->data(), host[i].data(), kBytes));
  }
  GG_RETURN_IF_ERROR(device.CopyBytes(*stream, scale_there->data(), &scale, sizeof(scale)));
  GG_RETURN_IF_ERROR(stream->Synchronize());
  host.push_back({static_cast<float>(result)});
  host.push_back(
      {scale.scale, static_cast<float>(scale.good_steps), static_cast<float>(scale.lost_steps)});
  return host;
}

VectorCase SgdCase(const char* name, SgdParams params) {
  return {"sgd", name, [params](Device& d, Stream& s, const Operands& o) {
            return NoResult(d.SgdMomentum(s, params, o.g, o.m, o.w));
          }};
}

VectorCase AdamCase(const char* name, bool decoupled, bool direction) {
  const AdamParams params = {.learning_rate = 0.5,
                             .beta1 = 0.9,
                             .beta2 = 0.99,
                             .epsilon = 1e-8,
                             .weight_decay = 0.1,
                             .step = 3,
                             .decoupled_decay = decoupled,
                             .workers = decoupled ? 4.0 : 1.0};
  return {"adam", name, [=](Device& d, Stream& s, const Operands& o) {
            return NoResult(direction ? d.AdamDirection(s, params, o.g, o.w, o.m, o.v, o.r)
                                      : d.Adam(s, params, o.g, o.m, o.v, o.w));
          }};
}

VectorCase LossScaleCase(const char* name, float last_gradient) {
  return {"loss scale", name,
          [=](Device& d, Stream& s, const Operands& o) -> absl::StatusOr<double> {
            GG_RETURN_IF_ERROR(d.Fill(s, last_gradient, o.g.last(1)));
            GG_RETURN_IF_ERROR(d.Unscale(s, o.scale, o.g));
            GG_RETURN_IF_ERROR(d.AnyNonZero(s, o.g, o.r.data()));
            return NoResult(d.NextLossScale(s, {.interval = 1}, o.scale));
          }};
}

}  // namespace

std::vector<VectorCase> VectorCases() {
  using O = const Operands&;
  return {
      {"vector", "copy", [](Device& d, Stream& s, O o) { return NoResult(d.Copy(s, o.g, o.w)); }},
      {"vector", "fill", [](Device& d, Stream& s, O o) { return NoResult(d.Fill(s, 0.3f, o.w)); }},
      {"vector", "axpby",
       [](Device& d, Stream& s, O o) { return NoResult(d.Axpby(s, 0.3f, o.g, 0.6f, o.w)); }},
      {"vector", "add_difference",
       [](Device& d, Stream& s, O o) { return NoResult(d.AddDifference(s, 0.3f, o.g, o.m, o.w)); }},
      {"vector", "clamp",
       [](Device& d, Stream& s, O o) { return NoResult(d.Clamp(s, 0.5f, o.w)); }},
      {"norm", "squared_norm", [](Device& d, Stream& s, O o) { return d.SquaredNorm(s, o.g); }},
      {"norm", "squared_distance",
       [](Device& d, Stream& s, O o) { return d.SquaredDistance(s, o.g, o.w); }},
      SgdCase("caffe", {0.5f, 0.9f, 0.1f}),
      SgdCase("pytorch_nesterov", {0.5f, 0.9f, 0.1f, true, false}),
      AdamCase("adam", false, false),
      AdamCase("adamw", true, false),
      AdamCase("direction", true, true),
      LossScaleCase("growth", 1),
      LossScaleCase("overflow", std::numeric_limits<float>::infinity())};
}

absl::StatusOr<std::vector<TensorError>> CompareVectors(Device& device, const VectorCase& c) {
  GG_ASSIGN_OR_RETURN(const std::vector<Tensor> got, RunVectors(device, c));
  GG_ASSIGN_OR_RETURN(const std::vector<Tensor> want, RunVectors(*MakeReferenceDevice(), c));
  std::vector<TensorError> errors;
  for (size_t i = 0; i < std::size(kOperandNames); ++i) {
    errors.push_back({kOperandNames[i], ErrorAgainst(want[i], got[i])});
  }
  return errors;
}

}  // namespace gg::kernel_test
