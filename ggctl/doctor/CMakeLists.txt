# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/doctor
  SRCS gpu.cc gpu_probe.cc machine.cc network.cc
  DEPS core platform rdma rdma/check
  ABSL status statusor strings str_format time span)
if(GG_HAVE_CUDA)
  gg_link(gg_ggctl_doctor PRIVATE kernels/cuda/base "" "")
  target_compile_definitions(gg_ggctl_doctor PRIVATE GG_HAVE_CUDA)
endif()
