# SPDX-License-Identifier: Apache-2.0
gg_library(kernels/cuda/base
  SRCS compatibility.cc errors.cc first_gpu.cc gpu_pages.cc libraries.cc memory.cc shared_library.cc stream.cc
  DEPS core kernels
  EXT cuda
  ABSL function_ref memory span status statusor strings)
list(JOIN GG_CUDA_MACHINE "," machine)
list(JOIN GG_CUDA_PTX "," ptx)
set_property(SOURCE compatibility.cc PROPERTY COMPILE_DEFINITIONS "GG_CUDA_MACHINE=${machine}" "GG_CUDA_PTX=${ptx}")
