# SPDX-License-Identifier: Apache-2.0
gg_library(worker/daemon/self_test
  SRCS bandwidth.cc self_test.cc versions.cc
  DEPS core platform kernels kernels/check kernels/registry telemetry worker/transport worker/transport/grpc
  PRIVATE_EXT json
  ABSL function_ref status statusor strings str_format time)
target_link_libraries(${compiled_in} PRIVATE ${CMAKE_DL_LIBS})
if(GG_HAVE_CUDA)
  target_compile_definitions(${compiled_in} PRIVATE "GG_CUDA_TOOLKIT=\"${CUDAToolkit_VERSION}\"")
endif()
