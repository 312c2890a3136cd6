// SPDX-License-Identifier: Apache-2.0
//
// What spec.data.transform does to one image, with torchvision's meaning on Pillow images.
//   training  random_resized_crop, or else [resize] and then padding with random_crop, or else
//             center_crop; flip; color_jitter
//   test      [resize], centre crop to the output size
// Where torchvision would fail or give images of unequal size, the image is scaled to cover the
// output and then cropped. Only `padding` and an explicit center_crop add black.
// Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_TRANSFORM_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_TRANSFORM_H_

#include <array>
#include <cstdint>

#include "absl/status/status.h"
#include "core/rng.h"
#include "core/spec/job_spec.h"
#include "worker/data/image/color.h"
#include "worker/data/image/resample.h"

namespace gg {

struct ImageSize {
  int64_t width = 0, height = 0;
};

// The outcome of all random choices for one image.
struct TransformParams {
  Geometry geometry;
  std::array<JitterStep, 4> jitter;  // the first `jitter_steps`, in this order
  size_t jitter_steps = 0;
};

class ImageTransform {
 public:
  // `spec` is valid and has been through WithPreset. `fallback` is the output size if it names none.
  ImageTransform(TransformSpec spec, bool training, ImageSize fallback);

  // The random crop's, else center_crop's, else resize's; the same for training and test.
  ImageSize output() const { return output_; }

  // For data whose images all have one size. kInvalidArgument names a crop that is larger.
  absl::Status CheckCropFits(ImageSize image) const;

  TransformParams Draw(ImageSize image, Rng& rng) const;

 private:
  ImageSize Resized(ImageSize image) const;
  bool FitsPadded(ImageSize image) const;
  Geometry DrawResizedCrop(ImageSize image, Rng& rng) const;
  Geometry DrawCrop(ImageSize image, Rng& rng) const;

  TransformSpec spec_;
  bool training_;
  int64_t padding_;
  ImageSize output_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_TRANSFORM_H_
