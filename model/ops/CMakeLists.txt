# SPDX-License-Identifier: Apache-2.0
gg_library(model/ops
  SRCS attention.cc convolution.cc elementwise.cc inputs.cc linear.cc normalization.cc pooling.cc reductions.cc shape_ops.cc tensors.cc window.cc
  DEPS core model
  ABSL status statusor strings span)
