// SPDX-License-Identifier: Apache-2.0
//
// What works on windows, rows and channels: pooling, normalisation, softmax, reductions.
#include <utility>

#include "kernels/check/cases.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "model/ops/reductions.h"
#include "model/ops/window.h"

namespace gg::kernel_test {

using model::Square;
using model::Window;

void AddPoolCases(std::vector<Case>& cases) {
  using Options = model::PoolOptions;
  const auto add = [&](const char* name, model::Shape in, Options options, float centre = 0) {
    cases.push_back(
        {"pool", name, std::make_shared<model::Pool>(options), {{std::move(in), 1, centre}}});
  };
  const auto ceil = [](Window window) {
    window.ceil_mode = true;
    return window;
  };
  const auto maximum = [](Window window) {
    return Options{.kind = Options::kMax, .window = window};
  };
  const auto average = [](Window window, bool include_pad = false) {
    return Options{.kind = Options::kAverage, .window = window, .count_include_pad = include_pad};
  };
  const Window unequal = {.kernel = {3, 2}, .stride = {2, 3}, .pad = {1, 0, 1, 0}};
  const Window right_bottom = {.kernel = {3, 3}, .stride = {2, 2}, .pad = {0, 0, 1, 1}};
  add("max", {2, 5, 8, 9}, maximum(Square(2, 2)));
  add("max_overlapping", {1, 3, 6, 7}, maximum(Square(3)));
  add("max_rectangle", {3, 2, 7, 8}, maximum({.kernel = {2, 3}, .stride = {1, 2}}));
  add("max_ceil", {2, 3, 10, 8}, maximum(ceil(Square(3, 2))));
  add("max_pad", {2, 3, 9, 9}, maximum(Square(3, 2, 1)));
  add("max_pad_ceil", {3, 4, 8, 7}, maximum(ceil(Square(3, 2, 1))));
  add("max_asymmetric_pad", {2, 3, 8, 8}, maximum(right_bottom));
  add("max_dilation", {2, 3, 9, 10},
      maximum({.kernel = {2, 2}, .stride = {2, 2}, .dilation = {2, 3}, .pad = {1, 1, 1, 1}}));
  add("max_seventeen", {2, 17, 7, 7}, maximum(Square(3, 2, 1)));
  add("max_one_pixel", {1, 3, 1, 1}, maximum(Square(1)));
  add("max_negative", {2, 3, 5, 5}, maximum(Square(3, 2, 1)), -2);
  add("max_stride_over_kernel_ceil", {1, 2, 5, 5}, maximum(ceil(Square(2, 3, 1))));
  add("max_unequal_ceil", {2, 3, 10, 7}, maximum(ceil(unequal)));
  add("max_global", {2, 3, 5, 7}, {.kind = Options::kMax, .global = true});
  add("average", {2, 5, 8, 9}, average(Square(2, 2)));
  add("average_overlapping", {3, 3, 6, 7}, average(Square(3)));
  add("average_ceil", {2, 3, 10, 8}, average(ceil(Square(3, 2))));
  add("average_pad", {2, 3, 9, 9}, average(Square(3, 2, 1)));
  add("average_pad_ceil", {1, 3, 8, 7},
      average(ceil({.kernel = {3, 2}, .stride = {2, 2}, .pad = {1, 0, 1, 0}})));
  add("average_stride_over_kernel_ceil", {1, 2, 5, 5}, average(ceil(Square(2, 3, 1))));
  add("average_unequal_ceil", {2, 3, 10, 7}, average(ceil(unequal)));
  add("average_include_pad", {2, 3, 9, 9}, average(Square(3, 2, 1), true));
  add("average_include_pad_ceil", {2, 3, 8, 10}, average(ceil(Square(3, 2, 1)), true));
  add("average_asymmetric_pad", {2, 3, 8, 8}, average(right_bottom));
  add("average_asymmetric_include_pad", {2, 3, 8, 8}, average(right_bottom, true));
  add("average_seventeen", {2, 17, 7, 7}, average(Square(3, 2, 1)));
  add("average_global", {2, 3, 5, 7}, {.kind = Options::kAverage, .global = true});
  add("average_global_one_pixel", {1, 4, 1, 1}, {.kind = Options::kAverage, .global = true});
}

namespace {

void AddBatchNorms(std::vector<Case>& cases) {
  const auto add = [&](const char* name, CaseInput in, model::BatchNormOptions options = {}) {
    cases.push_back(
        {"batch_norm", name, std::make_shared<model::BatchNorm>(options), {std::move(in)}});
  };
  add("images", {{4, 5, 6, 7}, 2});
  add("vectors", {{9, 11}, 2});
  add("sequences", {{3, 4, 5}});
  add("one_channel", {{3, 1, 4, 4}});
  add("one_sample", {{1, 6, 5, 5}});
  add("seventeen", {{2, 17, 3, 3}});
  add("epsilon_momentum", {{3, 4, 3, 2}}, {.epsilon = 0.01, .momentum = 0.3});
  add("momentum_zero", {{4, 3, 5}}, {.epsilon = 0.5, .momentum = 0});
  add("momentum_one", {{4, 3, 5}}, {.epsilon = 0.5, .momentum = 1});
  add("two_values", {{2, 1}});
  add("batch", {{64, 30}});
  add("batch_of_images", {{16, 20, 12, 12}});
  add("far_from_zero", {{3, 3, 4, 4}, 0.5f, 30});
}

void AddLayerNorms(std::vector<Case>& cases) {
  const auto add = [&](const char* name, CaseInput in, model::LayerNormOptions options) {
    cases.push_back(
        {"layer_norm", name, std::make_shared<model::LayerNorm>(options), {std::move(in)}});
  };
  add("last", {{2, 3, 8}}, {});
  add("two_dimensions", {{3, 3, 4, 5}}, {.dimensions = 2});
  add("vectors", {{1, 17}, 3}, {});
  add("no_parameters", {{3, 2, 9}}, {.affine = false});
  add("epsilon", {{2, 5, 4}}, {.dimensions = 2, .epsilon = 0.1});
  add("far_from_zero", {{2, 3, 16}, 0.5f, 30}, {});
}

void AddLrns(std::vector<Case>& cases) {
  const auto add = [&](const char* name, CaseInput in, model::LrnOptions options) {
    cases.push_back({"lrn", name, std::make_shared<model::Lrn>(options), {std::move(in)}});
  };
  add("five", {{2, 7, 4, 3}}, {.size = 5, .alpha = 0.5});
  add("three", {{3, 8, 2, 2}, 2}, {.size = 3, .alpha = 1, .beta = 0.5, .bias = 2});
  add("even_size", {{2, 6, 3, 3}}, {.size = 4, .alpha = 0.9});
  add("wider_than_channels", {{1, 3, 4, 4}}, {.size = 9, .alpha = 0.7});
  add("alexnet", {{2, 17, 5, 5}, 20}, {.size = 5, .alpha = 1e-4, .beta = 0.75, .bias = 2});
  add("one_channel", {{1, 1, 3, 3}}, {.size = 1, .alpha = 1, .beta = 1});
}

}  // namespace

void AddNormalizationCases(std::vector<Case>& cases) {
  AddBatchNorms(cases);
  AddLayerNorms(cases);
  AddLrns(cases);
}

void AddRowCases(std::vector<Case>& cases) {
  const auto softmax = [&](const char* name, CaseInput in, int64_t axis, bool log = false) {
    cases.push_back(
        {"softmax",
         name,
         std::make_shared<model::Softmax>(model::SoftmaxOptions{.axis = axis, .log = log}),
         {std::move(in)}});
  };
  softmax("rows", {{3, 10}, 4}, 1);
  softmax("last", {{2, 3, 9}}, -1);
  softmax("channels", {{2, 5, 3, 4}}, 1);
  softmax("middle", {{3, 2, 7, 2}, 4}, 2);
  softmax("large", {{3, 12}, 90}, 1);
  softmax("one_class", {{2, 1}}, 1);
  softmax("log_rows", {{3, 10}, 4}, 1, true);
  softmax("log_channels", {{1, 5, 3, 4}}, 1, true);
  softmax("log_large", {{3, 12}, 90}, 1, true);

  using Options = model::ReduceOptions;
  const auto reduce = [&](const char* name, model::Shape in, Options options) {
    cases.push_back(
        {"reduce", name, std::make_shared<model::Reduce>(std::move(options)), {{std::move(in)}}});
  };
  reduce("mean_space", {2, 3, 4, 5}, {.axes = {2, 3}});
  reduce("mean_space_dropped", {3, 3, 4, 5}, {.axes = {-1, -2}, .keep = false});
  reduce("mean_last", {3, 2, 17}, {.axes = {2}});
  reduce("mean_all", {2, 3, 4}, {.axes = {1, 2}, .keep = false});
  reduce("sum_channels", {2, 7, 3, 3}, {.kind = Options::kSum, .axes = {1}});
  reduce("sum_outer", {2, 3, 4, 5}, {.kind = Options::kSum, .axes = {1, 3}, .keep = false});
  reduce("sum_one", {1, 1, 1}, {.kind = Options::kSum, .axes = {1}});
}

}  // namespace gg::kernel_test
