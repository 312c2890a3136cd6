# SPDX-License-Identifier: Apache-2.0
gg_library(rdma/fake
  SRCS fabric.cc pairs.cc state.cc table.cc
  DEPS core rdma
  EXT verbs
  ABSL status strings time)
