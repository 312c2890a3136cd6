# SPDX-License-Identifier: Apache-2.0
gg_library(worker/samples
  SRCS deal.cc sample_set.cc
  DEPS core
  ABSL status statusor strings span time)
