# SPDX-License-Identifier: Apache-2.0
gg_library(worker/collective
  SRCS blocking_mean.cc plan.cc program.cc run.cc
  DEPS core kernels worker/transport worker/wire
  ABSL status statusor strings time core_headers)
