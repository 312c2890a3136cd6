# SPDX-License-Identifier: Apache-2.0
gg_hot_sources(passes/channel_loops.cc passes/loops.cc samples_convolution.cc passes/moving.cc)
set(row_sources rows/attention.cc rows/broadcast.cc rows/direct_passes.cc rows/group_convolution.cc rows/row_norm.cc)
gg_hot_sources(rows/row_loops.cc)
set_property(SOURCE rows/row_loops.cc APPEND PROPERTY COMPILE_OPTIONS -ffp-contract=fast)
# Without masks, GCC vectorises arithmetic behind a comparison only if it may not trap.
set_property(SOURCE passes/channel_loops.cc passes/loops.cc rows/row_loops.cc APPEND PROPERTY COMPILE_OPTIONS -fno-trapping-math)
set(sources ${row_sources} rows/row_loops.cc
  batch_norm.cc passes/channel_loops.cc channel_view.cc tuning/choice_identity.cc tuning/choices.cc convolution.cc elementwise.cc fused.cc gate.cc
  lane_pool.cc layout.cc linear.cc passes/loops.cc matmul.cc moves.cc passes/moving.cc normalization.cc pool.cc prepare.cc passes/product_passes.cc program.cc samples_convolution.cc softmax.cc tuning/trial_memory.cc passes/winograd_passes.cc)
gg_one_thread_in_tsan(${sources})
gg_library(kernels/onednn/ops
  SRCS ${sources}
  DEPS core model model/ops kernels kernels/reference/ops kernels/onednn/base
  ABSL status statusor strings span function_ref cleanup time)
