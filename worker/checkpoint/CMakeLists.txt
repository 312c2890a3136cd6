# SPDX-License-Identifier: Apache-2.0
gg_library(worker/checkpoint
  SRCS manifest.cc offers.cc store.cc writer.cc
  DEPS core model worker/samples worker/train
  ABSL status statusor strings span time any_invocable
  PRIVATE_EXT json xxhash)
