# SPDX-License-Identifier: Apache-2.0
set(vector_sources batch_avx512.cc batch_avx2.cc direct_loops.cc pool_loops.cc slivers.cc winograd_avx512.cc winograd_avx2.cc)
gg_hot_sources(${vector_sources} narrow_winograd.cc)
# They leave fused multiply-adds to the compiler.
set_property(SOURCE direct_loops.cc winograd_avx512.cc winograd_avx2.cc APPEND PROPERTY COMPILE_OPTIONS -ffp-contract=fast)
# Its last vectors are wider than some processors', and leave no file.
set_property(SOURCE pool_loops.cc APPEND PROPERTY COMPILE_OPTIONS -Wno-psabi)
set(sources context.cc sgemm.cc batch_kernels.cc narrow_winograd.cc product.cc winograd.cc winograd_shape.cc ${vector_sources})
gg_one_thread_in_tsan(${sources})
gg_library(kernels/onednn/base
  SRCS ${sources}
  DEPS core kernels
  EXT onednn
  ABSL status statusor strings function_ref)
