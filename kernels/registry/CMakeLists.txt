# SPDX-License-Identifier: Apache-2.0
set(devices kernels/reference)
if(GG_HAVE_ONEDNN)
  list(APPEND devices kernels/onednn)
endif()
if(GG_HAVE_CUDA)
  list(APPEND devices kernels/cuda)
endif()
gg_library(kernels/registry SRCS registry.cc DEPS core kernels PRIVATE_DEPS ${devices} ABSL status statusor strings)
target_compile_definitions(gg_kernels_registry PRIVATE
  $<$<BOOL:${GG_HAVE_ONEDNN}>:GG_HAVE_ONEDNN> $<$<BOOL:${GG_HAVE_CUDA}>:GG_HAVE_CUDA>)
