# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/cluster
  SRCS child_process.cc local_cluster.cc signals.cc temp_folder.cc
  DEPS core platform security
  EXT json
  ABSL function_ref status statusor strings time)
