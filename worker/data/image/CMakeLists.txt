# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/image
  SRCS color.cc exif.cc image.cc jpeg.cc png.cc resample.cc transform.cc webp.cc
  DEPS core core/spec
  PRIVATE_EXT jpeg png webp
  ABSL status statusor strings span function_ref)
