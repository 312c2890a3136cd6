# SPDX-License-Identifier: Apache-2.0
gg_library(worker/daemon/self_test
  SRCS bandwidth.cc self_test.cc versions.cc
  DEPS core platform kernels kernels/check kernels/registry telemetry worker/transport worker/transport/grpc
  PRIVATE_EXT json
  ABSL function_ref status statusor strings str_format time)
target_link_libraries(gg_worker_daemon_self_test PRIVATE ${CMAKE_DL_LIBS})
if(GG_HAVE_CUDA)
  target_compile_definitions(gg_worker_daemon_self_test PRIVATE "GG_CUDA_TOOLKIT=\"${CUDAToolkit_VERSION}\"")
endif()
