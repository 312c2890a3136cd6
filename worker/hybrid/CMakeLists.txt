# SPDX-License-Identifier: Apache-2.0
gg_library(worker/hybrid
  SRCS group_link.cc hybrid_exchange.cc hybrid_layout.cc slice_gather.cc split_linear.cc
  DEPS core core/spec core/schedule kernels model model/ops worker/arena worker/nn worker/transport worker/wire
       worker/collective worker/exchange worker/train
  ABSL function_ref status statusor strings str_format span time)
