// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/transform.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

ImageSize SizeOfField(const std::vector<int64_t>& field) {
  return {field.back(), field.front()};
}

// Python's round: halves go to the even neighbour.
int64_t RoundHalfEven(double value) {
  return std::llrint(value);
}

double UniformIn(double low, double high, Rng& rng) {
  return low + (high - low) * rng.Uniform();
}

int64_t UpTo(int64_t most, Rng& rng) {
  return static_cast<int64_t>(rng.Below(static_cast<uint64_t>(most) + 1));
}

// The smallest size of the image's proportions that covers `target`. For a square, this is
// torchvision's Resize with one value.
ImageSize Covering(ImageSize image, ImageSize target) {
  if (image.width * target.height <= image.height * target.width) {
    return {target.width, target.width * image.height / image.width};
  }
  return {target.height * image.width / image.height, target.height};
}

int64_t CenterOffset(int64_t size, int64_t crop) {
  return size >= crop ? RoundHalfEven(static_cast<double>(size - crop) / 2) : -((crop - size) / 2);
}

AxisGeometry AxisOf(int64_t box_start, int64_t box_size, int64_t resized, int64_t window_start,
                    int64_t window_size) {
  return {static_cast<int>(box_start), static_cast<int>(box_size), resized, window_start,
          static_cast<int>(window_size)};
}

}  // namespace

ImageTransform::ImageTransform(TransformSpec spec, bool training, ImageSize fallback)
    : spec_(std::move(spec)), training_(training), output_(fallback) {
  if (!spec_.random_resized_crop.empty()) spec_.random_crop.clear();
  padding_ = spec_.random_crop.empty() || spec_.padding.empty() ? 0 : spec_.padding.front();
  for (const auto* field :
       {&spec_.resize, &spec_.center_crop, &spec_.random_crop, &spec_.random_resized_crop}) {
    if (!field->empty()) output_ = SizeOfField(*field);
  }
}

ImageSize ImageTransform::Resized(ImageSize image) const {
  if (spec_.resize.empty()) return image;
  const ImageSize size = SizeOfField(spec_.resize);
  return spec_.resize.size() == 1 ? Covering(image, size) : size;
}

bool ImageTransform::FitsPadded(ImageSize image) const {
  return image.width + 2 * padding_ >= output_.width &&
         image.height + 2 * padding_ >= output_.height;
}

absl::Status ImageTransform::CheckCropFits(ImageSize image) const {
  const ImageSize size = Resized(image);
  if (!spec_.random_resized_crop.empty() || FitsPadded(size)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "spec.data.transform.", spec_.random_crop.empty() ? "center_crop" : "random_crop", ": ",
      output_.height, " x ", output_.width, " is larger than the images (",
      size.height + 2 * padding_, " x ", size.width + 2 * padding_,
      padding_ > 0 ? " with padding" : "", "); use a smaller crop or a larger resize"));
}

// RandomResizedCrop.get_params.
Geometry ImageTransform::DrawResizedCrop(ImageSize image, Rng& rng) const {
  constexpr int kTries = 10;
  const auto box = [&](int64_t left, int64_t top, int64_t width, int64_t height) {
    return Geometry{AxisOf(left, width, output_.width, 0, output_.width),
                    AxisOf(top, height, output_.height, 0, output_.height)};
  };
  const auto full_width = static_cast<double>(image.width);
  const auto full_height = static_cast<double>(image.height);
  const double min_ratio = spec_.crop_ratio.front(), max_ratio = spec_.crop_ratio.back();
  for (int i = 0; i < kTries; ++i) {
    const double area = full_width * full_height *
                        UniformIn(spec_.crop_scale.front(), spec_.crop_scale.back(), rng);
    const double ratio = std::exp(UniformIn(std::log(min_ratio), std::log(max_ratio), rng));
    const int64_t width = RoundHalfEven(std::sqrt(area * ratio));
    const int64_t height = RoundHalfEven(std::sqrt(area / ratio));
    if (width < 1 || width > image.width || height < 1 || height > image.height) continue;
    const int64_t top = UpTo(image.height - height, rng);
    return box(UpTo(image.width - width, rng), top, width, height);
  }
  ImageSize size = image;
  if (full_width / full_height < min_ratio) {
    size.height = std::max<int64_t>(RoundHalfEven(full_width / min_ratio), 1);
  } else if (full_width / full_height > max_ratio) {
    size.width = std::max<int64_t>(RoundHalfEven(full_height * max_ratio), 1);
  }
  return box((image.width - size.width) / 2, (image.height - size.height) / 2, size.width,
             size.height);
}

Geometry ImageTransform::DrawCrop(ImageSize image, Rng& rng) const {
  const bool random = training_ && !spec_.random_crop.empty();
  const bool explicit_center = !random && !spec_.center_crop.empty();
  // Nothing else brings the image to the scale that the model is trained at.
  const bool unscaled =
      spec_.resize.empty() && (!spec_.random_resized_crop.empty() ||
                               (spec_.random_crop.empty() && spec_.center_crop.empty()));
  ImageSize size = Resized(image);
  if (unscaled || (!explicit_center && !FitsPadded(size))) size = Covering(size, output_);

  const auto offset = [&](int64_t resized, int64_t crop) {
    return random ? UpTo(resized + 2 * padding_ - crop, rng) - padding_
                  : CenterOffset(resized, crop);
  };
  const int64_t top = offset(size.height, output_.height);
  const int64_t left = offset(size.width, output_.width);
  return {AxisOf(0, image.width, size.width, left, output_.width),
          AxisOf(0, image.height, size.height, top, output_.height)};
}

TransformParams ImageTransform::Draw(ImageSize image, Rng& rng) const {
  TransformParams params;
  params.geometry = training_ && !spec_.random_resized_crop.empty() ? DrawResizedCrop(image, rng)
                                                                    : DrawCrop(image, rng);
  if (!training_) return params;

  const bool both = spec_.flip == "both";
  if (both || spec_.flip == "horizontal") params.geometry.x.flip = rng.Below(2) == 1;
  if (both || spec_.flip == "vertical") params.geometry.y.flip = rng.Below(2) == 1;

  for (size_t i = 0; i < std::min(spec_.color_jitter.size(), params.jitter.size()); ++i) {
    const auto kind = static_cast<JitterKind>(i);
    const double amount = spec_.color_jitter[i];
    if (amount == 0) continue;
    const double factor = kind == JitterKind::kHue
                              ? UniformIn(-amount, amount, rng)
                              : UniformIn(std::max(1 - amount, 0.0), 1 + amount, rng);
    params.jitter[params.jitter_steps++] = {kind, static_cast<float>(factor)};
  }
  rng.Shuffle(absl::MakeSpan(params.jitter.data(), params.jitter_steps));
  return params;
}

}  // namespace gg
