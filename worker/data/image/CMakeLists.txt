# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/image
  SRCS bitmap.cc color.cc exif.cc gif.cc image.cc jpeg.cc png.cc resample.cc tiff.cc transform.cc webp.cc
  DEPS core core/spec
  PRIVATE_EXT jpeg png webp gif tiff leptonica
  ABSL status statusor strings span function_ref)
