# SPDX-License-Identifier: Apache-2.0
if(NOT GG_BUILD_TESTS OR NOT TARGET gg_rdma)
  return()
endif()
# The suite is compiled once and linked with the devices of each program.
gg_need(gtest)
add_library(rdma_suite OBJECT verbs_suite.cc transfer_test.cc failures_test.cc)
gg_link(rdma_suite PRIVATE "core;rdma" "gtest" "")
gg_test_code(rdma_suite)

gg_test(conformance_rdma_fake_test
  SRCS $<TARGET_OBJECTS:rdma_suite> fake_instance.cc
  DEPS core rdma tests/support/fake_rdma SUPPORT rdma
  LABELS conformance)
gg_test(conformance_rdma_verbs_test
  SRCS $<TARGET_OBJECTS:rdma_suite> verbs_instance.cc locked_memory_test.cc
  DEPS core rdma SUPPORT rdma
  LABELS verbs)

# Between the memories of GPUs: label `gpu`, and it takes an RDMA device, too.
if(NOT GG_HAVE_CUDA)
  return()
endif()
gg_test(conformance_rdma_gpu_test
  SRCS gpu_transfer_test.cc verbs_suite.cc verbs_instance.cc
  DEPS core rdma kernels kernels/registry SUPPORT rdma
  LABELS gpu)
gg_test(conformance_rdma_gpu_on_host_test
  SRCS gpu_transfer_test.cc verbs_suite.cc gpu_fake_instance.cc
  DEPS core rdma tests/support/fake_rdma kernels SUPPORT rdma
  LABELS cuda)
target_link_libraries(conformance_rdma_gpu_on_host_test PRIVATE cuda_on_host)
