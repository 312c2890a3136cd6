# SPDX-License-Identifier: Apache-2.0
set(sources
  batch_norm.cc binary.cc convolution.cc dense_kernel.cc dropout.cc fused.cc identity.cc kernel_table.cc layer_norm.cc linear.cc loss.cc
  lrn.cc moves.cc placement.cc pooling.cc products.cc reduce.cc shape_ops.cc softmax.cc sums.cc tensors.cc unary.cc)
gg_library(kernels/reference/ops
  SRCS ${sources}
  DEPS core model model/ops kernels
  ABSL status statusor strings span function_ref)
target_compile_options(${compiled_in} PRIVATE ${GG_HOT_OPTIONS})
