# SPDX-License-Identifier: Apache-2.0
gg_library(worker/checkpoint
  SRCS manifest.cc offers.cc outer_state.cc store.cc writer.cc writers.cc
  DEPS core platform kernels model model/safetensors worker/arena worker/samples worker/train
  ABSL status statusor strings span time any_invocable
  PRIVATE_EXT json xxhash)
