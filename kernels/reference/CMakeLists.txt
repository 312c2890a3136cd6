# SPDX-License-Identifier: Apache-2.0
gg_library(kernels/reference
  SRCS cpu_device.cc vector_ops.cc reference_device.cc
  DEPS core model kernels kernels/reference/ops
  ABSL status statusor strings span function_ref)
target_compile_options(${compiled_in} PRIVATE ${GG_HOT_OPTIONS})
