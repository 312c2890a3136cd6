# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/formats/npy
  SRCS array_names.cc npy.cc npy_array.cc npy_header.cc zip.cc
  DEPS core core/spec worker/data worker/data/formats
  PRIVATE_EXT xxhash zlib
  ABSL status statusor strings span function_ref)
