// SPDX-License-Identifier: Apache-2.0
#include "core/spec/transforms.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace gg {
namespace {

// The first crop that is set; empty if none is.
std::vector<int64_t> CropOf(const TransformSpec& t) {
  if (!t.random_resized_crop.empty()) return t.random_resized_crop;
  return t.random_crop.empty() ? t.center_crop : t.random_crop;
}

void FillImageNet(TransformSpec& t) {
  std::vector<int64_t> crop = CropOf(t);
  if (crop.empty()) crop = {224};
  if (t.random_resized_crop.empty() && t.random_crop.empty()) t.random_resized_crop = crop;
  if (t.center_crop.empty()) t.center_crop = crop;
  if (!t.resize.empty()) return;
  // A square crop keeps the aspect ratio, however it is written.
  if (crop.size() == 2 && crop[0] == crop[1]) crop.pop_back();
  for (const int64_t side : crop) {
    t.resize.push_back(std::llround(
        std::clamp(static_cast<double>(side) * 256 / 224, 1.0, double{kMaxTransformSide})));
  }
}

void FillCifar(TransformSpec& t) {
  if (!t.random_resized_crop.empty()) return;
  if (t.random_crop.empty()) t.random_crop = t.center_crop;
  if (t.random_crop.empty()) t.random_crop = {32};
  if (t.padding.empty()) t.padding = {4};
}

void FillStatistics(std::vector<double> mean, std::vector<double> stddev, DataSpec& data) {
  if (data.transform.grayscale) {
    mean = {std::accumulate(mean.begin(), mean.end(), 0.0) / 3};
    stddev = {std::accumulate(stddev.begin(), stddev.end(), 0.0) / 3};
  }
  const DataSpec defaults;
  if (data.mean == defaults.mean) data.mean = std::move(mean);
  if (data.stddev == defaults.stddev) data.stddev = std::move(stddev);
}

}  // namespace

DataSpec WithPreset(DataSpec data) {
  TransformSpec& t = data.transform;
  if (t.preset == "imagenet") {
    FillImageNet(t);
    FillStatistics({0.485, 0.456, 0.406}, {0.229, 0.224, 0.225}, data);
  } else if (t.preset == "cifar") {
    FillCifar(t);
    FillStatistics({0.4914, 0.4822, 0.4465}, {0.2470, 0.2435, 0.2616}, data);
  }
  if (t.flip == "auto") t.flip = t.preset == "none" ? "none" : "horizontal";
  t.preset = "none";
  return data;
}

std::vector<int64_t> TransformedShape(const DataSpec& data, std::vector<int64_t> shape) {
  const TransformSpec t = WithPreset(data).transform;
  if (t.grayscale) shape[0] = 1;
  std::vector<int64_t> size = CropOf(t);
  if (size.empty()) size = t.resize;
  if (size.empty()) return shape;
  return {shape[0], size.front(), size.back()};
}

}  // namespace gg
