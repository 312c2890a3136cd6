# SPDX-License-Identifier: Apache-2.0
gg_library(files
  SRCS archive.cc artifact.cc client.cc selection.cc store.cc
  DEPS core model platform proto security security/grpc
  EXT grpc
  ABSL status statusor strings str_format time span)
