# SPDX-License-Identifier: Apache-2.0
gg_library(worker/nn
  SRCS ../arena/param_arena.cc
  DEPS core core/spec kernels model
  ABSL status statusor strings span function_ref)
add_subdirectory(plan)
add_subdirectory(models)
