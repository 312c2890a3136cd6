# SPDX-License-Identifier: Apache-2.0
gg_library(kernels/check
  SRCS cases.cc cases_elements.cc cases_products.cc cases_rows.cc compare.cc device_check.cc fill.cc kernel_run.cc
       loss_run.cc vector_cases.cc
  DEPS core model model/ops kernels kernels/reference
  ABSL function_ref memory status statusor strings span)
