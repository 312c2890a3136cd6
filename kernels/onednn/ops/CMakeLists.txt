# SPDX-License-Identifier: Apache-2.0
gg_alone(batch_norm.cc lane_pool.cc linear.cc normalization.cc pool.cc product_passes.cc samples_convolution.cc softmax.cc)
gg_hot_sources(channel_loops.cc loops.cc samples_convolution.cc moving.cc)
set(sources
  batch_norm.cc channel_loops.cc channel_view.cc choice_file.cc choices.cc convolution.cc elementwise.cc fused.cc gate.cc
  lane_pool.cc layout.cc linear.cc loops.cc matmul.cc moves.cc moving.cc normalization.cc pool.cc prepare.cc product_passes.cc program.cc samples_convolution.cc softmax.cc trial_memory.cc winograd_passes.cc)
gg_one_thread_in_tsan(${sources})
gg_library(kernels/onednn/ops
  SRCS ${sources}
  DEPS core model model/ops kernels kernels/reference/ops kernels/onednn/base
  ABSL status statusor strings span function_ref cleanup time)
