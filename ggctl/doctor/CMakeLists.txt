# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/doctor
  SRCS gpu.cc machine.cc network.cc
  DEPS core platform rdma rdma/check
  ABSL status statusor strings str_format time span)
if(GG_HAVE_CUDA)
  gg_link(gg_ggctl_doctor PRIVATE kernels/cuda/base "" "")
  set_property(SOURCE gpu.cc PROPERTY COMPILE_DEFINITIONS GG_HAVE_CUDA)
endif()
