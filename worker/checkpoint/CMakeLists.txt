# SPDX-License-Identifier: Apache-2.0
gg_library(worker/checkpoint
  SRCS manifest.cc offers.cc recipe.cc ../engine/state/replica_copy.cc store.cc writer.cc
  DEPS core core/spec kernels model model/ops model/safetensors worker/data worker/exchange worker/nn worker/optim worker/trade worker/train
  ABSL status statusor strings span time any_invocable
  PRIVATE_EXT json xxhash)
