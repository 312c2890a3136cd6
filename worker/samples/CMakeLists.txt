# SPDX-License-Identifier: Apache-2.0
gg_library(worker/samples
  SRCS deal.cc sample_set.cc unshared_samples.cc
  DEPS core
  ABSL status statusor strings span time)
