# SPDX-License-Identifier: Apache-2.0
gg_library(worker/nn
  DEPS core core/spec kernels model worker/arena
  ABSL status statusor strings span function_ref)
add_subdirectory(plan)
add_subdirectory(models)
