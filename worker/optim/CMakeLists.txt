# SPDX-License-Identifier: Apache-2.0
gg_library(worker/optim
  SRCS frozen_weights.cc adam.cc gradient_clip.cc lamb.cc lars.cc learning_rate.cc loss_scaler.cc param_ranges.cc registry.cc rules.cc sgd.cc
  DEPS core core/spec kernels worker/nn
  ABSL function_ref status statusor strings span)
