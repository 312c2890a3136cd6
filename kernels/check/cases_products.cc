// SPDX-License-Identifier: Apache-2.0
#include <utility>

#include "kernels/check/cases.h"
#include "kernels/check/fill.h"
#include "model/ops/convolution.h"
#include "model/ops/linear.h"
#include "model/ops/tensors.h"
#include "model/ops/window.h"

namespace gg::kernel_test {
namespace {

using model::Square;
using model::Window;

void AddConvolutions(std::vector<Case>& cases) {
  const auto add = [&](const char* name, model::Shape in, model::ConvolutionOptions options) {
    cases.push_back(
        {"convolution", name, std::make_shared<model::Convolution>(options), {{std::move(in)}}});
  };
  add("plain", {2, 3, 7, 6}, {.out_channels = 4, .window = Square(3)});
  add("one_by_one", {3, 5, 4, 4}, {.out_channels = 6});
  add("one_channel", {1, 1, 12, 12}, {.out_channels = 20, .window = Square(5)});
  add("one_pixel", {1, 8, 1, 1}, {.out_channels = 4});
  add("sliver", {1, 2, 1, 9}, {.out_channels = 3, .window = {.kernel = {1, 3}}});
  add("stride_pad", {3, 4, 9, 7},
      {.out_channels = 5, .window = {.kernel = {3, 2}, .stride = {2, 1}, .pad = {1, 2, 1, 2}}});
  add("stride_over_kernel", {2, 3, 10, 11}, {.out_channels = 4, .window = Square(1, 3)});
  add("asymmetric_pad", {2, 3, 8, 9},
      {.out_channels = 4, .window = {.kernel = {3, 3}, .stride = {2, 2}, .pad = {0, 1, 2, 1}}});
  add("pad_over_kernel", {1, 3, 4, 5}, {.out_channels = 2, .window = Square(1, 1, 2)});
  add("pad_over_image", {1, 1, 2, 2}, {.out_channels = 2, .window = Square(5, 1, 3)});
  add("dilation", {1, 2, 11, 10},
      {.out_channels = 3, .window = {.kernel = {3, 3}, .dilation = {2, 3}}});
  add("dilation_stride_pad", {2, 3, 10, 9},
      {.out_channels = 4,
       .window = {.kernel = {3, 2}, .stride = {1, 2}, .dilation = {2, 2}, .pad = {2, 1, 2, 1}}});
  add("groups", {2, 6, 7, 7}, {.out_channels = 4, .window = Square(3, 1, 1), .groups = 2});
  add("groups_one_by_one", {3, 12, 5, 4}, {.out_channels = 9, .groups = 3});
  add("depthwise", {3, 5, 6, 8}, {.out_channels = 5, .window = Square(3, 2, 1), .groups = 5});
  add("depthwise_twice", {1, 4, 7, 7}, {.out_channels = 8, .window = Square(3), .groups = 4});
  add("no_bias", {2, 4, 6, 6}, {.out_channels = 8, .window = Square(3, 1, 1), .bias = false});
  add("whole_image", {2, 3, 5, 5}, {.out_channels = 7, .window = Square(5)});
  add("long_kernel", {2, 4, 6, 11},
      {.out_channels = 5, .window = {.kernel = {1, 7}, .pad = {0, 3, 0, 3}}});
  add("sixteen", {2, 16, 8, 8}, {.out_channels = 32, .window = Square(3, 1, 1)});
  add("seventeen", {2, 17, 9, 9}, {.out_channels = 33, .window = Square(3, 1, 1)});
  add("thirty_two", {3, 32, 14, 14}, {.out_channels = 32, .window = Square(3, 1, 1)});
  add("stem", {1, 3, 33, 35}, {.out_channels = 16, .window = Square(7, 2, 3)});
  add("wide_image", {1, 2, 3, 300}, {.out_channels = 3, .window = Square(3, 1, 1)});
  // Batches of whole vectors of samples.
  add("batch", {64, 2, 8, 8}, {.out_channels = 4, .window = Square(3)});
  add("batch_pad", {32, 3, 9, 11},
      {.out_channels = 5, .window = {.kernel = {5, 3}, .pad = {2, 1, 2, 1}}});
  add("batch_pad_unequal", {16, 2, 5, 19},
      {.out_channels = 7, .window = {.kernel = {2, 4}, .pad = {1, 4, 1, 4}}});
  add("batch_pad_over_image", {16, 1, 2, 2}, {.out_channels = 2, .window = Square(5, 1, 4)});
  add("batch_one_pixel", {16, 1, 1, 1}, {.out_channels = 1});
}

void AddLinears(std::vector<Case>& cases) {
  const auto add = [&](const char* name, model::Shape in, int64_t out, bool bias = true) {
    cases.push_back(
        {"linear",
         name,
         std::make_shared<model::Linear>(model::LinearOptions{.out_features = out, .bias = bias}),
         {{std::move(in)}}});
  };
  add("plain", {6, 37}, 11);
  add("one", {1, 1}, 1);
  add("batch_of_one", {1, 64}, 10);
  add("no_bias", {3, 16}, 16, false);
  add("leading_dimensions", {3, 2, 5, 7}, 4);
  add("wide", {2, 100}, 130);
  add("one_feature", {5, 9}, 1);
  add("odd", {17, 33}, 31);
  add("batch", {64, 200}, 100);
}

void AddMatMuls(std::vector<Case>& cases) {
  const auto add = [&](const char* name, model::Shape a, model::Shape b,
                       model::MatMulOptions options = {}) {
    cases.push_back({"matmul",
                     name,
                     std::make_shared<model::MatMul>(options),
                     {{std::move(a)}, {std::move(b)}}});
  };
  const model::MatMulOptions of_a = {.transpose_a = true}, of_b = {.transpose_b = true};
  add("plain", {2, 3, 4}, {2, 4, 5});
  add("matrices", {3, 7}, {7, 2});
  add("transpose_a", {2, 4, 3}, {2, 4, 5}, of_a);
  add("transpose_b", {2, 3, 4}, {2, 5, 4}, of_b);
  add("transpose_both", {3, 4, 3}, {3, 5, 4}, {.transpose_a = true, .transpose_b = true});
  add("broadcast_a", {4, 5}, {3, 5, 2});
  add("broadcast_b", {2, 3, 4, 5}, {5, 6});
  add("broadcast_both", {2, 1, 3, 4}, {1, 5, 4, 2});
  add("broadcast_transposed", {2, 3, 4, 5}, {3, 6, 5}, of_b);
  add("attention", {2, 3, 9, 8}, {2, 3, 9, 8}, of_b);
  add("attention_values", {2, 3, 9, 9}, {2, 3, 9, 8});
  add("attention_wide", {3, 4, 50, 32}, {3, 4, 50, 32}, of_b);
  add("attention_wide_values", {3, 4, 50, 50}, {3, 4, 50, 32});
  add("attention_shared_keys", {2, 4, 17, 16}, {2, 1, 17, 16}, of_b);
  add("attention_shared_values", {2, 4, 17, 17}, {2, 1, 17, 16});
  add("broadcast_b_of_transposed", {2, 3, 5, 4}, {5, 6}, of_a);
  add("broadcast_a_transposed", {3, 1, 5, 4}, {3, 2, 6, 5},
      {.transpose_a = true, .transpose_b = true});
  add("vectors", {2, 1, 17}, {2, 17, 1});
  add("outer", {1, 6, 1}, {1, 1, 5});
}

void AddSources(std::vector<Case>& cases) {
  const auto embedding = [&](const char* name, model::Shape in, int64_t count, int64_t width) {
    cases.push_back({"embedding",
                     name,
                     std::make_shared<model::Embedding>(
                         model::EmbeddingOptions{.count = count, .width = width}),
                     {{.shape = std::move(in), .whole_below = count}}});
  };
  embedding("plain", {3, 5}, 7, 4);
  embedding("one_row", {2, 3}, 1, 5);
  embedding("width_one", {1, 2, 3}, 11, 1);
  const auto parameter = [&](const char* name, model::Shape shape) {
    cases.push_back({"parameter",
                     name,
                     std::make_shared<model::ParameterValue>(
                         model::ParameterValueOptions{.shape = std::move(shape), .initial = {}}),
                     {}});
  };
  parameter("plain", {1, 3, 4});
  parameter("one", {1});
  cases.push_back({"constant",
                   "plain",
                   std::make_shared<model::Constant>(model::ConstantOptions{
                       .shape = {1, 5, 3}, .values = Filled("constant", 15)}),
                   {}});
}

}  // namespace

void AddProductCases(std::vector<Case>& cases) {
  AddConvolutions(cases);
  AddLinears(cases);
  AddMatMuls(cases);
  AddSources(cases);
}

}  // namespace gg::kernel_test
