# SPDX-License-Identifier: Apache-2.0
gg_library(worker/engine/state
  SRCS recipe.cc replica_copy.cc replica_files.cc
  DEPS core platform core/spec kernels model model/ops model/safetensors worker/arena worker/nn worker/optim worker/train
  ABSL status statusor strings span
  PRIVATE_EXT xxhash)
