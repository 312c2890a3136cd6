// SPDX-License-Identifier: Apache-2.0
//
// What works on single elements, or only moves them.
#include <limits>
#include <utility>

#include "kernels/check/cases.h"
#include "model/ops/elementwise.h"
#include "model/ops/shape_ops.h"

namespace gg::kernel_test {
namespace {

void AddUnaries(std::vector<Case>& cases) {
  using Options = model::UnaryOptions;
  const auto add = [&](const char* name, Options options,
                       CaseInput in = {.shape = {3, 37}, .bound = 4}) {
    cases.push_back({"unary", name, std::make_shared<model::Unary>(options), {std::move(in)}});
  };
  const CaseInput images = {.shape = {2, 17, 3, 5}, .bound = 4};
  const CaseInput positive = {.shape = {3, 37}, .bound = 1, .centre = 1.5f};
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  add("relu", {Options::kRelu});
  add("relu_images", {Options::kRelu}, images);
  add("relu_one", {Options::kRelu}, {.shape = {1, 1}, .bound = 4});
  add("leaky_relu", {Options::kLeakyRelu, 0.1});
  add("leaky_relu_negative", {Options::kLeakyRelu, -0.5});
  add("sigmoid", {Options::kSigmoid});
  add("sigmoid_images", {Options::kSigmoid}, images);
  add("tanh", {Options::kTanh});
  add("gelu", {Options::kGelu});
  add("gelu_tanh", {Options::kGeluTanh});
  add("silu", {Options::kSilu});
  add("hard_sigmoid", {Options::kHardSigmoid, 1.0 / 6, 0.5});
  add("hard_sigmoid_steep", {Options::kHardSigmoid, 0.2, 0.5});
  add("hard_swish", {Options::kHardSwish});
  add("clip", {Options::kClip, -1, 2.5});
  add("clip_above", {Options::kClip, -kInfinity, 0.5});
  add("clip_below", {Options::kClip, -0.25, kInfinity});
  add("erf", {Options::kErf});
  add("exp", {Options::kExp});
  add("sqrt", {Options::kSqrt}, positive);
  add("square", {Options::kPower, 2});
  add("cube", {Options::kPower, 3});
  add("power_real", {Options::kPower, 1.7}, positive);
  add("power_quarters", {Options::kPower, -0.75}, positive);
  add("power_half", {Options::kPower, 2.5}, positive);
  add("reciprocal", {Options::kPower, -1}, {.shape = {3, 37}, .bound = 1, .centre = 2});
  add("power_zero", {Options::kPower, 0});
  add("affine", {Options::kAffine, 1.25, -0.5});
  add("affine_images", {Options::kAffine, -2, 3}, {.shape = {3, 5, 4, 1}, .bound = 4});
}

void AddBinaries(std::vector<Case>& cases) {
  using Options = model::BinaryOptions;
  const struct {
    const char* name;
    model::Shape a, b;
  } shapes[] = {{"same", {2, 3, 4, 5}, {2, 3, 4, 5}},
                {"channels", {3, 5, 4, 3}, {1, 5, 1, 1}},
                {"broadcast_a", {1, 3, 1, 2}, {4, 3, 5, 2}},
                {"broadcast_both", {2, 1, 5}, {1, 3, 1}},
                {"fewer_dimensions", {2, 3, 7}, {7}},
                {"more_dimensions", {4}, {3, 2, 4}},
                {"scalar", {3, 17}, {1, 1}},
                {"one", {1, 1}, {1, 1}}};
  const std::pair<const char*, Options::Kind> kinds[] = {{"add", Options::kAdd},
                                                         {"subtract", Options::kSubtract},
                                                         {"multiply", Options::kMultiply},
                                                         {"divide", Options::kDivide}};
  for (const auto& [name, kind] : kinds) {
    const float centre = kind == Options::kDivide ? 2.5f : 0;
    for (const auto& shape : shapes) {
      cases.push_back({"binary",
                       std::string(name) + "_" + shape.name,
                       std::make_shared<model::Binary>(Options{kind}),
                       {{shape.a, 1, centre}, {shape.b, 1, centre}}});
    }
  }
}

template <typename Op, typename Options>
Case Mover(const char* family, const char* name, Options options,
           std::vector<model::Shape> shapes) {
  Case made{family, name, std::make_shared<Op>(std::move(options)), {}};
  for (model::Shape& shape : shapes) made.inputs.push_back({std::move(shape)});
  return made;
}

}  // namespace

void AddElementwiseCases(std::vector<Case>& cases) {
  AddUnaries(cases);
  AddBinaries(cases);
}

void AddMoverCases(std::vector<Case>& cases) {
  const auto reshape = [&](const char* name, model::Shape in, model::Shape to) {
    cases.push_back(
        Mover<model::Reshape>("reshape", name, model::ReshapeOptions{std::move(to)}, {in}));
  };
  reshape("rows", {2, 3, 4}, {0, 12});
  reshape("rest", {3, 8, 5}, {0, 4, -1, 5});
  reshape("batch", {2, 3, 4}, {6, 4});
  const auto flatten = [&](const char* name, model::Shape in, int64_t axis) {
    cases.push_back(Mover<model::Flatten>("flatten", name, model::FlattenOptions{axis}, {in}));
  };
  flatten("images", {3, 2, 4, 5}, 1);
  flatten("from_two", {2, 3, 4, 5}, 2);
  flatten("one_pixel", {1, 7, 1, 1}, 1);
  const auto transpose = [&](const char* name, model::Shape in, std::vector<int64_t> order) {
    cases.push_back(Mover<model::Transpose>("transpose", name,
                                            model::TransposeOptions{std::move(order)}, {in}));
  };
  transpose("matrix", {3, 7}, {1, 0});
  transpose("channels_last", {2, 3, 4, 5}, {0, 2, 3, 1});
  transpose("heads", {2, 5, 3, 4}, {0, 2, 1, 3});
  transpose("reverse", {2, 3, 4}, {2, 1, 0});
  transpose("as_it_is", {2, 3, 4}, {0, 1, 2});
  transpose("ones", {1, 3, 1, 4}, {2, 3, 0, 1});
  const auto concat = [&](const char* name, int64_t axis, std::vector<model::Shape> in) {
    cases.push_back(
        Mover<model::Concat>("concat", name, model::ConcatOptions{axis}, std::move(in)));
  };
  concat("channels", 1, {{2, 3, 4, 4}, {2, 5, 4, 4}});
  concat("three", 1, {{3, 1, 2, 3}, {3, 2, 2, 3}, {3, 17, 2, 3}});
  concat("last", -1, {{2, 3, 4}, {2, 3, 1}});
  concat("middle", 2, {{1, 2, 3, 4}, {1, 2, 5, 4}});
  concat("single", 1, {{2, 3, 2, 2}});
  concat("batch", 0, {{1, 5}, {2, 5}});
  concat("blocks", 1, {{2, 16, 3, 3}, {2, 32, 3, 3}});
  const auto slice = [&](const char* name, model::Shape in, model::SliceOptions options) {
    cases.push_back(Mover<model::Slice>("slice", name, options, {in}));
  };
  slice("channels", {2, 5, 3, 4}, {.axis = 1, .begin = 1, .end = 4});
  slice("every_second", {3, 2, 9}, {.axis = 2, .begin = 1, .end = 8, .step = 2});
  slice("last", {2, 3, 4}, {.axis = -1, .begin = 2, .end = 3});
  slice("batch", {4, 5}, {.axis = 0, .begin = 1, .end = 3});
  slice("all", {1, 6}, {.axis = 1, .begin = 0, .end = 6});
  const auto pad = [&](const char* name, model::Shape in, model::PadOptions options) {
    cases.push_back(Mover<model::Pad>("pad", name, std::move(options), {in}));
  };
  pad("space", {2, 3, 4, 5}, {.before = {0, 0, 0, 1}, .after = {0, 0, 3, 2}});
  pad("value", {3, 2, 3}, {.before = {0, 1, 2}, .after = {0, 0, 1}, .value = 1.5});
  pad("channels", {2, 8, 3, 3}, {.before = {0, 4, 0, 0}, .after = {0, 4, 0, 0}});
  pad("batch", {1, 4}, {.before = {1, 0}, .after = {0, 0}});
  pad("nothing", {2, 3}, {.before = {0, 0}, .after = {0, 0}});
  const auto expand = [&](const char* name, model::Shape in, model::Shape to) {
    cases.push_back(
        Mover<model::Expand>("expand", name, model::ExpandOptions{std::move(to)}, {in}));
  };
  expand("space", {2, 3, 1, 1}, {0, 0, 4, 5});
  expand("batch", {1, 3, 5}, {4, 3, 0});
  expand("middle", {2, 1, 3}, {0, 7, 0});
  expand("all", {1, 1}, {3, 5});
  expand("nothing", {2, 3}, {0, 0});
  cases.push_back(Mover<model::Expand>("expand", "batch_of_another",
                                       model::ExpandOptions{{-1, 0, 5}}, {{1, 3, 1}, {4, 2}}));
}

}  // namespace gg::kernel_test
