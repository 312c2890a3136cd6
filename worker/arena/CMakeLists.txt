# SPDX-License-Identifier: Apache-2.0
gg_library(worker/arena
  SRCS param_arena.cc spill_file.cc
  DEPS core kernels
  ABSL status statusor strings span function_ref)
