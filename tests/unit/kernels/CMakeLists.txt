# SPDX-License-Identifier: Apache-2.0
gg_test(kernels_test
  SRCS registry_test.cc host_buffer_test.cc kernel_trial_test.cc
  DEPS core kernels kernels/registry model model/ops
  LABELS unit)
if(GG_HAVE_ONEDNN)
  target_compile_definitions(kernels_test PRIVATE GG_HAVE_ONEDNN)
endif()
if(GG_HAVE_ONEDNN)
  gg_test(kernels_onednn_test
    SRCS onednn/batch_kernels_test.cc onednn/choice_file_test.cc onednn/edges_test.cc onednn/ops_test.cc onednn/sgemm_test.cc onednn/trial_memory_test.cc
         onednn/direct_loops_test.cc onednn/op_cases.cc onednn/pool_loops_test.cc onednn/product_test.cc onednn/winograd_test.cc
    DEPS core model model/ops kernels kernels/onednn/base kernels/onednn/ops kernels/reference kernels/registry
    EXT onednn
    ENV OMP_WAIT_POLICY=passive  # As in a worker. On a busy host, spinning threads starve each other.
    TIMEOUT 300
    LABELS unit)
  target_link_libraries(kernels_onednn_test PRIVATE kernel_cases)
  set_target_properties(kernels_onednn_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)  # it is compiled with oneDNN's -fopenmp
  # winograd_test.cc has vectors that are wider than the processor's, and leave no file.
  target_compile_options(kernels_onednn_test PRIVATE -Wno-psabi)
endif()
if(GG_HAVE_CUDA)
  gg_test(kernels_cuda_test
    SRCS cuda/gpu_pages_test.cc cuda/libraries_test.cc
    DEPS core kernels kernels/cuda/base kernels/registry
    ABSL strings
    LABELS cuda)
  gg_use_nvml_on_host(kernels_cuda_test)
endif()
